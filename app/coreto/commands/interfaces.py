"""The interfaces through which the prompt uses the cluster, and stores data on this computer.

`ChatConnection` is the main one: `client.chat.NetworkChat` implements it, and `client.course_chat.CourseChat` does for
a student's server. `Memory` is what the prompt keeps in local files, and `chat.saved_users.FileMemory` implements it.

Only one thread at a time may send requests through a `ChatConnection`. The exceptions: another thread may call
`check_cluster` and `names`, one more thread may use `background`, and any thread may ask about the cluster, and call
`arrivals` and `give_up`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol

import msgspec

from coreto.client.admin import ElectionOutcome
from coreto.client.cluster_checker import CheckResult
from coreto.client.cluster_state import SurveyedServer
from coreto.client.conversations import PlacesState
from coreto.client.inbox import ChannelChange
from coreto.client.membership import Members
from coreto.client.name_codes import Codes
from coreto.core.health.check import Memory as CheckMemory
from coreto.core.health.observations import Processes


class MessageFlags(Protocol):
    """The flags that the servers report for a stored message."""

    @property
    def by_teacher(self) -> bool:
        """Whether it was written under the teacher's protected name."""

    @property
    def private(self) -> bool:
        """Whether it is a direct message to a protected name."""


class ReceivedMessage(MessageFlags, Protocol):
    """A message that arrived through a subscription."""

    @property
    def topic(self) -> str:
        """The channel, or the recipient of a direct message."""

    @property
    def direct(self) -> bool:
        """Whether this is a direct message."""

    @property
    def user(self) -> str:
        """The author."""

    @property
    def message(self) -> str:
        """The text of the message."""

    @property
    def seq(self) -> int | None:
        """The number of the message in its channel, or among all direct messages to the recipient. None or 0 if it is
        unknown."""

    @property
    def time(self) -> float:
        """The time at which the message was written, in Unix seconds."""

    @property
    def index(self) -> int:
        """The index of the message in the servers' log, or 0 if it is unknown."""

    @property
    def clock(self) -> int:
        """The Lamport timestamp of the message, or 0 if it is unknown."""

    @property
    def confirmed(self) -> bool:
        """Whether the servers are known to have stored the message."""


class HistoryRow(MessageFlags, Protocol):
    """A stored message."""

    @property
    def user(self) -> str:
        """The author."""

    @property
    def message(self) -> str:
        """The text of the message."""

    @property
    def seq(self) -> int | None:
        """The number of the message in its channel, or among all direct messages to the recipient."""

    @property
    def time(self) -> float:
        """The time at which the message was stored, in Unix seconds."""

    @property
    def index(self) -> int:
        """The index of the message in the servers' log."""

    @property
    def clock(self) -> int:
        """The Lamport timestamp of the message."""


class SearchHit(HistoryRow, Protocol):
    """A stored message that a search has found."""

    @property
    def topic(self) -> str:
        """The channel, or the recipient of a direct message."""

    @property
    def direct(self) -> bool:
        """Whether this is a direct message."""


class SavedUser(msgspec.Struct, frozen=True, omit_defaults=True):
    """What this computer stores about a user."""

    user: str
    ignored: tuple[str, ...] = ()
    """Users whose messages are not shown."""
    logged_out: bool = False
    """Whether the user left with /logout."""
    joined: tuple[str, ...] = ()
    """The joined conversations, the latest first. Only in files of earlier versions."""
    read: dict[str, int] = {}
    """The log index of the last message read in each conversation. Only in files of earlier versions."""
    since: int = 0
    """The log index up to which all other conversations count as read. Only in files of earlier versions."""


class Memory(Protocol):
    """Stores who last used the prompt, and the users that each user ignores. Its methods never raise errors."""

    def latest(self) -> str:
        """Return the last user of the prompt on this computer, or an empty string if that user has logged out.

        Users who are logged in at another prompt do not count.
        """

    def recall(self, user: str) -> SavedUser | None:
        """Mark a user as logged in at this prompt. Return the user's stored state, or None if there is none."""

    def keep(self, saved_user: SavedUser) -> None:
        """Store a user's state, and remember that this user was the last one to use the prompt."""

    def has_code(self, user: str) -> bool:
        """Whether a code is stored for this name, in any cluster."""

    def code_of(self, user: str, cluster: str = "") -> str:
        """Return the stored code of a protected name in a cluster, or an empty string. Without the cluster's id,
        return the code that was last used at this address."""

    def keep_code(self, user: str, code: str, cluster: str = "") -> str | None:
        """Store the code of a name. An empty string deletes it. If that fails, return the reason."""


class ConversationStore(Protocol):
    """Reads and changes the conversations of a user on the servers. Every request may raise `ClientError`."""

    def places(self, user: str, *, after: int = 0, ignored: Sequence[str] = ()) -> PlacesState:
        """Return a user's conversations with the number of unread messages in each, and the other active users.

        If `after` is given, return only the conversations that the user joined, left or read after this log index.
        Messages from `ignored` users are not counted.
        """

    def mark_place(self, user: str, place: str = "", *, read: int = 0, joined: bool | None = None) -> Mapping[str, Any]:
        """Store how far a user has read a conversation (`place`), or that the user has joined or left it. `read` is a
        log index; 0 changes nothing, and neither does a `joined` of None. An empty `place` means all conversations."""

    def history(
        self,
        *,
        channel: str = "",
        user: str = "",
        peer: str = "",
        after: int | None = None,
        before: int | None = None,
        limit: int = 100,
    ) -> Sequence[HistoryRow]:
        """Return stored messages in order. If neither `after` nor `before` is given, return the latest ones."""


class ChatConnection(ConversationStore, Protocol):
    """The requests that one user can send to the cluster; each of them may raise `ClientError`."""

    address: str
    codes: Codes
    """The codes (passwords) of the protected names that this connection knows."""
    may_need_json: bool
    """Whether the broker is reachable, but no server has ever answered our MessagePack."""

    def ask(self, service: str, **data: object) -> Mapping[str, Any]:
        """Send any request, and return the data of the reply."""

    def first_places(self, user: str) -> PlacesState:
        """Like `places`, in a single request: all active users, but perhaps not all conversations."""

    def protect(self, user: str, code: str = "") -> str:
        """Protect a name, so that only those who have its code can use it; return that code."""

    def claim(self, user: str, code: str) -> Mapping[str, Any]:
        """Ask the teacher to make `code` the code of a protected name. The reply has the `digits` by which the teacher
        recognises this request, and the `seconds` until it expires."""

    def has_code(self, user: str, code: str) -> bool:
        """Whether this is the code of a name now. Call it from the thread that uses `background`."""

    def admitted_names(self) -> Sequence[str]:
        """Return the names that the teacher has given out with `/class admit`, and has not confirmed since. Their
        holders cannot read the earlier private messages (see `names.teacher_answers`)."""

    def protected_names(self) -> Sequence[str]:
        """Return the protected names."""

    def is_protected(self, user: str) -> bool:
        """Like `protected_names`, but may be called from any thread, also while a message waits."""

    def renew_code(self, user: str) -> str:
        """As the teacher, give a name a new code, and return it."""

    def login(self, user: str) -> Mapping[str, Any]:
        """Log a user in. The reply contains the user's name as the servers store it, and the `seq` of the latest direct
        message to the user."""

    def users(self) -> Sequence[str]:
        """Return all users who have ever logged in."""

    def create_channel(self, channel: str, user: str = "") -> Mapping[str, Any]:
        """Create a channel; only `user` can change it later."""

    def change_channel(
        self, user: str, channel: str, *, topic: str | None = None, rename: str = "", remove: bool = False
    ) -> Mapping[str, Any]:
        """Rename or delete a channel that `user` created, or change its topic."""

    def channel_topics(self) -> Mapping[str, str]:
        """Return the topic of each channel that has one. Here a topic is the line that describes a channel; in `follow`
        it is the name of a channel or a user."""

    def topic_authors(self) -> Mapping[str, str]:
        """Return the user who set the topic of each channel that has one."""

    def renamed_channels(self) -> Mapping[str, str]:
        """Return the new names of the renamed channels; the keys are their former names."""

    def channels(self) -> Sequence[str]:
        """Return all channels."""

    def publish(self, user: str, channel: str, text: str) -> Mapping[str, Any]:
        """Publish a message in a channel; the reply contains its `seq`."""

    def message(self, src: str, dst: str, text: str, *, warn: bool = False) -> Mapping[str, Any]:
        """Send a direct message from `src` to `dst`; the reply contains its `seq`. With `warn`, it is refused if the
        name `dst` may have passed to another person since the sender's last message to it."""

    def search(
        self,
        user: str,
        text: str,
        *,
        places: Sequence[str] = (),
        limit: int = 50,
        progress: Callable[[float], None] | None = None,
    ) -> Sequence[SearchHit]:
        """Return the newest messages in these conversations that contain all words of `text`, in order."""

    def status(self) -> Mapping[str, Any]:
        """Return the state of a server: `role`, `epoch`, `coordinator`, `server`, `commit`, `applied` and more."""

    def current_status(self) -> Mapping[str, Any]:
        """Return a `status` that reflects every acknowledged write. This needs a majority."""

    def election(self) -> Mapping[str, Any]:
        """Return the name and the epoch of the coordinator."""

    def hold_election(self, name_or_rank: str = "") -> ElectionOutcome:
        """Ask one server, or all live servers, to hold an election."""

    def announce(self, name_or_rank: str, proxy: str) -> tuple[str, bool]:
        """Announce a server as the coordinator, at the proxy's address for publishers. Return the server's name, and
        whether anybody has subscribed to announcements."""

    def taken_names(self) -> set[str]:
        """Return the names of all users and channels. May be called from any thread."""

    def servers(self) -> Sequence[Mapping[str, Any]]:
        """Return the live servers: `name`, `rank`, `address`, `coordinator`."""

    def members(self) -> Members:
        """Return the voters and the learners."""

    def find_member(self, name_or_rank: str) -> tuple[str, Members]:
        """Find a member by its name or rank; return its name, and the list of all members."""

    def promote(self, name_or_rank: str) -> tuple[str, Members]:
        """Promote the learner with this name or rank to voter. Return its name and the new list of members."""

    def remove(self, name_or_rank: str) -> tuple[str, Members]:
        """Demote the voter with this name or rank to learner. Return its name and the new list of members."""

    def moderate(self, action: str, *, user: str = "", number: int = 0) -> Mapping[str, Any]:
        """Restrict what other users can write (close, slow, mute, hide), or lift a restriction (open, unmute).

        In the reply, `machine` is the address of the computer that `user` is using, and `channels` are
        those that `user` created.
        """

    def survey(self) -> Sequence[SurveyedServer]:
        """Ask each live server for its `status`. One that does not reply is in the result too, with an `error`."""

    def check_cluster(
        self, memory: CheckMemory | None = None, processes: Processes | None = None, *, is_regular: bool = False
    ) -> CheckResult:
        """Ask the cluster for its state now. May be called from any thread.

        `memory` comes from the result of the previous check, and `processes` is the supervisor's report of its roles.
        `is_regular`: whether this is the periodic check, and not one for a typed command.
        """

    def names(self) -> tuple[Sequence[str], Sequence[str]]:
        """Return all users, and all channels."""

    @property
    def lamport(self) -> int:
        """The Lamport clock of this connection."""

    def give_up(self, *, for_good: bool = False) -> None:
        """Cancel the current request: it raises `GivenUpError`. If `for_good` is true, all later requests raise it
        too."""

    @property
    def background(self) -> ConversationStore:
        """A separate connection, so that another thread can send requests at the same time."""

    def cancel_background(self) -> None:
        """Cancel the current requests of `check_cluster`, `names` and `background`. All later ones raise
        `GivenUpError`."""

    def clocks(self, name_or_rank: str = "") -> Sequence[Mapping[str, Any]]:
        """Return the clock of one server, or of every live server: `time`, `offset`, `drift`, `adjustment` and more.
        Unknown values are None."""

    def set_clock(self, name_or_rank: str, moment: float) -> tuple[str, float]:
        """Set the clock of the server with this name or rank to `moment` (Unix seconds). Return the server's name and
        its new time."""

    def follow(self, topic: str, *, direct: bool = False, after: int | None = None) -> None:
        """Subscribe to a channel or, if `direct` is true, to a user's direct messages.

        If `after` is given, also receive the stored messages that follow message `after`.
        """

    def unfollow(self, topic: str) -> None:
        """Cancel the subscription to a channel or to a user's direct messages."""

    def arrivals(self) -> Sequence[ReceivedMessage | ChannelChange]:
        """Return the messages and the changes of subscribed channels that arrived since the last call. A subscription
        follows a renamed channel."""

    def call_on_arrival(self, wake: Callable[[], None]) -> None:
        """From now on, call `wake` in another thread whenever `arrivals` has something new."""

    def close(self) -> None:
        """Release sockets and threads."""


class KnownNames(msgspec.Struct, frozen=True):
    """Names for completion, the most recent ones first."""

    users: tuple[str, ...] = ()
    channels: tuple[str, ...] = ()
    joined: tuple[str, ...] = ()
    """The joined conversations: channels, and users with @ in front."""
    roles: tuple[str, ...] = ()
    """Roles into which faults can be injected at this prompt."""
