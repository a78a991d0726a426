"""Writes a capture's traffic and inferences as journal events.

This is the tap's last stage. Each program gets a lane, and the loose sockets share one. Each message becomes a `Sent`
and a `Received` event, so the web interface can draw a captured system just like Coreto's own cluster.
"""

from collections.abc import Iterable

import msgspec

from coreto.journal.event import Event
from coreto.journal.events import ConnectionsChanged, Found, HostSeen, Inferred, Logged, Received, Sent
from coreto.journal.sink import Sink
from coreto.journal.tapped_events import Connection
from coreto.journal.traffic_events import Reading
from coreto.projects.tap.formats.payloads import write_payload
from coreto.projects.tap.life import Life
from coreto.projects.tap.meaning.reading import Meaning
from coreto.projects.tap.message import UNOWNED, Host, WireMessage

OUTSIDE = "cluster"
"""The role and the lane of events that belong to no host."""
PATH_MAX = 300
"""Maximum characters in the keys that lead to a Lamport timestamp."""
CONNECTIONS_MAX = 2000
_ACTS_WITH_READING = ("time", "rank", "heartbeat")


class JournalWriter:
    """Gives events their lane, time and id, and reports hosts and guesses only when they change."""

    def __init__(self, sink: Sink, meaning: Meaning) -> None:
        self._sink = sink
        self._meaning = meaning
        self._event_count = 0
        self._last_times: dict[str, float] = {}
        self._lives: dict[str, Life] = {}
        """For each lane, the life of its program. The number of its run is part of its events' ids."""
        self._hosts: dict[Host, HostSeen] = {}
        self._guesses: dict[str, Inferred] = {}
        self._connections: tuple[Connection, ...] = ()
        self._has_loose_lane = False

    def note(self, event: Event, lane: str, time: float) -> None:
        """Write an event on a lane, whose time never goes back. A log line is exempt, and does not advance it."""
        # A container's log line may arrive before packets that are older than it. If it advanced the lane's time, those
        # packets would be moved forward too, and a request could appear after its reply.
        if isinstance(event, Found) and UNOWNED in event.names:
            self._open_loose_lane(time)
        if isinstance(event, Logged):
            _lane_time, event_id = self._next_place(lane, 0.0)
        else:
            time, event_id = self._next_place(lane, time)
        self._sink(msgspec.structs.replace(event, lane=lane, time=time, id=event_id))

    def host(self, host: Host, time: float) -> None:
        """Write a host's name, role and sockets, if they have changed."""
        if host.is_socket:
            self._open_loose_lane(time)
            return
        event = HostSeen(
            role=host.role,
            name=host.name,
            address=host.address,
            sockets=host.sockets,
            reason=host.reason,
            corrected=host.reason == "corrected",
            alias=host.alias,
        )
        self._lives[host.name] = host.life
        earlier = self._hosts.get(host)
        if earlier != event:
            self._hosts[host] = event
            former = earlier.name if earlier and earlier.name != host.name else ""
            self.note(msgspec.structs.replace(event, former=former), host.name, time)

    def connections(self, hosts: Iterable[Host], time: float) -> None:
        """Write who has connected to whom, if that has changed."""
        found = {
            Connection(host.lane, link.socket, link.peer.lane, link.peer_socket, link.port, link.is_inferred)
            for host in hosts
            for link in host.links
            if not link.listens
        }
        connections = tuple(sorted(found)[:CONNECTIONS_MAX])
        if connections != self._connections:
            self._connections = connections
            self.note(ConnectionsChanged(role=OUTSIDE, connections=connections), OUTSIDE, time)

    def merge_hosts(self, part: Host, host: Host, time: float) -> None:
        """Write that the events of `part` are about `host`."""
        if earlier := self._hosts.pop(part, None):
            self.host(host, time)
            self.note(msgspec.structs.replace(self._hosts[host], former=earlier.name), host.name, time)

    def _open_loose_lane(self, time: float) -> None:
        if not self._has_loose_lane:
            self._has_loose_lane = True
            self.note(HostSeen(role="unknown", name=UNOWNED, reason="unjoined", is_socket=True), UNOWNED, time)

    def guess(self, subject: str, value: str, reason: str, time: float) -> None:
        """Write a conclusion about the whole system, such as its Lamport field, if it has changed."""
        guess = Inferred(role=OUTSIDE, what=subject, value=value, reason=reason, corrected=reason == "corrected")
        if self._guesses.get(subject) != guess and (value or subject in self._guesses or guess.corrected):
            self._guesses[subject] = guess
            self.note(guess, OUTSIDE, time)

    def message(self, message: WireMessage, kind: str = "", act: str = "", about_posts: Reading | None = None) -> None:
        """Write the two events of one hop: its sending and its receipt. `about_posts` is from `Posts.follow`."""
        sender = message.sender
        receiver = message.receiver
        if sender.is_socket or receiver.is_socket:
            self._open_loose_lane(message.time)
        cause = message.origin or message.request
        is_traffic = message.pattern != "subscription"
        stamp, stamp_field = self._stamp(message) if is_traffic else (0, "")
        # The Lamport timestamp is the sender's own clock only if the sender wrote the message, and is one program.
        is_own = message.origin is None and sender.role not in ("broker", "proxy") and not sender.is_socket
        reply_kind = message.payload.kind if message.pattern == "reply" else ""
        kind = reply_kind or kind or message.kind or message.pattern
        message_id = message.id
        reading = (self._reading(message, act) if act in _ACTS_WITH_READING else None) or about_posts
        if message.lags_behind:
            reading = msgspec.structs.replace(reading or Reading(), lags_behind=message.lags_behind)
        sender_lane = sender.lane
        receiver_lane = receiver.lane
        time, event_id = self._next_place(sender_lane, message.time)
        self._sink(
            Sent(
                role="unknown" if sender.is_socket else sender.role,
                lane=sender_lane,
                time=time,
                id=event_id,
                peer=receiver_lane,
                kind=kind,
                message=message_id,
                stamp=stamp,
                pattern=message.pattern,
                topic=message.topic,
                act=act,
                clock=stamp if is_own else 0,
                size=message.size,
                cause=cause.id if cause else "",
                socket=message.sender_socket,
                format=message.format,
                payload=_payload_text(message),
                stamp_field=stamp_field,
                request=message.request.id if message.request else "",
                reading=reading,
                forwarded=message.origin is not None,
            )
        )
        time, event_id = self._next_place(receiver_lane, message.time)
        self._sink(
            Received(
                role="unknown" if receiver.is_socket else receiver.role,
                lane=receiver_lane,
                time=time,
                id=event_id,
                peer=sender_lane,
                kind=kind,
                message=message_id,
                stamp=stamp,
                pattern=message.pattern,
                topic=message.topic,
                act=act,
            )
        )

    def _stamp(self, message: WireMessage) -> tuple[int, str]:
        """Return the Lamport timestamp, and the keys that lead to it in what is shown of the message."""
        payload = message.payload
        if message.origin is None or message.leading or payload.shown_stamp is None:
            payload.shown_stamp = self._read_stamp(message)
        return payload.shown_stamp

    def _read_stamp(self, message: WireMessage) -> tuple[int, str]:
        clock = self._meaning.clock(message)
        if clock is None or not isinstance(clock.value, int | float):
            return 0, ""
        path = ".".join(clock.path)
        # With several frames, what is shown is a list of them, so the path must begin with the frame's index. A path
        # into a leading frame has it already, as `#0`; the body is the last frame.
        if message.leading:
            path = path[1:] if path.startswith("#") else f"{len(message.leading)}.{path}"
        return int(clock.value), path[:PATH_MAX]

    def _reading(self, message: WireMessage, act: str) -> Reading | None:
        """Return the time or the rank in a message, for a diagram."""
        meaning = self._meaning
        if act == "time":
            if message.pattern == "reply" and meaning.is_refusal(message):
                return Reading(refused=True)
            time = meaning.time(message)
            return None if time is None else Reading(time=time)
        rank = meaning.rank(message) if act in ("rank", "heartbeat") and message.origin is None else None
        return None if rank is None else Reading(rank=rank)

    def _next_place(self, lane: str, time: float) -> tuple[float, str]:
        """Return the time and id of the next event. The time on a lane never goes back."""
        self._event_count += 1
        last_time = self._last_times.get(lane, 0.0)
        if time < last_time:
            time = last_time
        self._last_times[lane] = time
        life = self._lives.get(lane)
        return time, f"{lane}:tap{life.restarts if life else 0}:{self._event_count}"


def _payload_text(message: WireMessage) -> str:
    """Return a message as JSON. All hops share one payload, which is written only once."""
    if message.leading:
        return write_payload(message.displayed_value)
    payload = message.payload
    payload.text = payload.text or write_payload(payload.value)
    return payload.text
