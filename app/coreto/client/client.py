"""The client for requests to the cluster. It sends one request at a time, and retries until it has a result."""

from __future__ import annotations

import base64
import math
import secrets
import time
import weakref
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from types import TracebackType
from typing import Any, Self

import msgspec

from coreto.client.cancellation import is_cancelled
from coreto.client.connections import ConnectionConfig, Connections
from coreto.client.conversations import PlacesState
from coreto.client.directory import Directory
from coreto.client.errors import (
    ClientError,
    GivenUpError,
    ProtocolError,
    RefusedError,
    TimedOutError,
    UnreachableError,
)
from coreto.client.name_codes import Codes, stored_name
from coreto.client.refusals import error_text_of, invalid_history, read_page, refusal_of, with_translated_note
from coreto.client.session_driver import SessionDriver
from coreto.client.socket_guard import SocketGuard
from coreto.client.subscription import Subscription
from coreto.client.topic_reader import Cursor, TopicReader
from coreto.core.client.endpoint_choice import Through
from coreto.core.client.inbox import LATEST, Fetch
from coreto.core.client.session import RequestResult, Session
from coreto.core.lamport import Lamport
from coreto.core.settings import DEFAULTS, Settings
from coreto.net.sockets import Context
from coreto.texts import N_, _
from coreto.wire.codec import UndecodableError
from coreto.wire.envelope import names_in
from coreto.wire.name_codes import NAME_CODE, new_code
from coreto.wire.publication import Publication, read_history_row
from coreto.wire.request_readers import read_index
from coreto.wire.services import USER_FIELDS, WRITES
from coreto.wire.timestamps import TimestampKind

CONNECT_SECONDS = 3.0
"""Maximum wait for the connection to the broker."""
SEARCH_SECONDS = 7.0
"""The same for a client of a cluster that has already answered this process: it may have to try each server in turn."""
SILENT_SECONDS = 5.0
"""The same while another computer neither accepts nor refuses the connection, because the network may be slow."""
PAGES_MAX = 1_000
"""Maximum pages of a list of names."""
TOPICS_LIMIT = 250
"""Channels in a request for channel topics. All their topics fit into one reply."""
_TIME_SHIFT = 20
"""Shifting nanoseconds by this many bits gives approximately milliseconds."""
_TIME_MASK = 2**48 - 1


def new_request_id() -> str:
    """Return a new id of 22 characters: the time, and 80 random bits."""
    # With the time first, ids are stored roughly in order.
    coarse_time = (time.time_ns() >> _TIME_SHIFT) & _TIME_MASK
    return base64.urlsafe_b64encode(coarse_time.to_bytes(6, "big") + secrets.token_bytes(10)).decode().rstrip("=")


class Client:
    """A client of the broker at `address`, which has the form `tcp://HOST:PORT`.

        with Client("tcp://127.0.0.1:5555") as client:
            client.login("ana")
            if "geral" not in client.channels():
                client.create_channel("geral")
            client.publish("ana", "geral", "oi")
            for place in client.places("ana").places:
                print(place.place, place.unread, place.mentions)

    Every method may raise a `ClientError`. Threads that share a client take turns, and a forked process gets its own
    connections. A request that Ctrl-C has interrupted is not sent again.

    `timestamp` is the format of the time in requests. Some external servers accept only one format.

    `through` says where the client enters the cluster. With "either", it goes to the servers themselves while the
    broker is down. With "server", it does so as soon as it knows them, which is faster. With "broker", it never does.
    It learns their addresses from its first reply, or from the cluster's `reference` if the broker is down already.

    If another cluster begins to answer at `address`, such as a restored copy, the client goes on with that one only,
    and logs a warning to the logger "coreto". With "broker" it learns nothing about the cluster, and cannot notice.
    """

    def __init__(
        self,
        address: str,
        *,
        context: Context | None = None,
        settings: Settings = DEFAULTS,
        timestamp: TimestampKind = "float",
        name: Callable[[], bytes] = bytes,
        through: Through = "either",
        reference: str = "",
        directory: Directory | None = None,
    ) -> None:
        """`name` returns a routing id for each new connection. If the id is empty, ZeroMQ chooses one. Clients with
        the same `directory` share what they learn about the servers."""
        self.address = address
        self._timestamp = timestamp
        self._settings = settings
        self._lamport = Lamport()
        self._config = config = ConnectionConfig(address, reference, through, timestamp, directory or Directory(), name)
        self._directory = config.directory
        self._session = Session(new_request_id, settings, config.directory.round_trips)
        driver = partial(SessionDriver, config=config, settings=settings, lamport=self._lamport, session=self._session)
        self._guard = SocketGuard(self, context, driver)
        self._subscriptions: weakref.WeakValueDictionary[int, Subscription] = weakref.WeakValueDictionary()
        is_known = directory is not None and directory.latest is not None and directory.latest.cluster != ""
        self._connect_seconds = SEARCH_SECONDS if is_known else CONNECT_SECONDS
        self.replied_at = ""
        """The server at whose own port the latest reply arrived, or an empty string for the broker."""
        self._given_up = False
        self._ending = False
        self.codes = Codes()
        """The codes of protected names. Each request carries the code of its user."""
        self._unconfirmed_codes = Codes()

    # Services.

    def login(self, user: str, code: str = "") -> dict[str, Any]:
        """Log a user in; return the data of the reply. A protected name needs its `code` once in each client."""
        if not code:
            return self.ask("login", user=user)
        reply = self.ask("login", user=user, name_code=code)
        self.codes.keep(user, code)
        return reply

    def protect(self, user: str, code: str = "") -> str:
        """Log a user in, and protect the name; return its code. Without `code`, a new one is made if this client knows
        none. After an error it is safe to call this again."""
        code = code or self.codes.of(user) or self._unconfirmed_codes.of(user) or new_code()
        self._unconfirmed_codes.keep(user, code)  # the request may succeed although its reply is lost
        self.ask("protect", user=user, name_code=code)
        self._unconfirmed_codes.forget(user)
        self.codes.keep(user, code)
        return code

    def claim(self, user: str, code: str) -> dict[str, Any]:
        """Ask the teacher for a protected name; return the request's `digits`, and the `seconds` until it expires.
        Once the teacher agrees, `code` is the name's code."""
        return self.ask("claim", user=user, name_code=code)

    def protected_names(self) -> list[str]:
        """Return the protected names, sorted. Direct messages to them are private."""
        return list(self.ask("users", limit=1).get("protected", ()))

    def users(self) -> list[str]:
        """Return the names of all users, sorted."""
        return self._all_names("users")

    def create_channel(self, channel: str, user: str = "") -> dict[str, Any]:
        """Create a channel that only `user` can change later; return the data of the reply."""
        return self.ask("channel", channel=channel, **({"user": user} if user else {}))

    def change_channel(
        self, user: str, channel: str, *, topic: str | None = None, rename: str = "", remove: bool = False
    ) -> dict[str, Any]:
        """Rename or delete a channel that `user` created, or change its topic; return the data of the reply.

        The teacher's programs can change every channel.
        """
        change = {"remove": True} if remove else {"rename": rename} if rename else {"topic": topic or ""}
        return self.ask("change_channel", user=user, channel=channel, **change)

    def channel_topics(self) -> dict[str, str]:
        """Return the topic of each channel that has one."""
        return self._channel_texts("topics")

    def topic_authors(self) -> dict[str, str]:
        """Return the user who set the topic of each channel that has one."""
        pages = self._pages("channels", limit=TOPICS_LIMIT)
        return {name: str(author["user"]) for page in pages for name, author in page.get("authors", {}).items()}

    def renamed_channels(self) -> dict[str, str]:
        """Return a dictionary from the former name of each renamed channel to its new name."""
        return self._channel_texts("renamed")

    def channels(self) -> list[str]:
        """Return the names of all channels, sorted."""
        return self._all_names("channels")

    def publish(self, user: str, channel: str, text: str) -> dict[str, Any]:
        """Publish a message to a channel; return the `seq`, `index` and `id` of the message."""
        return self.ask("publish", user=user, channel=channel, message=text)

    def message(self, src: str, dst: str, text: str, *, warn: bool = False) -> dict[str, Any]:
        """Send a direct message; return the `seq`, `index` and `id` of the message. With `warn`, it is refused if the
        name `dst` may have changed hands since the last message from `src` to it."""
        return self.ask("message", src=src, dst=dst, message=text, **({"warn": True} if warn else {}))

    def history(
        self,
        *,
        channel: str = "",
        user: str = "",
        peer: str = "",
        after: int | None = None,
        before: int | None = None,
        limit: int = 100,
    ) -> list[Publication]:
        """Return a page of messages, the oldest first: those in a channel, those sent to one user, or those between two
        users (`user` and `peer`)."""
        query = {"channel": channel, "user": user, "peer": peer, "after": after, "before": before}
        data = self.ask(
            "history", limit=limit, **{key: value for key, value in query.items() if value not in ("", None)}
        )
        return self._parse_messages(data, channel)

    def subscribe(self, *, channel: str = "", user: str = "", after: int | None = None) -> Subscription:
        """Return the messages that are stored from now on in a channel, or sent to a user: each once, and in order.
        With `after`, begin after the message with that `seq`; 0 gives the whole history."""
        if bool(channel) == bool(user):
            raise ValueError(_("Subscribe either to a channel or to a user: give one of the two."))
        if after is not None and (not isinstance(after, int) or after < 0):
            raise ValueError(_("`after` must be the seq of a message, or 0; it is {value}.", value=repr(after)))
        data = self.ask("history", **{"user" if user else "channel": channel or user}, limit=1, level="linear")
        topic = stored_name(str(channel or user))
        page = read_page(self.address, Fetch(topic, bool(user), LATEST), data)
        latest = page.messages[-1].seq if page.messages else 0
        if after is not None and after > latest:
            sentence = _(
                "{name} has no message {after}: its latest is {latest}.", name=topic, after=after, latest=latest
            )
            raise RefusedError(sentence, "refused", "after_unknown")
        cluster = self._directory.latest.cluster if self._directory.latest else ""
        cursor = Cursor(topic, bool(user), latest if after is None else int(after), page.created, page.index, cluster)
        reader = partial(
            TopicReader,
            cursor=cursor,
            config=self._config,
            settings=self._settings,
            lamport=self._lamport,
            codes=self.codes,
        )
        subscription = Subscription(self, cursor, self._guard.given_context, reader)
        self._subscriptions[id(subscription)] = subscription
        self._guard.check_open()  # another thread may have closed the client, and missed this subscription
        return subscription

    def search(
        self,
        user: str,
        text: str,
        *,
        places: Sequence[str] = (),
        limit: int = 50,
        progress: Callable[[float], None] | None = None,
    ) -> list[Publication]:
        """Return the newest messages that contain all words of `text`, the oldest of them first. The servers search the
        whole history, in authors and texts, and ignore case and accents.

        `places` are channels, and user names with @ in front. Without them, all channels and all direct messages from
        and to `user` are searched. `progress` receives the share of the log that has been searched, from 0 to 1.
        """
        matches: list[Publication] = []
        before = 0
        while len(matches) < limit:
            data = self.ask(
                "search", user=user, text=text, places=list(places), before=before, limit=limit - len(matches)
            )
            matches[:0] = self._parse_messages(data, "")
            oldest_searched = read_index(data.get("before"))
            if data.get("more") is not True or not 0 < oldest_searched < (before or math.inf):
                break
            before = oldest_searched
            if progress is not None:
                progress(1 - before / max(before, read_index(data.get("index"))))
        return matches

    def _parse_messages(self, data: dict[str, Any], channel: str) -> list[Publication]:
        try:
            return [
                read_history_row(
                    row.get("dst") or row.get("channel", channel), with_translated_note(row), direct="dst" in row
                )
                for row in data.get("messages", [])
            ]
        except (UndecodableError, AttributeError, TypeError) as error:
            raise invalid_history(self.address, error) from None

    def places(self, user: str, *, after: int = 0, ignored: Sequence[str] = ()) -> PlacesState:
        """Return a user's conversations with their unread counts, and the other active users.

        If `after` is given, return only the conversations that were joined, left or read after this log index. Messages
        from `ignored` users do not count as unread.
        """
        data = self.ask("places", user=user, after=after, ignored=list(ignored))
        try:
            return msgspec.convert(data, PlacesState)
        except msgspec.ValidationError as error:
            raise ProtocolError(
                _("{address} did not send a valid list of conversations: {error}.", address=self.address, error=error),
                "protocol",
            ) from None

    def mark_place(self, user: str, place: str = "", *, read: int = 0, joined: bool | None = None) -> dict[str, Any]:
        """Store how far a user has read a conversation, or that they joined or left it; return the data of the reply.

        `place` is a channel, or a user name with @ in front. An empty string means all conversations. `read` is the log
        index of the latest message that the user has read.
        """
        membership = {} if joined is None else {"joined": joined}
        return self.ask("place", user=user, place=place, read=read, **membership)

    def status(self) -> dict[str, Any]:
        """Return the status of the server that answers."""
        return self.ask("status")

    def election(self) -> dict[str, Any]:
        """Return the name and epoch of the coordinator."""
        return self.ask("election")

    # Requests.

    def ask(self, service: str, **data: Any) -> dict[str, Any]:  # noqa: ANN401 -- the fields of any service
        """Send a request to any service and return the data of the reply; raise `ClientError` if it fails."""
        data = self.codes.added_to(service, data)
        try:
            return self._ask_once(service, data)
        except RefusedError as refusal:
            if refusal.rule != "name_admitted":
                raise
        # Our code is older than that of the device which has the name now.
        self._ask_once("protect", {"user": data.get(USER_FIELDS[service]), NAME_CODE: data.get(NAME_CODE)})
        return self._ask_once(service, data)

    def _ask_once(self, service: str, data: dict[str, Any]) -> dict[str, Any]:
        return self._guard.use(lambda driver: self._exchange(driver, service, data))

    def _exchange(self, driver: SessionDriver, service: str, data: dict[str, Any]) -> dict[str, Any]:
        started, connections = time.monotonic(), driver.connections
        connections.open(started)
        if not self._ending:
            self._given_up = False
        request_number = self._session.submit(service, data, started, self._request_timeout(started))
        while not is_cancelled():
            now = time.monotonic()
            for result in driver.turn(now):
                if result.number == request_number:
                    self.replied_at = driver.replied_at or ""
                    return self._data_or_raise(driver, result, is_write=service in WRITES)
            connect_deadline = math.inf if connections.was_connected else started + self._connect_timeout(connections)
            if now > connect_deadline:
                driver.close()
                raise UnreachableError(self._unreachable_text(), "silence")
            if self._given_up:
                break
            self._guard.check_open()
            driver.wait(connect_deadline)
        driver.close()
        raise GivenUpError(
            _("You stopped waiting for the reply. The servers may still carry out your request."), "unknown"
        )

    def _connect_timeout(self, connections: Connections) -> float:
        seconds = max(self._connect_seconds, SILENT_SECONDS if connections.is_broker_far_and_silent else 0.0)
        return seconds + self._directory.round_trips.allowance

    def _request_timeout(self, now: float) -> float:
        """Return the seconds that a request which begins now may take."""
        return self._settings.client_deadline

    def give_up(self, *, for_good: bool = False) -> None:
        """Cancel the current request; the thread that waits for it gets a `GivenUpError`. May be called from any
        thread.

        If `for_good` is true, all later requests fail immediately.
        """
        self._ending = self._ending or for_good
        self._given_up = True

    @property
    def entrance(self) -> str:
        """The name of the server at which this client enters the cluster, or an empty string for the broker."""
        driver = self._guard.sockets
        return driver.connections.endpoint_choice.server if driver else ""

    @property
    def lamport(self) -> int:
        """The Lamport clock of this client."""
        return self._lamport.value

    def close(self) -> None:
        """Close the subscriptions and the sockets, and the context if this client created it. May be called from any
        thread."""
        self._guard.close()
        for reference in self._subscriptions.valuerefs():
            if subscription := reference():
                subscription.close()
        if self._guard.given_context is not None:  # such a client connects again at its next request
            self._guard.is_closed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    # Results.

    def _channel_texts(self, key: str) -> dict[str, str]:
        pages = [page.get(key) for page in self._pages("channels", limit=TOPICS_LIMIT)]
        return {str(name): str(text) for page in pages if isinstance(page, dict) for name, text in page.items()}

    def _all_names(self, service: str) -> list[str]:
        return [name for page in self._pages(service) for name in names_in(service, page)]

    def _pages(self, service: str, **query: object) -> Iterator[dict[str, Any]]:
        """Request the pages of a list of names, one after the other."""
        for _number in range(PAGES_MAX):
            page = self.ask(service, **query)
            yield page
            names = names_in(service, page)
            if page.get("more") is not True or not names:
                return
            query["after"] = names[-1]

    def _data_or_raise(self, driver: SessionDriver, result: RequestResult, *, is_write: bool) -> dict[str, Any]:
        if result.code == "ok":
            return result.data
        data = result.data
        if result.code == "unknown" and data.get("code") != "unknown":
            data = {"rule": "unknown"}  # the last attempt was refused, but an earlier one may have succeeded
        error_text = error_text_of(data)
        if result.code == "silence":
            driver.close()
            raise self._no_reply_error(driver, is_write=is_write)
        if result.code == "unknown" and not error_text:
            raise TimedOutError(self._unreachable_text(), "unknown")
        raise refusal_of(result.code, data, self._unreachable_text())

    def _no_reply_error(self, driver: SessionDriver, *, is_write: bool) -> ClientError:
        if driver.replied_at is None:
            return UnreachableError(
                self._no_reply_text() if driver.connections.was_connected else self._unreachable_text(),
                "silence",
            )
        error_text = N_("The broker at {address} did not answer in time: try again.")
        if is_write:  # a suspended broker may have received it
            error_text = N_(
                "The broker at {address} did not answer in time. The command may have been carried out: check before "
                "you try again."
            )
        return TimedOutError(_(error_text, address=self.address), "unknown")

    def _no_reply_text(self) -> str:
        return _(
            "A program is listening on {address}, but does not answer: it may be a cluster that is starting or "
            "paused, or a program other than Coreto. Try again in a moment.",
            address=self.address,
        )

    def _unreachable_text(self) -> str:
        return _(
            "No answer from {address}: is the cluster running there? Choose another address with --host or --broker.",
            address=self.address,
        )
