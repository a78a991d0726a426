"""The state of one prompt: the user, the conversations, and the known names."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from coreto.client.cancellation import is_cancelled, run_cancellable
from coreto.client.cluster_state import ClusterStatus
from coreto.client.errors import ClientError, GivenUpError, RefusedError
from coreto.faults.active import FaultsInForce
from coreto.launcher.admin.control_client import ControlClient, JournalClient, RemoteJournalClient
from coreto.net.threads import ThreadGroup
from coreto.output.render import DisplayOptions
from coreto.output.results import ChatMessage
from coreto.prompt.chat.active_users import ActiveUsers
from coreto.prompt.chat.incoming_messages import Arrivals
from coreto.prompt.chat.own_messages import OwnMessages
from coreto.prompt.chat.read_position_sync import Sharing
from coreto.prompt.chat.unread_counts import Places
from coreto.prompt.cluster.notices import Notices
from coreto.prompt.cluster.state import ClusterView, cut_off_in, may_have_cut_off, unreachable_view, view_of
from coreto.prompt.errors import ChatError, NobodyError
from coreto.prompt.interfaces import Chat, HistoryRow, Known, Memory, Remembered
from coreto.prompt.names.dialogue import NameDialogue
from coreto.texts import _

if TYPE_CHECKING:
    from coreto.prompt.cluster.scenario_player import ScenarioPlayer

SEEN_MAX = 200
"""Maximum shown messages that /why and /diagram can find."""
NAMES_KEPT = 1_000
"""Maximum names kept for completion."""
LEAVING_SECONDS = 1.0
"""Maximum wait for the servers when the user logs out or closes the prompt."""


class ChatSession:
    """The state of one prompt. The commands change this state.

    In a terminal, several threads use this object. Shared data is either immutable and replaced as a whole, or
    protected by a lock.

    `interactive`: whether messages are shown as they arrive, including the user's own.
    """

    def __init__(self, chat: Chat, *, interactive: bool = False) -> None:
        self.chat = chat
        self.interactive = interactive
        self.is_watched = interactive
        """Whether `refresh` is called regularly."""
        self.control: ControlClient | None = None
        """The connection for injecting faults; None if the cluster's supervisor cannot be reached."""
        self.far_journal: RemoteJournalClient | None = None
        """The journal of a cluster on another computer; None if its address is unknown."""
        self.user = ""
        self.own_names: set[str] = set()
        """The names with which somebody has logged in at this prompt."""
        self.place = ""
        """The open conversation, to which text without a slash is sent: a channel, or a user with @ in front."""
        self.known = Known()
        self.view = DisplayOptions(all=not interactive)
        self.cluster = ClusterView()
        self.on_progress: Callable[[str], None] = lambda _doing: None
        """Called with the progress of a long command."""
        self._progress = ""
        self.memory: Memory | None = None
        """What this computer stores about users; None if it stores nothing."""
        self.home: str | None = None
        """The channel to open after a login, or an empty string for the user's latest conversation. None in a
        script."""
        self.asks_name = False
        """Whether the prompt asks for a name. If it does, a line without a slash logs in with this name."""
        self.names = NameDialogue()
        self.places = Places()
        self.sharing = Sharing(self.places)
        self.people = ActiveUsers()
        self.notices = Notices()
        self.own = OwnMessages()
        self._look = ClusterStatus({}, None, None)
        """The state of the cluster at the last check."""
        self._doubted: set[str] = set()
        """The servers that were cut off at the check before the last one."""
        self.last_sent: ChatMessage | None = None
        self.plain_file: Path | None = None
        """A file that exists if the prompt should always start in line mode."""
        self.is_host = False
        """Whether the cluster stops when this prompt is closed."""
        self.is_abandoned = False
        """Whether the `coreto up` that ran the cluster was closed."""
        self._looking = threading.Lock()
        self.lesson: ScenarioPlayer | None = None
        """The scenario of /learn that is in progress."""
        self.question = ""
        """The command that is executed if the user answers yes."""
        self.postponed_login = ""
        """The user whose login has failed because the cluster could not store it."""
        self.typed: deque[str] = deque()
        """Commands that the prompt executes for the user after the current one."""
        self.seen: deque[ChatMessage] = deque(maxlen=SEEN_MAX)
        """The latest messages that were shown."""
        self.ignored: tuple[str, ...] = ()
        """Users whose messages are neither shown nor counted."""
        self.arrivals = Arrivals(self)

    @property
    def journal(self) -> JournalClient | None:
        """The connection for reading the journal of the cluster."""
        return self.control or self.far_journal

    def need_journal(self) -> JournalClient:
        """Return the connection for reading the journal; raise `ChatError` if this prompt has none."""
        if self.journal is None:
            raise ChatError(
                _(
                    "This prompt cannot read the journal: type the command where `coreto up` is running, or use "
                    "`coreto exec` on that machine."
                )
            )
        return self.journal

    def need_control(self) -> ControlClient:
        """Return the connection to the cluster's supervisor; raise `ChatError` if this prompt has none."""
        if self.control is None:
            raise ChatError(
                _(
                    "This command is for whoever runs the cluster: type it where `coreto up` is running, or use "
                    "`coreto exec` on that machine."
                )
            )
        return self.control

    @property
    def progress(self) -> str:
        """The progress of a long command; empty if none is running."""
        return self._progress

    @progress.setter
    def progress(self, doing: str) -> None:
        self._progress = doing
        self.on_progress(doing)

    def attach(self, control: ControlClient) -> None:
        """Set the connection for injecting faults. Raise `ClientError` if the cluster's supervisor does not answer."""
        self.control = control
        self._know_roles(control.in_force())

    def _know_roles(self, faults: FaultsInForce) -> None:
        self.known = msgspec.structs.replace(self.known, roles=tuple(role.name for role in faults.roles))

    # The user and the open conversation.

    def require_user(self) -> str:
        """Return the logged-in user; raise `NobodyError` if there is none."""
        if not self.user:
            raise NobodyError(_("You are not logged in: type /login and your name first."))
        return self.user

    def take_postponed_login(self) -> str:
        """Return the command that repeats a failed login, once the cluster has a coordinator."""
        if self.user or not self.postponed_login or not self.cluster.coordinator:
            return ""
        user, self.postponed_login = self.postponed_login, ""
        return f'/login "{user}"'

    def require_place(self) -> str:
        """Return the open conversation; raise `ChatError` if there is none."""
        if not self.place:
            raise ChatError(
                _("You are not in a channel. Open a channel or a direct chat, for example /join geral or /join @bia.")
            )
        return self.place

    def become(self, user: str, *, after: int | None = None) -> None:
        """Set the user of this prompt, and receive their new direct messages.

        If `after` is given, also receive the stored direct messages that follow message `after`.
        """
        if self.user and self.user != user:
            self.chat.unfollow(self.user)
            self._leave_conversations()
        self.chat.follow(user, direct=True, after=after)
        self.user = user
        self.own_names.add(user)
        self.remember(users=[user])

    def forget_user(self) -> None:
        """Log out, and leave all conversations."""
        self.stop_sharing()
        self.store(logged_out=True)
        self.chat.unfollow(self.user)
        for place in self.known.joined:
            self.leave(place)
        self.places.clear()
        self.user = ""

    def enter(self, place: str, limit: int) -> Sequence[HistoryRow]:
        """Subscribe to a channel or direct chat, open it, and return its latest messages."""
        self.arrivals.entering = place
        try:
            rows = self._enter(place, limit)
            self._move_to(place)
            self.places.seen(place, max((row.index for row in rows), default=0))
            return rows
        finally:
            self.arrivals.entering = ""

    def rejoin(self, place: str, seq: int) -> None:
        """Join a conversation again. If it is a channel, also receive the messages that follow message `seq`."""
        if not place.startswith("@"):
            self.arrivals.begin(place, seq=seq)
            self.chat.follow(place, after=seq)
        self.known = msgspec.structs.replace(self.known, joined=_in_front(self.known.joined, [place]))

    def without_ignored(self, rows: Sequence[HistoryRow]) -> Sequence[HistoryRow]:
        """Return a history without the messages from ignored users."""
        return [row for row in rows if row.user not in self.ignored] if self.ignored else rows

    def store(self, *, logged_out: bool = False) -> None:
        """Save the user's name and the list of ignored users in a local file."""
        if self.memory is not None and self.user:
            self.memory.keep(Remembered(self.user, self.ignored, logged_out))

    def share(self) -> None:
        """Synchronize the list of joined conversations and the read positions with the servers.

        Call this regularly, from a separate thread.
        """
        before = self.sharing.name_refusal
        self.sharing.synchronize(self.chat.background, self.place, self.known.joined, self.ignored)
        if self.sharing.name_refusal not in ("", before):  # no direct messages arrive either
            self.notices.add(self.sharing.name_refusal)
        with suppress(ClientError):  # the next call tries again
            self._look_for_answer()

    def _look_for_answer(self) -> None:
        """Log in if the teacher has granted this prompt's request for a name."""
        if (waiting := self.names.waiting) is None:
            return
        if self.chat.has_code(waiting.user, waiting.code):
            self.names.waiting = None
            self.chat.codes.keep(waiting.user, waiting.code)
            self.postponed_login = waiting.user
            if self.user:
                self.notices.add(_("The teacher has agreed: type /login {user}.", user=waiting.user))
        elif time.monotonic() > waiting.until:
            self.names.waiting = None
            self.notices.add(_("Your request has expired. To ask again, type /login {user}.", user=waiting.user))

    def stop_sharing(self) -> None:
        """Send the read positions to the servers one last time, before the user logs out or the prompt closes."""
        if not self.sharing.is_on:
            return
        self.store()
        self.sharing.act()
        arguments = self.chat, self.place, self.known.joined, self.ignored
        last, cancelled = ThreadGroup(), threading.Event()
        last.start("prompt-leaving", lambda: run_cancellable(lambda: self.sharing.synchronize(*arguments), cancelled))
        if not last.join(LEAVING_SECONDS):
            cancelled.set()
            self.chat.give_up()
            last.close(None)
        self.sharing.end()

    def leave(self, place: str) -> None:
        """Unsubscribe from a conversation. If it was the open one, switch to the most recent of the others."""
        if place not in self.known.joined:
            raise ChatError(_("You are not in {channel}.", channel=place))
        if not place.startswith("@"):
            self.chat.unfollow(place)
        self.forget(place)

    def forget(self, place: str) -> None:
        """Like `leave`, but keep the subscription."""
        self.places.forget(place)
        joined = tuple(name for name in self.known.joined if name != place)
        self.known = msgspec.structs.replace(self.known, joined=joined)
        if self.place == place:
            self.place = joined[0] if joined else ""

    def follows(self, topic: str, *, direct: bool) -> bool:
        """Whether this prompt is subscribed to a conversation."""
        return topic == self.user if direct else topic in self.known.joined

    # Known names, and the state of the cluster.

    def remember(self, *, users: Iterable[str] = (), channels: Iterable[str] = ()) -> None:
        """Move these names to the front of the list of known names."""
        self.known = msgspec.structs.replace(
            self.known,
            users=_in_front(users, self.known.users),
            channels=_in_front(channels, self.known.channels),
        )

    def remember_all(self, *, users: Sequence[str] = (), channels: Sequence[str] = ()) -> None:
        """Add names to the end of the list of known names."""
        self.known = msgspec.structs.replace(
            self.known,
            users=_in_front(self.known.users, users),
            channels=_in_front(self.known.channels, channels),
        )

    def heard(self, coordinator: object, epoch: object = None) -> None:
        """Record the coordinator and its epoch."""
        number = epoch if isinstance(epoch, int) else self.cluster.epoch
        self._see(msgspec.structs.replace(self.cluster, coordinator=str(coordinator or ""), epoch=number))

    def refresh(self) -> None:
        """Update the known state of the cluster. No error is raised if no server replies.

        May be called from a separate thread.
        """
        try:
            with self._looking:  # a plain terminal checks from two threads
                look = self.chat.poll_cluster(lambda first: may_have_cut_off(first, self._faults()))
        except GivenUpError:
            if is_cancelled():
                raise  # or the command would show an old state as the current one
            return  # the user is leaving
        except ClientError as error:
            is_lost = self.cluster.cluster != "" and error.code in (
                "silence",
                "unknown",
                "no_coordinator",
            )  # so the address is right
            cause = (
                _("No server answers. This prompt keeps trying, and says when they are back.")
                if is_lost
                else str(error)
            )
            self._see(unreachable_view(self.cluster, self._faults(), self._why_unreachable() or cause))
            return
        self.is_abandoned = False
        self._doubted, self._look = cut_off_in(self._look), look
        self._see(view_of(look, self._faults(), self._doubted))

    def refresh_faults(self) -> None:
        """Read the active faults now, without waiting for the next check of the cluster."""
        if self._look.status:
            self._see(view_of(self._look, self._faults(), self._doubted), known=True)

    def seen_cluster(self) -> ClusterView:
        """Return the last known state of the cluster. Update it first if no other thread does, or has done so yet."""
        if not self.is_watched or not (self._look.status or self.cluster.trouble):
            self.refresh()
        return self.cluster

    def _faults(self) -> FaultsInForce | None:
        if self.control is None:
            return None
        try:
            return self.control.in_force()
        except ClientError:
            return None

    def _why_unreachable(self) -> str:
        self.is_abandoned = self.control is not None and not self.control.is_running()
        if self.is_abandoned:
            return _(
                "the cluster has stopped in the terminal where it was running: type /up to start it again here, with "
                "the same data"
            )
        faults = self._faults()
        states = {role.name: role.state for role in faults.roles} if faults else {}
        if self.cluster.servers and all(states.get(name, "running") != "running" for name in self.cluster.servers):
            return _("No server is running. To start them, type /restart all.")
        match states.get("broker", "running"):
            case "running":
                return ""
            case "paused":
                return _("The broker is paused, so nothing can be sent. To resume it, type /resume broker.")
            case _:
                return _("The broker is down, so nothing can be sent. To restart it, type /restart broker.")

    def refresh_names(self) -> None:
        """Read the names of users, channels and roles. Call this from the thread that calls `refresh`."""
        if (faults := self._faults()) is not None:
            self._know_roles(faults)
        try:
            with self._looking:
                users, channels = self.chat.names()
        except ClientError:
            return  # the status line says what is wrong
        self.remember_all(users=users[:NAMES_KEPT], channels=channels[:NAMES_KEPT])

    # Received messages.

    def take_received(self, limit: int | None = None) -> list[ChatMessage]:
        """Process up to `limit` received messages, and return those that should be shown now."""
        return [*self.arrivals.take(limit), *self.own.overdue()]

    # Conversations.

    def _enter(self, place: str, limit: int) -> Sequence[HistoryRow]:
        if place.startswith("@"):
            rows = self.conversation(place[1:], limit)
            self.arrivals.begin(place, index=max((row.index for row in rows), default=0))
            return rows
        return self._enter_channel(place, limit)

    def _enter_channel(self, channel: str, limit: int) -> Sequence[HistoryRow]:
        """Read the latest messages of a channel and subscribe to all that follow, so that no message is missed."""
        kept = self._last_messages(channel, limit)
        rows = kept or ()
        shown = max((row.seq or 0 for row in rows), default=0)
        self.arrivals.begin(channel, index=max((row.index for row in rows), default=0), seq=shown)
        self.chat.follow(channel, after=None if kept is None else shown)
        for row in rows:
            self.people.spoke(row.user, row.time)
        self.remember(channels=[channel])
        return rows

    def _last_messages(self, channel: str, limit: int) -> Sequence[HistoryRow] | None:
        """Return the latest messages of a channel, or None if the servers keep no history."""
        try:
            return self.chat.history(channel=channel, limit=limit)
        except RefusedError as refusal:
            if refusal.rule:  # only Coreto's servers name a rule
                raise
            return None

    def conversation(self, peer: str, limit: int, after: int | None = None) -> Sequence[HistoryRow]:
        """Return the direct messages between the user and `peer`.

        If `peer` is the user's own name, return all messages sent to the user.
        """
        user = self.require_user()
        return self.chat.history(user=user, peer="" if peer == user else peer, limit=limit, after=after)

    def _move_to(self, place: str) -> None:
        if self.place and self.place != place:
            self.places.read(self.place)
        self.known = msgspec.structs.replace(self.known, joined=_in_front([place], self.known.joined))
        self.place = place

    def _leave_conversations(self) -> None:
        for place in self.known.joined:
            if place.startswith("@"):
                self.leave(place)
        self.places.clear()

    def _see(self, view: ClusterView, *, known: bool = False) -> None:
        before, self.cluster = self.cluster, view
        if before.cluster and view.cluster not in ("", before.cluster):
            self._subscribe_again()
        self.notices.compare(before, view, known=known)
        if self.control is not None and view.has_name_requests and not before.has_name_requests:
            self.notices.add(_("Somebody without a code asks for their name: type /class requests."))

    def _subscribe_again(self) -> None:
        """Subscribe to the joined conversations again, because the servers now belong to another cluster."""
        self.arrivals.clear()
        self.sharing.end()  # the new cluster has other log indexes
        self.places.clear()
        if self.user:
            self.chat.follow(self.user, direct=True)
        for place in self.known.joined:
            if not place.startswith("@"):
                self.chat.follow(place)


def _in_front(first: Iterable[str], others: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys([*first, *others]))[:NAMES_KEPT]
