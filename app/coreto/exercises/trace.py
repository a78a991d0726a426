"""The record of one simulated run of an exercise: its steps, what the nodes did in each, and the failure that ended it.

A *step* is one call of a handler in the learner's code, or one fault. The *actions* of a step are the handler's calls
of `send`, `set_timer`, `cancel_timer`, `store` and `report`. Two details are slow to record, so only the run that is
shown to her needs them: an *inspected* run has the node's state after each step, and a *traced* run the lines passed.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Any, NamedTuple

from coreto.exercises.planning.schedule import Fault
from coreto.exercises.source_map import (
    format_lines,
)


@dataclass(slots=True)
class Send:
    """A call of `Node.send`. In every action, `line` is the line of the call (see `source_map`)."""

    line: int
    receiver: int
    packed: bytes
    """The message as MessagePack."""
    is_lost: bool = False
    is_duplicated: bool = False
    is_cut_off: bool = False
    """Whether a partition that began later has lost the message, or its duplicate, on its way."""
    is_lost_in_crash: bool = False
    """The same, for a crash of the sender."""

    @property
    def never_arrives(self) -> bool:
        return self.is_lost or ((self.is_cut_off or self.is_lost_in_crash) and not self.is_duplicated)


@dataclass(slots=True)
class SetTimer:
    """A call of `Node.set_timer`. A timer's `name` is written as in her code, so a string has its quotes."""

    line: int
    name: str
    seconds: float


@dataclass(slots=True)
class CancelTimer:
    """A call of `Node.cancel_timer`."""

    line: int
    name: str
    was_running: bool


@dataclass(slots=True)
class Store:
    """A call of `Node.store`."""

    line: int
    names: list[str]
    packed_values: dict[str, bytes] = field(default_factory=dict, repr=False)


@dataclass(slots=True)
class Report:
    """A call of `Node.report`."""

    line: int
    result: dict[str, Any]


Action = Send | SetTimer | CancelTimer | Store | Report


class Poll(dict[str, Any]):
    """A request with which a judge only reads a node's state, at every tick."""


class StepKind(Enum):
    """What causes a step. The values appear in the output of `coreto simulate --json`."""

    START = "start"
    RESTART = "restart"
    MESSAGE = "message"
    TIMER = "timer"
    REQUEST = "request"
    CRASH = "crash"
    NETWORK = "network"


FAULT_KINDS = (StepKind.CRASH, StepKind.RESTART, StepKind.NETWORK)
FLOOD = "flood"
"""The `Failure.rule` of a run whose traffic grows without end."""
TOO_MANY_REPORTS = "too-many-reports"


class NodeState(NamedTuple):
    """What a node holds at one moment, with each value as text."""

    is_up: bool
    variables: dict[str, str]
    disk: dict[str, str]
    timers: list[str]


@dataclass(slots=True, eq=False)
class Step:
    """One call of a handler, or one fault."""

    time: float
    kind: StepKind
    node: int
    """0 for a fault of the network."""
    subject: Any = None
    """What the step is about, by `kind`:

        MESSAGE   the `Send` that arrived
        TIMER     the timer's name
        REQUEST   the client's request, a dict
        NETWORK   the `LinkFault` or `Partition`
        CRASH     the `Store` before which the crash cut a handler off, or None
    """
    cause: Step | None = None
    """The step that sent the message, or set the timer."""
    actions: list[Action] = field(default_factory=list)
    state: NodeState | None = None
    """The node after the step. Only an inspected run records it, because that is slow."""
    lines: tuple[int, ...] = ()
    """The lines of her file that the handler passed, each once and in order. Only a traced run records them."""
    callers: dict[int, set[int]] | None = None
    """For each of `lines` that is in a function which her own code has called: the lines of those calls."""

    @property
    def line_ranges(self) -> str:
        """`lines` as text, with consecutive lines as a range: 12-14, 31."""
        return format_lines(self.lines)

    @property
    def is_client_request(self) -> bool:
        return self.kind is StepKind.REQUEST and not isinstance(self.subject, Poll)

    @property
    def text(self) -> str | None:
        """In our exercises: the text that a client has posted in this step, if any."""
        return self.subject.get("text") if self.kind is StepKind.REQUEST else None


class Failure(NamedTuple):
    """Why a run failed."""

    rule: str
    """A name for the kind of failure. A shrunk run must break the same rule."""
    sentence: str
    evidence: tuple[Step, ...] = ()
    """The steps that the sentence is about."""
    line: int | None = None
    """The line in the learner's file, if one is to blame."""
    is_late: bool = False
    """Whether a goal was not met in time (liveness). Otherwise something wrong has happened (safety)."""
    texts: tuple[str, ...] = ()
    """The chat messages that the sentence is about: one that was lost or doubled, and perhaps one that took its
    place."""
    reports: tuple[Report | Send | None, ...] = ()
    """For each step of the evidence: the report or message that is meant, or None for the step itself. If this is
    empty, each step's last report is meant."""
    needs_all_requests: bool = False
    """Set for a failure about traffic: with fewer requests, even a correct solution may exceed a per-request budget."""

    @property
    def is_from_judge(self) -> bool:
        """False for a flood, and for a failure in one line of her code, such as an exception."""
        return self.line is None and self.rule != FLOOD


class Run(NamedTuple):
    """The steps of a run, and its failure if it has one."""

    steps: list[Step]
    failure: Failure | None
    end_time: float = 0.0
    shuffled_faults: tuple[Fault, ...] = ()
    """The faults that a short run injected."""
    skipped_steps: float = 0.0
    """An estimate of the steps that `idling` saved."""


class FailureError(Exception):
    """Ends a run, or the whole search, with a failure."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure.sentence)
        self.failure = failure


class Misuse(BaseException):
    """Raised inside the learner's code if it does what a node cannot do, such as sending to a node that does not exist.

    It is a `BaseException`, so that her `except Exception` does not catch it.
    """

    def __init__(self, rule: str, sentence: str) -> None:
        super().__init__(sentence)
        self.rule = rule
