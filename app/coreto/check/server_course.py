"""The steps for checking a server. Several copies of the server run with Coreto's own reference and proxy.

Theory of operation. The checker acts as the broker, so it can write to one copy and read from another. It also kills
copies without warning, and restarts them in the same folder. The rules judge the servers afterwards.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import zmq

from coreto.check.course import GARBAGE, JUMP, TRIES, Step
from coreto.check.exchange import Exchange, Message, body_of, content_of, number_at
from coreto.check.program import Program
from coreto.check.recorder import LOOK_SECONDS, Asker, PortForwarder, Recorder
from coreto.check.server_rules import BURST, CLOCK_RIGHT, HEARTBEATS
from coreto.client.direct import ask_direct
from coreto.client.errors import ClientError
from coreto.net.reach import LOOPBACK
from coreto.net.sockets import Context, Socket, bound_socket, connected_socket
from coreto.net.worker import Worker
from coreto.roles.role import DRAIN_MAX
from coreto.texts import _
from coreto.wire.codec import encode
from coreto.wire.envelope import names_in
from coreto.wire.publication import read_announcement
from coreto.wire.services import read_address

CONNECT_SECONDS = 10.0
"""Maximum wait until a copy is connected to the broker."""
ASK_AGAIN_SECONDS = 0.1
"""Seconds between two requests to a copy that has not stored everything yet."""
SPREAD_SECONDS = 5.0
"""Maximum wait until all copies have stored a message that was sent to one of them."""
ELECTION_SECONDS = 15.0
SETTLE_SECONDS = 1.0
"""Seconds to wait for another announcement of the same election."""
CLOCK_WRONG = 5.0
"""Seconds by which the checker sets a server's clock ahead."""
MESSAGES_BETWEEN_CLOCKS = 10
"""A server compares its clock with the coordinator's after this many messages."""
FILE_BYTES_MAX = 50_000_000
"""Larger files are not searched for messages."""

Begin = Callable[[int], Program]
"""Starts the copy with this number; the first copy is number 1."""


class Ear(Worker):
    """Records all publications."""

    def __init__(self, context: Context, proxy: str, recorder: Recorder) -> None:
        super().__init__("ear", context)
        self._proxy = proxy
        self._recorder = recorder

    def open(self) -> None:
        self._socket = self.listen(connected_socket(self._context, zmq.SUB, self._proxy))
        self._socket.subscribe(b"")

    def turn(self, ready: set[Socket], now: float) -> None:
        for frames in self.receive(self._socket, DRAIN_MAX):
            self._recorder.note(Message(time=0.0, program="server", hop="proxy", sent=True, frames=tuple(frames)))


class Copy(NamedTuple):
    """A running copy of the server under test."""

    name: str
    server: str
    """The name that the copy registered at the reference, or an empty string if it registered none."""
    program: Program
    line: Asker


class ServerCourse:
    """The steps of one check."""

    def __init__(
        self, context: Context, forwarder: PortForwarder, recorder: Recorder, begin: Begin, count: int
    ) -> None:
        self._context = context
        self._forwarder = forwarder
        self._recorder = recorder
        self._begin = begin
        self._copies: dict[int, Copy] = {}
        self._lines = {number: self._listening(number) for number in range(1, count + 1)}

    def close(self) -> None:
        """Kill all copies, and close the connections to them."""
        for copy in self._copies.values():
            copy.program.kill()
        for line in self._lines.values():
            line.socket.close()

    def steps(self) -> Iterator[Step]:
        """Yield the steps. Killed copies are started again after each step."""
        yield Step(self._start_all)
        for step in (
            Step(self._publish, {"S2", "S5", "S6", "S10", "S12"}),
            Step(self._ask_the_impossible, {"S4"}),
            Step(self._publish_many, {"S6"}),
            Step(self._spread, {"S11"}),
            Step(self._send_wrong_time, {"S8"}),
            Step(self._end_coordinator, {"S9"}, tries=1),
            Step(self._miss_a_write, {"S11"}),
            Step(self._restart_all, {"S10"}),
            Step(self._disturb, {"S1"}),
            Step(self._poison, {"S13"}, tries=1),  # afterwards, the channel may exist
            Step(self._hear_heartbeats, {"S7"}),
        ):
            yield step
            self._revive()
        for line in self._lines.values():
            line.take_late()

    def _start_all(self) -> None:
        for number in self._lines:
            if not self._start(number, is_first=True):
                self._recorder.act(
                    "stuck", why=_("Copy {number} of the server did not connect to the broker.", number=number)
                )
                return
        first = self._copies[1].line
        first.ask("login", user="ana", jump=JUMP)
        first.ask("login", user="bia")
        first.ask("channel", channel="geral")
        first.ask("users")
        first.ask("channels")

    # Copies.

    def _listening(self, number: int) -> Asker:
        socket = bound_socket(self._context, zmq.DEALER, [f"tcp://{LOOPBACK}:*"], "")
        return Asker(socket, "broker", _copy_name(number), self._recorder)

    def _start(self, number: int, *, is_first: bool = False) -> bool:
        """Start a copy; return False if it does not connect to the broker in time."""
        line, moment = self._lines[number], self._recorder.now
        self._forwarder.target = int(line.socket.get_string(zmq.LAST_ENDPOINT).rpartition(":")[2])
        patience = self._recorder.patience(CONNECT_SECONDS)
        while line.socket.poll(0, zmq.POLLOUT) and not patience.is_over:
            time.sleep(LOOK_SECONDS)  # until the connection of the former process is gone
        line.connection += 1
        program = self._begin(number)
        line.is_alive = lambda: program.is_alive
        former = self._copies.get(number)
        self._copies[number] = Copy(_copy_name(number), former.server if former else "", program, line)
        patience = self._recorder.patience(CONNECT_SECONDS)
        while not line.socket.poll(50, zmq.POLLOUT):
            if patience.is_over or not program.is_alive:
                return False
        if is_first:
            known = {copy.server for copy in self._copies.values()}
            self._recorder.wait(1.0, lambda seen: set(_names_since(seen, moment)) - known)
            names = [name for name in _names_since(self._recorder.exchange(), moment) if name not in known]
            self._copies[number] = Copy(_copy_name(number), names[0] if names else "", program, line)
            self._recorder.act("copy", name=_copy_name(number), server=names[0] if names else "")
        return True

    def _revive(self) -> None:
        for number, copy in self._copies.items():
            if not copy.program.is_alive:
                copy.program.kill()
                self._start(number)

    def _alive(self) -> Iterator[Copy]:
        for copy in self._copies.values():
            if copy.program.is_alive:
                yield copy

    # Steps.

    def _publish(self) -> None:
        line = self._copies[1].line
        written: tuple[tuple[str, str, dict[str, Any]], ...] = (
            ("publish", "geral", {"user": "ana", "channel": "geral", "message": "caju-1"}),
            ("message", "bia", {"src": "ana", "dst": "bia", "message": "jaca-2"}),
        )
        for service, topic, fields in written:
            reply = line.ask(service, **fields)
            if _status(reply) not in (None, "erro"):
                token = str(fields["message"])
                self._recorder.act("published", service=service, topic=topic, user="ana", token=token)
                if service == "message":
                    self._recorder.act("private", topic=topic, token=token)
                self._recorder.wait(1.0, partial(_is_published, token))

    def _ask_the_impossible(self) -> None:
        line = self._copies[1].line
        asked: tuple[tuple[str, str, dict[str, Any]], ...] = (
            (_("a message to a channel that does not exist"), "publish",
             {"user": "ana", "channel": "nao-existe", "message": "oi"}),
            (_("a message to a user that does not exist"), "message",
             {"src": "ana", "dst": "ninguem", "message": "oi"}),
            (_("a channel that already exists"), "channel", {"channel": "geral"}),
        )  # fmt: skip
        for what, service, fields in asked:
            self._recorder.act("impossible", what=what, result="differs" if service == "channel" else "wrong")
            line.ask(service, **fields)

    def _publish_many(self) -> None:
        line, token = self._copies[1].line, "uva-"
        self._recorder.act("burst", token=token)
        for number in range(1, BURST + 1):
            line.ask("publish", user="ana", channel="geral", message=f"{token}{number}")
        self._recorder.wait(2.0, partial(_is_published, f"{token}{BURST}"))

    def _spread(self) -> None:
        copies = list(self._alive())
        if len(copies) > 1:
            copies[0].line.ask("channel", channel="praia")
            self._note_missing("praia", copies[0], copies[1:])

    def _note_missing(self, channel: str, source: Copy, others: list[Copy], away: str = "") -> None:
        """Wait until the copies in `others` know a channel that was created through `source`. Stop waiting after
        `SPREAD_SECONDS`. Record which copies do not know the channel yet."""
        patience = self._recorder.patience(SPREAD_SECONDS)
        missing = others
        while missing and not patience.is_over:
            missing = [copy for copy in missing if channel not in _names(copy.line.ask("channels"), "channels")]
            time.sleep(ASK_AGAIN_SECONDS if missing else 0.0)
        names = ", ".join(copy.name for copy in missing)
        self._recorder.act("spread", channel=channel, source=source.name, missing=names, away=away)

    def _send_wrong_time(self) -> None:
        """Send a wrong time to the registered address of a server that is not the coordinator."""
        coordinator = self._coordinator()
        copy = next((copy for copy in self._alive() if copy is not coordinator and copy.server), None)
        address = copy and _addresses(self._recorder.exchange()).get(copy.server)
        if copy is None or not address:
            return
        try:
            before = 0.0
            for _attempt in range(TRIES):
                if abs(before) <= CLOCK_RIGHT:  # the server may have corrected its clock already
                    ask_direct(self._context, address, "clock", time=time.time() + CLOCK_WRONG)
                    before = self._clock_error(address)
            for _message in range(MESSAGES_BETWEEN_CLOCKS + 1):
                copy.line.ask("users")
            after, patience = self._clock_error(address), self._recorder.patience(SETTLE_SECONDS)
            while abs(after) > CLOCK_RIGHT and not patience.is_over:
                after = self._clock_error(address)
        except ClientError:
            return
        if abs(before) > CLOCK_RIGHT:
            self._recorder.act("clock", before=f"{before:+.1f}", after=f"{after:+.1f}")

    def _clock_error(self, address: str) -> float:
        """Return how many seconds a clock is ahead of this computer's clock."""
        return ask_direct(self._context, address, "clock").ahead("time") or 0.0

    def _end_coordinator(self) -> None:
        coordinator = self._coordinator()
        if coordinator is None or len(self._copies) < 2:
            return
        moment = self._recorder.act("coordinator killed", name=coordinator.server)
        coordinator.program.kill()
        patience, number = self._recorder.patience(ELECTION_SECONDS), 0
        while not _announced_since(self._recorder.exchange(), moment, coordinator.server) and not patience.is_over:
            for copy in self._alive():  # some servers notice only when they ask for the time, every 10 messages
                number += 1
                copy.line.ask("publish", user="ana", channel="geral", message=f"goiaba-{number}")
            time.sleep(ASK_AGAIN_SECONDS)
        self._recorder.pause(SETTLE_SECONDS)
        self._recorder.act("election over")
        if self._recorder.was_busy and len(_announced_since(self._recorder.exchange(), moment, coordinator.server)) > 1:
            self._recorder.drop_step()  # a slow answer looks like a crash, so two may have won

    def _miss_a_write(self) -> None:
        last = max(self._copies)
        source = next((copy for number, copy in self._copies.items() if number != last), None)
        if source is not None:
            self._copies[last].program.kill()
            source.line.ask("channel", channel="futebol")
            self._revive()
            self._note_missing("futebol", source, [self._copies[last]], away=self._copies[last].name)

    def _coordinator(self) -> Copy | None:
        """Return the most recently announced coordinator that is still running. If there is none, return the copy with
        the highest rank."""
        seen = self._recorder.exchange()
        announced = [
            told.coordinator for m in seen.messages("proxy", sent=True) if (told := read_announcement(m.frames))
        ]
        ranks = {
            str(body_of(call.asked).data.get("user")): number_at(body_of(call.answer), "rank") or 0
            for call in seen.calls("reference")
            if call.answer and body_of(call.asked).service == "rank"
        }
        names = [*reversed(announced), *sorted(ranks, key=ranks.__getitem__, reverse=True)]
        alive = {copy.server: copy for copy in self._alive() if copy.server}
        return next((alive[name] for name in names if name in alive), None)

    def _restart_all(self) -> None:
        for copy in self._copies.values():
            copy.program.kill()
        have_started = [self._start(number) for number in self._copies]
        if all(have_started):
            line, folder = self._copies[1].line, self._copies[1].program.root
            is_stored = _is_stored(folder, "caju-1")
            moment = self._recorder.now
            line.ask("users")
            line.ask("channels")
            rows = [] if is_stored else content_of(line.ask("history", channel="geral") or b"").data.get("messages")
            found = "there" if is_stored or "caju-1" in str(rows) else "lost"
            self._recorder.act("restarted", user="ana", channel="geral", message=found, since=str(moment))

    def _disturb(self) -> None:
        self._revive()  # the step may be repeated, and the first attempt may have crashed the copy
        line = self._copies[1].line
        line.ask("dancar")
        line.ask("publish", user="ana")
        line.ask_raw(GARBAGE)
        line.ask("users")
        self._recorder.act("disturbed")

    def _poison(self) -> None:
        line = self._copies[1].line
        self._recorder.act("reserved name")
        line.ask("channel", channel="servers")
        self._recorder.act("huge clock")
        stamps = {"timestamp": time.time(), "clock": 2**62}
        line.ask_raw(encode({"service": "users", "data": stamps}, "msgpack"))
        line.ask("users")
        line.ask("users")

    def _hear_heartbeats(self) -> None:
        self._recorder.wait(CONNECT_SECONDS, self._has_heartbeats)

    def _has_heartbeats(self, seen: Exchange) -> bool:
        services = [body_of(message).service for message in seen.messages("reference", sent=True)]
        return services.count("heartbeat") >= HEARTBEATS * len(self._copies)


def _copy_name(number: int) -> str:
    return _("copy {number}", number=number)


def _status(reply: bytes | None) -> object:
    return content_of(reply).data.get("status") if reply else None


def _names(reply: bytes | None, service: str) -> list[str]:
    return names_in(service, content_of(reply).data) if reply else []


def _is_published(token: str, seen: Exchange) -> bool:
    return any(token.encode() in frame for m in seen.messages("proxy", sent=True) for frame in m.frames)


def _names_since(seen: Exchange, moment: float) -> list[str]:
    asked = [message for message in seen.messages("reference", sent=True) if message.time >= moment]
    return [name for message in asked if isinstance(name := body_of(message).data.get("user"), str)]


def _addresses(seen: Exchange) -> Mapping[str, str]:
    found: dict[str, str] = {}
    for message in seen.messages("reference", sent=True):
        data: dict[Any, Any] = body_of(message).data
        if address := read_address(data):
            found[str(data.get("user"))] = address
    return found


def _announced_since(seen: Exchange, moment: float, former: str) -> set[str]:
    told = [read_announcement(m.frames) for m in seen.messages("proxy", sent=True) if m.time > moment]
    return {one.coordinator for one in told if one is not None} - {former}


def _is_stored(folder: Path, token: str) -> bool:
    for path in folder.rglob("*"):
        is_small = path.is_file() and not path.is_symlink() and path.stat().st_size <= FILE_BYTES_MAX
        if is_small and token.encode() in path.read_bytes():
            return True
    return False
