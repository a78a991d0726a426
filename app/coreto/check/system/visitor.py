"""What every step of the check of a system is made of: waiting, sending requests, and looking at files."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import cycle, islice
from typing import NamedTuple, Protocol

import msgpack

from coreto.check.system import disks, marks
from coreto.check.system.coordination import System
from coreto.check.system.record import Act, Deed, Recording
from coreto.check.system.seen import Call, listed_in

SECONDS_MAX, BUSY_SECONDS_MAX = 250.0, 600.0
"""All steps together. On a busy computer, the limit grows from the first to the second."""
ENGINE_SECONDS, BUSY_FACTOR = 2.0, 4
"""A computer is busy if its engine takes longer for a command. The limit grows by a multiple of the excess."""
QUIET_SECONDS, REPLY_SECONDS, PAUSE_SECONDS, POLL_SECONDS = 15.0, 4.0, 0.08, 1.0
BATCH = 12
"""Requests between two readings of the recording."""
CLOCK_LEAD = 100
"""The check's logical clock runs this far ahead, so that a program that ignores it falls behind."""
STAMP_AGE = 5.0
"""The timestamps of the check's copies are this many seconds old, so that a reply that repeats one can be told."""
TEXTS_MAX = 60
BROKER_PORT = 5555


class Target(NamedTuple):
    """Where a request goes, and from which type of socket."""

    host: str
    port: int
    socket: str = "REQ"


class Stage(Protocol):
    """A running system."""

    def now(self) -> float:
        """Return the time on the recording's clock."""

    def sleep(self, seconds: float) -> None: ...

    def read(self) -> System: ...

    def ask(self, target: Target, frames: Sequence[bytes], seconds: float) -> bool:
        """Send a request from inside the system; return whether a reply came in time."""

    def listen(self, host: str, port: int) -> None:
        """Subscribe to every topic: a publisher sends nothing that nobody has subscribed to."""

    def do(self, what: Deed, name: str, others: Sequence[str] = ()) -> bool:
        """Kill, restart or stop a container, cut it from `others`, or heal. Return False if it had already exited."""

    def files(self, name: str) -> tuple[Mapping[str, bytes], bool]:
        """Return the files that a container could have written, and whether these are all."""


class Visitor:
    """The check as a client of a running system."""

    def __init__(self, stage: Stage, recording: Recording, tell: Callable[[str], None]) -> None:
        self._stage = stage
        self._record = recording.record
        self._demands = self._record.edition.demands
        self._numbers = self._record.edition.numbers
        self._tell = tell
        self._sent = self._clock = 0
        self._seen = stage.read()
        self._began, self._limit = stage.now(), SECONDS_MAX

    def _left(self) -> float:
        return 0.0 if self._record.is_cut_short else self._began + self._limit - self._stage.now()

    def _allow_for_engine(self, began: float) -> None:
        excess = max(0.0, self._stage.now() - began - ENGINE_SECONDS)
        self._limit = min(self._limit + BUSY_FACTOR * excess, BUSY_SECONDS_MAX)

    def _do(self, what: Deed, name: str) -> bool:
        began = self._stage.now()
        is_done = self._stage.do(what, name)
        self._allow_for_engine(began)
        return is_done

    def _wait(self, seconds: float, is_done: Callable[[], bool], step: Callable[[], None] | None = None) -> None:
        end = self._stage.now() + min(seconds, self._left())
        self._seen = self._stage.read()
        while not is_done() and self._stage.now() < end:
            if step is None:
                self._stage.sleep(POLL_SECONDS)
            else:
                step()
            self._seen = self._stage.read()

    def _work(self, seconds: float, is_done: Callable[[], bool], *, asks_for_list: bool = False) -> None:
        """Send requests until something has happened: quickly at first, then as slowly as a bot."""
        first = self._sent
        quick = len(self._seen.servers) * (4 * max(self._numbers.sync_messages or 0, 10) + 5)

        def step() -> None:
            is_quick = self._sent - first < quick
            for call in islice(cycle(self._models()), self._sent % 5, self._sent % 5 + (BATCH if is_quick else 2)):
                if not self._repeat(call):
                    break
                self._stage.sleep(PAUSE_SECONDS)
            if asks_for_list:
                self._ask_for_list()
            self._stage.sleep(POLL_SECONDS / 4 if is_quick else POLL_SECONDS)

        self._wait(seconds, is_done, step)

    def _models(self) -> list[Call]:
        """Return the requests to repeat: for each channel, the accepted one with the longest text."""
        seen = self._seen
        dead = {act.name for act in self._record.acts[-1:] if act.what == "kill"}
        calls = [call for call in seen.calls if call.is_accepted and call.request.receiver not in dead]
        usable = [call for call in calls if call.purpose == "publish" and marks.can_mark(call.request, call.text)]
        usable = [call for call in usable if not call.mark] or usable[:1]
        best = {(call.request.receiver, call.channel): call for call in sorted(usable, key=lambda one: len(one.text))}
        others = [call for call in calls if call.purpose == "publish"] or [
            one for one in calls if one.purpose == "list"
        ]
        return list(best.values()) or others[:1]

    def _repeat(self, call: Call) -> bool:
        request, wire = call.request, call.request.wire
        self._sent += 1
        leaf = self._seen.clock(request)
        text = call.text if call.purpose == "publish" and marks.can_mark(request, call.text) else ""
        clock = None if leaf is None else (leaf, self._next_clock())
        body = marks.repeated(request, self._sent, self._stage.now() - STAMP_AGE, text=text, clock=clock)
        frames = [body if frame == request.body else frame for frame in wire.frames]
        is_req = wire.sender_socket == "REQ"
        target = Target(request.receiver, wire.port, "REQ" if is_req else "DEALER")
        return self._stage.ask(target, frames[len(wire.envelope) :] if is_req else frames, REPLY_SECONDS)

    def _next_clock(self) -> int:
        stamps = [self._seen.stamp(said) or 0 for said in self._seen.messages[-50:]]
        self._clock = max([self._clock, *stamps]) + CLOCK_LEAD
        return self._clock

    def _front(self) -> Target | None:
        for call in self._seen.calls:
            return Target(call.request.receiver, call.request.wire.port)
        broker = self._seen.port_of("DEALER")
        return Target(broker[0], BROKER_PORT) if broker and broker[1] != BROKER_PORT else None

    def _ask_by_name(self, target: Target, service: str, fields: Mapping[str, str]) -> bool:
        """Send a request with the names of the assignment, in the group's format and with its kind of timestamp."""
        self._sent += 1
        models = [said for said in self._seen.messages[:50] if said.value_of("data", "timestamp") is not None]
        model = next((said for said in models if said.author in self._seen.clients), next(iter(models), None))
        data: dict[str, object] = {key: text or marks.mark(self._sent).ljust(20, "x") for key, text in fields.items()}
        data["timestamp"] = model.value_of("data", "timestamp") if model else int(self._stage.now())
        data["clock"] = self._next_clock()
        is_json = model.wire.format == "json" if model else "format" not in self._demands
        message = {"service": service, "data": data}
        body = json.dumps(message).encode() if is_json else msgpack.packb(message, datetime=True)
        return self._stage.ask(target, [body], QUIET_SECONDS)

    def _ask_for_list(self) -> None:
        """Repeat a survivor's request for the list: one in the name of the dead server could keep it listed."""
        seen = self._seen
        if "list" not in self._demands or seen.removal is not None:
            return
        requests = [said for server in seen.survivors for said in seen.to_reference[server]]
        if requests and "envelope" in self._demands:
            self._ask_by_name(Target(seen.reference, requests[0].wire.port), "list", {})
            return
        lists = [said for said, _reply in seen.listings if said in requests and "list" in said.wire.kind.lower()]
        if lists and lists[-1].wire.sender_socket == "REQ":
            wire = lists[-1].wire
            self._stage.ask(Target(seen.reference, wire.port), wire.frames[len(wire.envelope) :], REPLY_SECONDS)

    def _look(self, servers: Iterable[str]) -> None:
        seen = self._seen
        wanted = {str(leaf.value) for call in seen.calls_for("login")[:TEXTS_MAX] for leaf in call.request.names}
        wanted |= {name for call in seen.calls_for("list")[-TEXTS_MAX:] if call.reply for name in listed_in(call.reply)}
        wanted |= {str(leaf.value) for call in seen.calls_for("create")[:TEXTS_MAX] for leaf in call.request.names}
        wanted |= set(
            islice(dict.fromkeys(call.text for call in seen.calls_for("publish") if not call.mark), TEXTS_MAX)
        )
        members, time = [member for member in self._record.members if member.name in servers], self._stage.now()
        with ThreadPoolExecutor(thread_name_prefix="coreto-files") as readers:
            read = list(readers.map(self._stage.files, (member.name for member in members)))
        self._allow_for_engine(time)
        for member, (files, is_whole) in zip(members, read, strict=True):
            self._record.looks.append(disks.look(member, files, wanted - {""}, time, is_whole=is_whole))

    def _look_until(self, seconds: float, servers: Sequence[str], is_done: Callable[[], bool]) -> None:
        def step() -> None:
            self._stage.sleep(max(seconds / 3, POLL_SECONDS))
            self._look(servers)

        self._look(servers)
        self._wait(seconds, is_done, step)

    def _note(self, what: Deed, name: str = "", time: float | None = None) -> None:
        self._record.acts.append(Act(what, self._stage.now() if time is None else time, name))
