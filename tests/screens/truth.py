"""What is true of a cluster at one moment, from a probe that shares no code with the screens."""

import time
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import cached_property

import msgpack
import zmq

ROLES = frozenset({"broker", "proxy", "reference"})
CLOSE_SECONDS, CONTACT_SECONDS = 0.3, 1.5
"""A voter that has answered the coordinator within the first time is surely in contact, and after the second not."""
CLEAR_FAULTS = frozenset({"cut", "pause", "skew", "drift", "duplicate", "fill_disk", "kill"})
"""The faults after which a cluster comes to rest."""


@dataclass(frozen=True)
class Truth:
    statuses: Mapping = field(default_factory=dict)
    """The reply of each server that answers on its own machine."""
    voters: frozenset = frozenset()
    reachable: frozenset = frozenset()
    """The servers and roles that answer the machine of the screens."""
    programs: Mapping = field(default_factory=dict)
    """What the supervisor has done to each program: running, paused, killed or down."""
    faults: frozenset = frozenset()
    """The injected faults, as (code, source, target, kind)."""
    removed: frozenset = frozenset()
    is_stored: bool | None = None
    """Whether a write through the broker has succeeded at once. None if that was not tried."""
    is_running: bool = True
    """Whether Coreto runs on the machine of the screens."""
    is_disturbed: bool = False
    """Whether the network, a disk or the machine has a fault that is not injected."""
    restarted: frozenset = frozenset()
    """The programs that were restarted since the previous probe, which may have missed their stop."""
    proposed_voters: tuple = ()
    """The sets of voters that the journal has recorded since the previous probe."""
    time: float = 0.0

    @cached_property
    def majority(self):
        return len(self.voters) // 2 + 1

    @cached_property
    def coordinator(self):
        """The server that leads a majority."""
        leaders = [name for name in self.statuses if len(self._heard_by(name, CONTACT_SECONDS)) >= self.majority]
        return max(leaders, key=lambda name: self.statuses[name]["epoch"], default="")

    @cached_property
    def epoch(self):
        return self.statuses[self.coordinator]["epoch"] if self.coordinator else None

    @cached_property
    def close(self):
        return self._heard_by(self.coordinator, CLOSE_SECONDS)

    @cached_property
    def in_contact(self):
        return self._heard_by(self.coordinator, CONTACT_SECONDS)

    @cached_property
    def learners(self):
        servers = self.statuses.keys() | {name for name in self.programs if name not in ROLES and "view" not in name}
        return servers - self.voters - self.removed

    @cached_property
    def blank_voters(self):
        return {name for name in self.voters & self.statuses.keys() if self.statuses[name]["role"] == "learner"}

    @cached_property
    def can_know(self):
        """Whether the machine of the screens has all that it needs to know the state."""
        has_clear_faults = all(code in CLEAR_FAULTS and not kind for code, _source, _target, kind in self.faults)
        is_explained = all(name in self.reachable or self.is_stopped(name) for name in self.voters)
        return has_clear_faults and is_explained and not self.is_disturbed

    @cached_property
    def outline(self):
        contact = self.coordinator, self.epoch, self.voters, self.close, self.reachable, self.blank_voters
        return *contact, self.faults, self.is_stored, self.has_conflict

    @cached_property
    def has_conflict(self):
        return any(status.get("conflict") for status in self.statuses.values())

    def is_stopped(self, name):
        return self.programs.get(name, "running") != "running"

    def has_fault(self, name, other=None):
        """Whether a fault affects a program, or the link between two."""
        ends = {name} if other is None else {name, other}
        return any(ends <= {source, target} for _code, source, target, _kind in self.faults)

    def is_cut(self, name, other):
        return not self.faults.isdisjoint({("cut", name, other, ""), ("cut", other, name, "")})

    def largest_group(self, names):
        """Return how many of these servers one of them reaches, itself included."""
        return max((sum(not self.is_cut(name, other) for other in names) for name in names), default=0)

    def _heard_by(self, name, seconds):
        status = self.statuses.get(name, {})
        if status.get("role") != "coordinator" or "copies" not in status:
            return frozenset()
        heard = {other for other, _behind, silent in status["copies"] if silent < seconds}
        lost = {other for other in heard if self.is_stopped(other) or self.is_cut(name, other)}
        return frozenset(({name} | heard & self.voters) - self.blank_voters - lost)


def passed_through(earlier, later):
    """Yield what must have been true between two probes, if only for a moment."""
    if later.coordinator and earlier.epoch != later.epoch:  # an election
        for role in ("candidate", "establishing"):
            winner = {later.coordinator: later.statuses[later.coordinator] | {"role": role}}
            yield replace(later, statuses={**later.statuses, **winner})
    if later.restarted or later.statuses.keys() - earlier.statuses.keys():  # a start connects the programs one by one
        yield replace(later, is_disturbed=True)
    for voters in later.proposed_voters:
        yield replace(later, voters=voters)
    for state in ("killed", "running") if later.restarted else ():  # it was stopped, and then did not answer yet
        statuses = {name: status for name, status in earlier.statuses.items() if name not in later.restarted}
        programs = {**earlier.programs, **dict.fromkeys(later.restarted, state)}
        yield replace(earlier, statuses=statuses, programs=programs, reachable=earlier.reachable - later.restarted)


def ask_all(context, requests, seconds):
    """Send requests at once, and return the replies that arrive in time. `requests`: (address, service) by name."""
    replies, poller, names = {}, zmq.Poller(), {}
    with ExitStack() as sockets:
        for name, (address, service) in requests.items():
            socket = sockets.enter_context(context.socket(zmq.DEALER))
            socket.linger = 0
            socket.connect(address)
            socket.send_multipart([b"", msgpack.packb({"service": service, "data": {}})])
            poller.register(socket, zmq.POLLIN)
            names[socket] = name
        deadline = time.monotonic() + seconds
        while len(replies) < len(requests) and (left := deadline - time.monotonic()) > 0:
            for socket, _events in poller.poll(left * 1000):
                replies[names[socket]] = msgpack.unpackb(socket.recv_multipart()[-1], strict_map_key=False)["data"]
    return replies


def voters_of(statuses, former=frozenset()):
    """Return the voters according to the server with the best log. One without a log knows only the first voters."""
    members = [status for status in statuses.values() if status.get("voters") and (status["last"] or not former)]
    best = max(members, key=lambda status: (status["epoch"], status["last"]), default=None)
    return frozenset(best["voters"]) if best else former


def injected_faults(report):
    """Return the faults of a supervisor's report in the form of `Truth.faults`."""
    links = {(fault.code(), fault.source, fault.target, fault.kind) for fault in report.links}
    links |= {("cut", *ends) for code, *ends in links if code == "drop" and _is_total(report, *ends)}
    own = {(fault.code(), "", role.name, "") for role in report.roles for fault in role.faults}
    return frozenset(links | own | {("pause", "", role.name, "") for role in report.roles if role.state == "paused"})


def _is_total(report, source, target, kind):
    way = ("drop", source, target, kind, 1)
    return any((fault.code(), fault.source, fault.target, fault.kind, fault.share) == way for fault in report.links)
