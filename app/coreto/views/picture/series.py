"""Computes curves from a journal: clock offsets, Lamport values, latency, commits and log indexes over time."""

from __future__ import annotations

import math
from array import array
from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Mapping, Sequence
from sys import intern
from typing import Literal, NamedTuple

import msgspec

from coreto.journal import events as ev
from coreto.journal.event import Event, incarnation_of
from coreto.journal.events_on_disk import state_events, time_span
from coreto.journal.tapped_events import is_tapped
from coreto.journal.traffic_events import Applied, Received, Sent, Traffic
from coreto.texts import N_, _
from coreto.views.picture.faults import Fault, faults_of
from coreto.views.picture.panels import PANELS, PANELS_TAPPED, PANELS_USUAL
from coreto.views.tapped import changes_of_coordinator

SLICES = 120
"""Number of time slices into which latency and commits are grouped."""
SLICE_MIN = 0.05
"""Minimum length of a slice, in seconds."""
POINTS_MAX = 400
"""Maximum points of a curve."""
EXACT_EVENTS_MAX, MOMENTS_MAX = 50_000, 4_000
"""A journal with more events is read at this many moments, and at every state event: several for each pixel."""
FAR_SECONDS = 0.2
"""If a clock offset exceeds this many seconds, the axis is logarithmic."""

Point = tuple[float, float]
"""Seconds since the start, and a value."""
Scale = Literal["linear", "logarithmic", "symmetric"]


class Curve(msgspec.Struct, frozen=True):
    """A curve of one or more pieces."""

    label: str
    pieces: tuple[tuple[Point, ...], ...]
    steps: bool = False
    """Whether a value stays constant until the next one."""


class Mark(msgspec.Struct, frozen=True):
    """An event marked on a plot, for example the election of a coordinator. `value` is its position on the y axis,
    if it has one."""

    time: float
    words: str
    good: bool = True
    value: float | None = None


class Panel(msgspec.Struct, frozen=True):
    """One plot."""

    key: str
    title: str
    unit: str
    curves: tuple[Curve, ...]
    marks: tuple[Mark, ...] = ()
    scale: Scale = "linear"


class Series(msgspec.Struct, frozen=True):
    """All plots of a journal, with a common time axis."""

    begun: float
    """Start time in Unix seconds."""
    seconds: float
    panels: tuple[Panel, ...]
    faults: tuple[Fault, ...]
    coordinators: tuple[Mark, ...]


_TITLES = {
    "clocks": N_("Application clocks: difference from the machine's clock"),
    "lamport": N_("Lamport clocks"),
    "latency": N_("Latency of requests, measured at the broker"),
    "commits": N_("Entries committed and applied"),
    "log": N_("Position in the log"),
    "replies": N_("Time from a request to its reply"),
    "messages": N_("Messages sent"),
}


def series_of(events: Sequence[Event], only: Sequence[str] = PANELS_USUAL, readings: Readings | None = None) -> Series:
    """Return the plots of a journal, without those that would be empty. `readings`: those of these events, if known."""
    begun, ended = time_span(events)
    if is_tapped(events):
        only = PANELS_TAPPED if tuple(only) == PANELS_USUAL else only
        makers = {"lamport": _lamport, "latency": _reply_times, "messages": _messages}
        made = {key: make(events, begun, ended - begun) for key, make in makers.items() if key in only}
    else:
        made = _cluster_panels(readings or Readings(events), begun, ended - begun)
    panels = [made[key] for key in PANELS if key in only and key in made]
    events = state_events(events)
    faults = tuple(
        msgspec.structs.replace(
            fault, begin=fault.begin - begun, end=ended - begun if fault.end is None else fault.end - begun
        )
        for fault in faults_of(events)
    )
    shown = tuple(panel for panel in panels if panel.curves)
    return Series(begun, ended - begun, shown, faults, tuple(_coordinators(events, begun)))


def _title(key: str) -> str:
    return _(_TITLES[key])


def _coordinators(events: Sequence[Event], begun: float) -> Iterator[Mark]:
    yield from (Mark(named.time - begun, f"≈ {named.coordinator}") for named in changes_of_coordinator(events))
    for event in events:
        if isinstance(event, ev.RoleChanged) and event.state == "coordinator":
            words = _("{name}, epoch {epoch}", name=event.name, epoch=event.epoch)
            yield Mark(event.time - begun, words)


class _Step(NamedTuple):
    """Entries that a server applied; or its end, if `first` is 0."""

    time: float
    name: str
    first: int = 0
    last: int = 0


class Readings:
    """What the plots of a cluster need from its events, in no language. The events are read only once, because those
    of a large journal are decoded each time; and of these, each curve keeps only `MOMENTS_MAX` moments."""

    def __init__(self, events: Sequence[Event]) -> None:
        begun, ended = time_span(events)
        self.clocks, self.answers = _Clocks(begun), _Answers(begun, _slice(ended - begun))
        self.steps: list[_Step] = []
        self.stamps: list[Event] = []
        """The events for the plot of Lamport clocks."""
        self._grain = (ended - begun) / MOMENTS_MAX if len(events) > EXACT_EVENTS_MAX else 0.0
        self._open: dict[str, tuple[int, float]] = {}
        """The place of each server's latest step, and the time until which further entries join it."""
        due: dict[str, float] = defaultdict(lambda: -math.inf)
        for event in events:
            if type(event) is Sent or type(event) is Received:
                if event.items and event.kind in ("requests", "replies"):
                    self.answers.take(event)
            elif type(event) is Applied:
                self._applied(event)
            elif not isinstance(event, Traffic):
                due[event.lane] = -math.inf
                if isinstance(event, ev.RoleEnded):
                    self.steps.append(_Step(event.time, event.name))
                    self._open.pop(event.name, None)
            if event.time >= due[event.lane]:
                self.clocks.take(event)
                self._stamp(event)
                if self._grain:
                    due[event.lane] = event.time + self._grain

    def _stamp(self, event: Event) -> None:
        if isinstance(event, ev.RoleEnded):
            self.stamps.append(event)
        elif event.role == "server":  # without its items, which may be many
            self.stamps.append(Event(role="server", lane=intern(event.lane), time=event.time, clock=event.clock))

    def _applied(self, event: Applied) -> None:
        step = _Step(event.time, intern(event.name), event.first, event.first + len(event.entries) - 1)
        place, until = self._open.get(event.name, (0, -math.inf))
        if event.time < until and self.steps[place].last + 1 == step.first:
            self.steps[place] = _Step(step.time, step.name, self.steps[place].first, step.last)
        else:
            if self._grain:
                self._open[event.name] = len(self.steps), event.time + self._grain
            self.steps.append(step)


def _cluster_panels(readings: Readings, begun: float, seconds: float) -> dict[str, Panel]:
    return {
        "clocks": _clocks(readings.clocks),
        "lamport": _lamport(readings.stamps, begun, seconds),
        "latency": _percentiles(readings.answers.slices, _title("latency"), seconds),
        "commits": _commits(readings.steps, begun, seconds),
        "log": _log(readings.steps, begun),
    }


def _clocks(watched: _Clocks) -> Panel:
    values = [value for parts in watched.pieces.values() for part in parts for _time, value in part]
    far = any(abs(value) > FAR_SECONDS * 1000 for value in values)
    scale: Scale = "symmetric" if far else "linear"
    marks = tuple(mark for round_ in watched.rounds for mark in _round(*round_))
    return Panel("clocks", _title("clocks"), "ms", _curves(watched.pieces), marks, scale)


class _Clocks:
    """The offset of each server's application clock, in milliseconds."""

    def __init__(self, begun: float) -> None:
        self._begun = begun
        self.pieces: dict[str, list[list[Point]]] = defaultdict(lambda: [[]])
        self.rounds: list[tuple[ev.ClockRound, float, float]] = []
        """The arguments of `_round`."""
        self._ahead: dict[str, float] = {}
        self._corrected: dict[str, float] = {}
        """Each server's offset before its latest correction."""

    def take(self, event: Event) -> None:
        match event:
            case Traffic():
                if event.app is not None:
                    self._read(event, (event.app - event.time) * 1000)
            case ev.FaultChanged(fault="skew", target=name) if name in self._ahead:
                self._jump(name, event.time, self._ahead[name], self._ahead[name] + event.amount * 1000)
                self._ahead[name] += event.amount * 1000
            case ev.ClockCorrected(how="step", app=float(app), lane=lane):
                after = (app - event.time) * 1000
                before = self._corrected[lane] = after - event.seconds * 1000
                if abs(self._ahead.get(lane, before) - before) < abs(self._ahead.get(lane, before) - after):
                    # Otherwise, a message with the corrected time was recorded before this event.
                    self._jump(lane, event.time, before, after)
                self._ahead[lane] = after
            case ev.RoleEnded(name=name) if name in self.pieces:
                self.pieces[name].append([])
            case _ if event.app is not None:
                self._read(event, (event.app - event.time) * 1000)
            case _:
                pass

    def _jump(self, name: str, time: float, before: float, after: float) -> None:
        self.pieces[name][-1] += [(time - self._begun, before), (time - self._begun, after)]

    def _read(self, event: Event, ahead: float) -> None:
        self.pieces[event.lane][-1].append((event.time - self._begun, ahead))
        if isinstance(event, ev.ClockRound):
            self.rounds.append((event, self._begun, self._corrected.pop(event.lane, ahead)))
        self._ahead[event.lane] = ahead


def _round(event: ev.ClockRound, begun: float, ahead: float) -> Iterator[Mark]:
    words = _("Berkeley round {number}", number=event.round)
    told = words if event.agreed else _("{round}: no majority of the clocks agreed", round=words)
    yield Mark(event.time - begun, told, event.agreed)
    for clock in event.clocks:
        if clock.left_out and clock.offset is not None:
            sentence = _("{round}: the clock of {name} is left out", round=words, name=clock.name)
            yield Mark(event.time - begun, sentence, good=False, value=ahead + clock.offset * 1000)


def _lamport(events: Sequence[Event], begun: float, _seconds: float) -> Panel:
    runs: dict[str, str] = {}
    pieces: dict[str, list[list[Point]]] = defaultdict(lambda: [[]])
    for event in events:
        if event.clock and isinstance(event, Sent) and event.pattern:
            if runs.setdefault(event.lane, incarnation_of(event)) != incarnation_of(event):
                runs[event.lane] = incarnation_of(event)
                pieces[event.lane].append([])
            pieces[event.lane][-1].append((event.time - begun, float(event.clock)))
        elif event.role == "server" and event.clock:
            pieces[event.lane][-1].append((event.time - begun, float(event.clock)))
        elif isinstance(event, ev.RoleEnded) and event.name in pieces:
            pieces[event.name].append([])
    return Panel("lamport", _title("lamport"), "", _curves(pieces))


def _reply_times(events: Sequence[Event], begun: float, seconds: float) -> Panel:
    """Measure each request of a tapped system where its author sent it."""
    sent = [event for event in events if isinstance(event, Sent)]
    asked = {event.message: event.time for event in sent if event.pattern == "request" and not event.forwarded}
    answers = _Answers(begun, _slice(seconds))
    for event in sent:
        if event.request in asked:
            answers.add(asked[event.request], event.time)
    return _percentiles(answers.slices, _title("replies"), seconds)


def _messages(events: Sequence[Event], begun: float, seconds: float) -> Panel:
    wide = max(_slice(seconds), min(seconds / 10, 1.0))
    counts: dict[str, Counter[int]] = defaultdict(Counter)
    for event in events:
        if isinstance(event, Sent) and not event.forwarded and event.pattern != "subscription":
            counts[event.lane][int((event.time - begun) / wide)] += 1
    numbers = range(max(int(seconds / wide), 1))
    pieces = {lane: [[(number * wide, its[number] / wide) for number in numbers]] for lane, its in counts.items()}
    return Panel("messages", _title("messages"), "/s", _curves(pieces, steps=True))


def _percentiles(slices: Mapping[int, Sequence[float]], title: str, seconds: float) -> Panel:
    wide = _slice(seconds)
    half, most = [], []
    for number in sorted(slices):
        values = sorted(slices[number])
        half.append(((number + 0.5) * wide, values[len(values) // 2]))
        most.append(((number + 0.5) * wide, values[min(len(values) * 99 // 100, len(values) - 1)]))
    curves = [Curve(label, _split_at_gaps(points, wide)) for label, points in (("p50", half), ("p99", most)) if points]
    return Panel("latency", title, "ms", tuple(curves), scale="logarithmic")


class _Answers:
    """The milliseconds from each request to its reply, by the slice in which it was asked. Replies on one connection
    are in the order of the requests."""

    def __init__(self, begun: float, wide: float) -> None:
        self._begun, self._wide = begun, wide
        self.slices: dict[int, array[float]] = defaultdict(lambda: array("d"))
        self._waiting: dict[tuple[str, str], deque[float]] = defaultdict(deque)

    def take(self, event: Sent | Received) -> None:
        if event.kind == "requests" and isinstance(event, Received):
            for item in event.items:
                self._waiting[item.who, item.service].append(event.time)
        elif event.kind == "replies" and isinstance(event, Sent):
            for item in event.items:
                if waiting := self._waiting.get((item.who, item.service)):
                    self.add(waiting.popleft(), event.time)

    def add(self, asked: float, answered: float) -> None:
        self.slices[int((asked - self._begun) / self._wide)].append((answered - asked) * 1000)


def _commits(steps: Sequence[_Step], begun: float, seconds: float) -> Panel:
    wide, reached = _slice(seconds), 0
    slices: dict[int, int] = defaultdict(int)
    for step in sorted(steps, key=lambda step: step.time):
        if step.last > reached:
            # Entries applied before the start of the journal do not count.
            slices[int((step.time - begun) / wide)] += step.last - max(reached, step.first - 1)
            reached = step.last
    if not slices:
        return Panel("commits", _title("commits"), "/s", ())
    points = tuple((number * wide, slices.get(number, 0) / wide) for number in range(max(int(seconds / wide), 1)))
    return Panel("commits", _title("commits"), "/s", (Curve("", (points,), steps=True),))


def _log(steps: Sequence[_Step], begun: float) -> Panel:
    pieces: dict[str, list[list[Point]]] = defaultdict(lambda: [[]])
    for step in steps:
        if step.first:
            pieces[step.name][-1].append((step.time - begun, float(step.last)))
        elif step.name in pieces:
            pieces[step.name].append([])
    return Panel("log", _title("log"), "", _curves(pieces, steps=True))


def _slice(seconds: float) -> float:
    return max(seconds / SLICES, SLICE_MIN)


def _split_at_gaps(points: Sequence[Point], wide: float) -> tuple[tuple[Point, ...], ...]:
    pieces: list[list[Point]] = []
    for point in points:
        if pieces and point[0] - pieces[-1][-1][0] < wide * 1.5:
            pieces[-1].append(point)
        else:
            pieces.append([point])
    return tuple(map(tuple, pieces))


def _curves(pieces: dict[str, list[list[Point]]], *, steps: bool = False) -> tuple[Curve, ...]:
    return tuple(
        Curve(name, tuple(_thinned(piece) for piece in parts if piece), steps) for name, parts in sorted(pieces.items())
    )


def _thinned(points: Sequence[Point]) -> tuple[Point, ...]:
    """If a curve has too many points, keep only the first, lowest, highest and last point of each section."""
    if len(points) <= POINTS_MAX:
        return tuple(points)
    size = -(-len(points) * 4 // POINTS_MAX)
    kept: list[Point] = []
    for begin in range(0, len(points), size):
        part = points[begin : begin + size]
        seen = {0, len(part) - 1, part.index(min(part, key=_value)), part.index(max(part, key=_value))}
        kept += [part[place] for place in sorted(seen)]
    return tuple(kept)


def _value(point: Point) -> float:
    return point[1]


STEPS = (1.0, 2.0, 5.0, 10.0)
LINES = 5
"""Approximate number of grid lines on an axis."""


class Axis(msgspec.Struct, frozen=True):
    """An axis from `low` to `high`. A symmetric one is linear between -1 and 1, and logarithmic outside."""

    low: float
    high: float
    scale: Scale = "linear"

    def share(self, value: float) -> float:
        """Return the position of a value on the axis, from 0 to 1."""
        low, high = self._bent(self.low), self._bent(self.high)
        return (self._bent(value) - low) / (high - low) if high > low else 0.5

    def ticks(self) -> list[float]:
        """Return the values at which a grid line is drawn."""
        if self.scale == "linear":
            step = nice_step((self.high - self.low) / LINES)
            first, last = math.ceil(self.low / step - 1e-9), math.floor(self.high / step + 1e-9)
            return [number * step for number in range(first, last + 1)]
        powers = [10.0**power for power in range(-6, 13)]
        values = powers if self.scale == "logarithmic" else [*(-power for power in powers if power >= 1), 0.0, *powers]
        shown = [value for value in values if self.low <= value <= self.high]
        return sorted(value for value in shown if self.scale == "logarithmic" or value == 0 or abs(value) >= 1)

    def _bent(self, value: float) -> float:
        if self.scale == "linear":
            return value
        if self.scale == "logarithmic":
            return math.log10(max(value, 1e-6))
        return math.copysign(math.log10(1 + abs(value)), value)


def axis_for(values: list[float], scale: Scale) -> Axis:
    low, high = min(values, default=0.0), max(values, default=1.0)
    if scale == "logarithmic":
        return Axis(10 ** math.floor(math.log10(max(low, 1e-3))), 10 ** math.ceil(math.log10(max(high, 1e-2))), scale)
    if scale == "symmetric":
        return Axis(-_power(-low), _power(high), scale)
    low, high = min(low, 0.0), max(high, 0.0)
    step = nice_step(max(high - low, 1e-9) / LINES)
    return Axis(math.floor(low / step) * step, max(math.ceil(high / step), math.floor(low / step) + 1) * step, scale)


def nice_step(least: float) -> float:
    """Return the smallest number that is at least `least` and is 1, 2 or 5 times a power of ten."""
    power = 10.0 ** math.floor(math.log10(max(least, 1e-9)))
    return next((step * power for step in STEPS if step * power >= least * 0.999), 10 * power)


def write_number(value: float) -> str:
    if abs(value) >= 1000:
        return f"{value / 1000:g}k"
    return f"{round(value, 9):g}"


def _power(value: float) -> float:
    """Round the value up to a power of ten; return at least 10."""
    return 10.0 ** max(math.ceil(math.log10(max(value, 1.0))), 1)
