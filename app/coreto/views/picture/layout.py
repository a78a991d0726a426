"""Arranges the selected events as a diagram: lanes, rows, arrows, and bands for faults."""

from __future__ import annotations

import bisect
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from itertools import pairwise

import msgspec

from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.journal.tapped_events import is_tapped
from coreto.journal.traffic_events import Message, Received, Sent
from coreto.texts import N_, _
from coreto.views.event_descriptions import cargo_of, label_of, say
from coreto.views.picture.causal_order import History, without_decreasing_clocks
from coreto.views.picture.event_selection import Chosen, sort_of
from coreto.views.picture.faults import faults_of, grouped, words_of
from coreto.views.picture.model import Arrow, Band, Dot, Fate, Notice, Picture, RoleSpan, Row, Standing
from coreto.views.tapped import hosts_of, legend


class Placed(msgspec.Struct, frozen=True):
    """An event, its position in the history, and the lane and row where it is drawn."""

    event: Event
    place: int
    lane: int
    row: int


ARRIVAL_SECONDS = 0.05
"""A message sent less than this many seconds before the end of the journal may have arrived later."""
FATES: dict[Fate, str] = {
    "arrived": N_("{message}: {source} → {target}, Lamport {stamp} → {clock}"),
    "again": N_("{message}: {source} → {target}, Lamport {stamp} → {clock}, duplicated"),
    "lost": N_("{message}: {source} → {target}, Lamport {stamp}; its arrival is not in the journal"),
    "unseen": N_("{message}: {source} → {target}, Lamport {stamp}"),
}
PAYLOAD_CHARACTERS = 300
"""How much of a payload the sentence of an arrow has."""
UNSTAMPED = N_("{message}: {source} → {target}")
"""The label for an event that stands for several messages."""


def arrows_of(
    history: History, placed: Sequence[Placed], lanes: Sequence[str], seen_until: Mapping[str, float]
) -> Iterable[Arrow]:
    """Return the arrows between the placed events. An arrow connects the lanes of sender and receiver, even if only one
    of them recorded the message."""
    at = {item.place: item for item in placed}
    number = {name: lane for lane, name in enumerate(lanes)}
    arrived: set[tuple[int, int]] = set()
    departed = set(history.departure.values())
    for item in placed:
        event = item.event
        if isinstance(event, Received) and item.place in history.departure:
            sent = at[history.departure[item.place]]
            again = (sent.place, item.lane) in arrived
            arrived.add((sent.place, item.lane))
            yield _arrow(sent, (item.lane, item.row), "again" if again else "arrived", lanes, event.clock)
        elif isinstance(event, Received) and event.peer in number and event.peer != event.lane:
            yield _horizontal_arrow(item, event, (number[event.peer], item.row), (item.lane, item.row), lanes)
        elif isinstance(event, Sent) and item.place not in departed and event.peer in number:
            target = number[event.peer], item.row
            if is_lost(event, seen_until):
                yield _arrow(item, target, "lost", lanes, 0)
            else:
                yield _horizontal_arrow(item, event, (item.lane, item.row), target, lanes)


def is_lost(event: Sent, seen_until: Mapping[str, float]) -> bool:
    """Whether a message without a recorded arrival was lost. It counts as lost if its receiver stopped or recorded
    later messages."""
    is_told = bool(event.message) and event.kind != "announcement"
    return is_told and event.time + ARRIVAL_SECONDS < seen_until.get(event.peer, 0.0)


def _arrow(sent: Placed, target: tuple[int, int], fate: Fate, lanes: Sequence[str], clock: int) -> Arrow:
    message = sent.event
    assert isinstance(message, Sent)
    is_clock_known = bool(clock) or not message.pattern
    sentence = _(
        FATES[fate if is_clock_known else "unseen"] if message.stamp else UNSTAMPED,
        message=_message_text(message),
        source=message.lane,
        target=lanes[target[0]],
        stamp=message.stamp,
        clock=clock,
    )
    return Arrow((sent.lane, sent.row), target, cargo_of(message), sort_of(message), fate, sentence)


def _horizontal_arrow(
    item: Placed, message: Message, source: tuple[int, int], target: tuple[int, int], lanes: Sequence[str]
) -> Arrow:
    fate: Fate = "unseen"
    stamp = message.stamp or item.event.clock
    sentence = _(
        FATES[fate] if stamp else UNSTAMPED,
        message=_message_text(message),
        source=lanes[source[0]],
        target=lanes[target[0]],
        stamp=stamp,
    )
    return Arrow(source, target, cargo_of(message), sort_of(message), fate, sentence)


def _message_text(message: Message) -> str:
    size = f"{message.size} bytes" if message.size else ""
    known = ", ".join(filter(None, (message.message, size)))
    if isinstance(message, Sent) and message.payload:
        known += f", {message.payload[:PAYLOAD_CHARACTERS]}{'…' * (len(message.payload) > PAYLOAD_CHARACTERS)}"
    return f"{cargo_of(message)} ({known})" if known else cargo_of(message)


TOGETHER_SECONDS = 0.0005
"""Events of different lanes within this many seconds may share a row."""
PAUSE_SECONDS, PAUSE_SHARE = 0.005, 0.06
"""A break is drawn after a pause of at least this many seconds and this share of the whole time."""
FOOTER_KINDS_MAX = 8
"""Maximum kinds of omitted messages that the footer names."""

OUTSIDE = "cluster"
"""The role of events about the whole cluster, such as faults."""
ORDER = {"reference": 0, "server": 1, "broker": 2, "clients": 3, "client": 3, "proxy": 4, "view": 5}
"""The order of the lanes, from left to right."""


def lay_out(chosen: Chosen, title: str) -> Picture:
    events = chosen.history.events
    if not is_tapped(events):  # there, a value that fell is the point
        events = tuple(without_decreasing_clocks(events))
    chosen = msgspec.structs.replace(chosen, history=History(events, chosen.history.departure))
    lanes = _lanes(chosen)
    rows = _Rows(chosen, {name: number for number, name in enumerate(lanes)})
    placed = rows.placed()
    until = events[-1].time if events else 0.0
    everything = [*chosen.earlier, *events]
    return Picture(
        title=title,
        subtitle=_subtitle(chosen, until),
        lanes=tuple(lanes),
        rows=tuple(rows.rows),
        dots=tuple(_dots(placed)),
        arrows=tuple(arrows_of(chosen.history, placed, lanes, chosen.seen_until)),
        bands=tuple(_bands(everything, rows, lanes)),
        role_spans=(*role_spans(everything, rows.row_at, lanes, rows.started), *_named_spans(everything, rows, lanes)),
        notices=tuple(rows.notices),
        footer=tuple(_footer(chosen, lanes)),
    )


def _lanes(chosen: Chosen) -> list[str]:
    history, events = chosen.history, chosen.history.events
    roles = {event.lane: event.role for event in events if event.role != OUTSIDE}
    paired = {*history.departure, *history.departure.values()}
    for place, event in enumerate(events):
        if isinstance(event, Message) and place not in paired and event.kind != "announcement" and event.peer:
            roles.setdefault(event.peer, event.peer if event.peer in ORDER else "server")
        elif isinstance(event, ev.RoleEnded | ev.RoleStarted):
            roles.setdefault(event.name, event.name if event.name in ORDER else "server")
    roles |= {name: host.role for name, host in hosts_of(chosen.known).items() if name in roles}
    return sorted(roles, key=lambda name: (ORDER.get(roles[name], len(ORDER)), _natural(name)))


def _natural(name: str) -> list[tuple[int, str]]:
    """Return a sort key that puts s10 after s9."""
    return [(int(part), "") if part.isdecimal() else (0, part) for part in re.split(r"(\d+)", name)]


class _Rows:
    """Assigns each event a row below the events that happened before it."""

    def __init__(self, chosen: Chosen, lanes: dict[str, int]) -> None:
        self._chosen = chosen
        self._lanes = lanes
        self._departed = set(chosen.history.departure.values())
        events = chosen.history.events
        self._start = events[0].time if events else 0.0
        self._pause = max(PAUSE_SECONDS, PAUSE_SHARE * (events[-1].time - self._start)) if events else 0.0
        self.rows: list[Row] = []
        self.notices: list[Notice] = []
        self._times: list[float] = []
        self._busy: set[int] = set()
        self._alone = True
        self._row_of: dict[int, int] = {}

    @property
    def started(self) -> float:
        """Time of the first row, in Unix seconds."""
        return self._start

    def placed(self) -> list[Placed]:
        placed = []
        outside: list[ev.FaultChanged] = []
        departure = self._chosen.history.departure
        for place, event in enumerate(self._chosen.history.events):
            if isinstance(event, ev.FaultChanged):
                outside = self._outside(outside, event)
            elif event.role == OUTSIDE:
                self._notice(event.time, say(event))
            elif not _is_own(self._chosen, place):
                lane = self._lanes[event.lane]
                sent = self._row_of.get(departure.get(place, -1), -1)
                row = self._row(event.time, lane, sent, alone=self._is_horizontal(place))
                self._row_of[place] = row
                placed.append(Placed(event, place, lane, row))
        return placed

    def row_at(self, time: float) -> int:
        """Return the last row that began at or before `time`."""
        return max(bisect.bisect_right(self._times, time) - 1, 0)

    def _outside(self, group: list[ev.FaultChanged], event: ev.FaultChanged) -> list[ev.FaultChanged]:
        """Assign a row to the faults that one command injected."""
        together = grouped([*group, event])
        if len(together) == 1 and group:
            self.notices[-1] = Notice(self.notices[-1].row, words_of(together[0]))
            return together[0]
        self._notice(event.time, words_of(together[-1]))
        return together[-1]

    def _notice(self, time: float, words: str) -> None:
        self.notices.append(Notice(self._new(time, alone=True), words))

    def _row(self, time: float, lane: int, sent: int, *, alone: bool) -> int:
        last = len(self.rows) - 1
        late = not self._times or time - self._times[-1] > TOGETHER_SECONDS
        if late or alone or self._alone or lane in self._busy or sent == last:
            last = self._new(time, alone=alone)
        self._busy.add(lane)
        return last

    def _new(self, time: float, *, alone: bool) -> int:
        time = max(time, self._times[-1]) if self._times else time
        passed = time - self._times[-1] if self._times else 0.0
        self.rows.append(Row(time - self._start, passed if passed > self._pause else 0.0))
        self._times.append(time)
        self._busy, self._alone = set(), alone
        return len(self.rows) - 1

    def _is_horizontal(self, place: int) -> bool:
        """True if the journal recorded only the sending or only the receipt of a message that was not lost."""
        event = self._chosen.history.events[place]
        if isinstance(event, Received):
            return place not in self._chosen.history.departure
        return isinstance(event, Sent) and place not in self._departed and not is_lost(event, self._chosen.seen_until)


def _is_own(chosen: Chosen, place: int) -> bool:
    """Whether this message is a publication that returned to its own sender."""
    sent = chosen.history.departure.get(place)
    event = chosen.history.events[place]
    return sent is not None and chosen.history.events[sent].lane == event.lane


def _dots(placed: Iterable[Placed]) -> Iterable[Dot]:
    for item in placed:
        label = () if isinstance(item.event, Message) else label_of(item.event)
        yield Dot(item.lane, item.row, item.event.clock, sort_of(item.event), label, say(item.event))


def _bands(events: Sequence[Event], rows: _Rows, lanes: Sequence[str]) -> Iterable[Band]:
    for fault in faults_of(events) if rows.rows else ():
        if (fault.end is not None and fault.end < rows.started) or (fault.lane and fault.lane not in lanes):
            continue
        last = len(rows.rows) - 1 if fault.end is None else rows.row_at(fault.end)
        lane = lanes.index(fault.lane) if fault.lane else -1
        yield Band(lane, rows.row_at(fault.begin), last, fault.kind, fault.words)


def _subtitle(chosen: Chosen, until: float) -> str:
    events = chosen.history.events
    if not events:
        return _("no events in this period")
    begun = datetime.fromtimestamp(events[0].time, UTC).strftime("%Y-%m-%d %H:%M:%S")
    span = _("{seconds} s, starting at {moment} UTC", seconds=f"{until - events[0].time:.3f}", moment=begun)
    return f"{chosen.window.words}: {span}" if chosen.window.words else span


_COURSE = N_("The numbers are Lamport clocks: sending adds 1, receiving takes the greater of the two values.")
_BOOK = N_(
    "The numbers are Lamport clocks as in textbooks: every event adds 1, and receiving a message gives a greater value "
    "than sending it."
)


def _footer(chosen: Chosen, lanes: Sequence[str]) -> Iterable[str]:
    is_as_sent = is_tapped(chosen.history.events) and not chosen.by_the_book
    yield from legend([event for event in chosen.known if is_as_sent or isinstance(event, ev.HostSeen)], lanes)
    if not is_as_sent and any(event.clock for event in chosen.history.events):
        yield _(_BOOK if chosen.by_the_book else _COURSE)
    if not chosen.left_out:
        return
    kinds = list(chosen.left_out.items())
    told = ", ".join(f"{count} {kind}" for kind, count in kinds[:FOOTER_KINDS_MAX])
    others = sum(count for _kind, count in kinds[FOOTER_KINDS_MAX:])
    more = _(" and {count} more", count=others) if others else ""
    yield _("Left out of this picture: {what}.", what=told + more)


SENTENCES: dict[Standing, str] = {
    "candidate": N_("{name} is a candidate for epoch {epoch}"),
    "establishing": N_("{name} will be the coordinator in epoch {epoch} as soon as a majority has stored its noop"),
    "coordinator": N_("{name} is the coordinator in epoch {epoch}"),
}


def role_spans(
    events: Sequence[Event], row_at: Callable[[float], int], lanes: Sequence[str], started: float
) -> Iterable[RoleSpan]:
    """Return the periods in which servers were candidates or coordinators.

    `started`: the time of the first row. `events` must include the events before `started`.
    """
    standing: dict[str, tuple[Standing, float, int]] = {}
    last = row_at(float("inf"))
    for event in events:
        name = getattr(event, "name", "")
        if not _changes(event) or name not in lanes:
            continue
        if name in standing:
            yield from _role_span(name, standing.pop(name), event.time, row_at(event.time), row_at, lanes, started)
        if isinstance(event, ev.RoleChanged) and event.state in SENTENCES:
            standing[name] = (event.state, event.time, event.epoch)
    for name, state in standing.items():
        yield from _role_span(name, state, float("inf"), last, row_at, lanes, started)


def _named_spans(events: Sequence[Event], rows: _Rows, lanes: Sequence[str]) -> Iterable[RoleSpan]:
    """Return the periods in which a host of a tapped system was the one that the latest announcement named."""
    periods: list[tuple[str, float]] = [("", 0.0)]
    for event in events:
        if isinstance(event, ev.CoordinatorNamed) and event.coordinator != periods[-1][0]:
            periods.append((event.coordinator, event.time))
        elif isinstance(event, ev.RoleEnded) and event.name == periods[-1][0]:
            periods.append(("", event.time))
    for (name, begun), (_next, until) in pairwise([*periods, ("", float("inf"))]):
        if name in lanes and until >= rows.started:
            sentence = _("{name} seems to be the coordinator: the latest announcement names it", name=name)
            yield RoleSpan(lanes.index(name), rows.row_at(begun), rows.row_at(until), "coordinator", sentence)


def _changes(event: Event) -> bool:
    return isinstance(event, ev.RoleChanged | ev.RoleEnded | ev.Halted)


def _role_span(
    name: str,
    state: tuple[Standing, float, int],
    until: float,
    last: int,
    row_at: Callable[[float], int],
    lanes: Sequence[str],
    started: float,
) -> Iterable[RoleSpan]:
    standing, begun, epoch = state
    if until < started:
        return
    sentence = _(SENTENCES[standing], name=name, epoch=epoch)
    yield RoleSpan(lanes.index(name), row_at(begun), last, standing, sentence)
