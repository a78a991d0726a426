"""The row `follows`: whom each server takes for the coordinator, as `coordination` has recorded it.

An announcement that has merely reached a server fills its cell, but is no ground for "agree" or for a finding. Nor is
an old claim whose server still polls the others' clocks: in some systems every server does.
"""

from collections.abc import Callable, Sequence
from itertools import combinations

from coreto.journal.table_events import Cell
from coreto.projects.tap.coordination import ROUND_SECONDS, Coordination, How, Stance
from coreto.projects.tap.findings.listing import Case, Key
from coreto.projects.tap.meaning.reading import Meaning
from coreto.projects.tap.message import Host
from coreto.projects.tap.outages import RECOVERY_SECONDS
from coreto.projects.tap.table.row import ELECTION_SECONDS, Comparison, Onset, Pace, TableRow


class FollowsRow(TableRow):
    """Compares the coordinators that the servers follow."""

    name = "follows"
    code = "follows_other"
    related_codes = ("two_coordinators", "no_coordinator")

    def __init__(self, meaning: Meaning, history: Coordination, rivals: Callable[[], set[Host]]) -> None:
        super().__init__(meaning)
        self.pace = Pace()
        """That of the requests for the time."""
        self._history = history
        self._rivals = rivals

    def compare(self, servers: Sequence[Host], now: float) -> Comparison:
        rivals = self._rivals()
        stances = {}
        for host in servers:
            self.cells.pop(host, None)
            if stance := self._stance_of(host, rivals):
                stances[host] = stance
                self.cells[host] = Cell(stance.coordinator.name, stance.time, stance.message)
        comparison = Comparison(is_seen=all(stance.how is not How.HEARD for stance in stances.values()))
        if len({stance.coordinator for stance in stances.values()}) > 1:
            comparison.differing = set(stances)
        orphans = [host for host, stance in stances.items() if _is_dead(stance.coordinator, servers)]
        comparison.differing.update(orphans)
        differences: list[tuple[tuple[Host, ...], tuple[Host, ...]]] = []
        comparable = [host for host in stances if host not in orphans and not self._is_old_claim(host, stances[host])]
        for pair in combinations(comparable, 2):
            coordinators = tuple(stances[host].coordinator for host in pair)
            if coordinators[0] is not coordinators[1] and not rivals.issuperset(pair):
                differences.append((pair, coordinators))
        differences += [((host,), (stances[host].coordinator,)) for host in orphans]
        differences += [((host,), ()) for host in servers if self._knows_no_coordinator(host, servers)]
        for (hosts, coordinators), onset in self._onsets.update(differences, servers, now).items():
            if case := self._case(hosts, coordinators, stances, onset, now):
                comparison.differing.update(hosts)
                comparison.cases.append(case)
        del comparison.cases[1:]  # one pair shows the disagreement, and the table has the rest
        return comparison

    def _stance_of(self, host: Host, rivals: set[Host]) -> Stance | None:
        stance = self._history.stance_of(host)
        if stance is None or stance.coordinator.is_socket:
            return None
        # A server may step down without a word when it hears of a later claim.
        if self._is_old_claim(host, stance) and host not in rivals:
            return stance if self._history.has_polled(host, self._history.changed_at + ROUND_SECONDS) else None
        return stance

    def _is_old_claim(self, host: Host, stance: Stance) -> bool:
        return stance.how is How.CLAIMED and host is not self._history.announced

    def _knows_no_coordinator(self, host: Host, servers: Sequence[Host]) -> bool:
        """Whether a server has started after the last announcement, and has had no word with a coordinator since."""
        history = self._history
        started = host.life.started
        announced = history.announced
        if history.latest is None or announced is None or history.latest.time >= started:
            return False
        if announced is host or announced not in servers or history.stance_of(host) is not None:
            return False
        return not history.may_have_followed((host, announced), started)

    def _case(
        self,
        hosts: tuple[Host, ...],
        coordinators: tuple[Host, ...],
        stances: dict[Host, Stance],
        onset: Onset,
        now: float,
    ) -> Case | None:
        if not coordinators:
            announced = self._history.announced
            if announced is None or now - onset.time < RECOVERY_SECONDS or not onset.has_worked(hosts[0]):
                return None
            return Case(Key(self.code, (hosts[0], announced), "nobody"), onset.time, fields={"cause": "nobody"})
        message = stances[hosts[0]].message
        if len(hosts) == 1:
            if not _still_holds(hosts[0], stances[hosts[0]], onset, self.pace.settle_seconds(ELECTION_SECONDS), now):
                return None
            return Case(Key(self.code, (hosts[0], coordinators[0])), onset.time, message, {"cause": "down"})
        if not all(_still_holds(host, stances[host], onset, self.pace.settle_seconds(), now) for host in hosts):
            return None
        fields = {"one": coordinators[0].name, "other": coordinators[1].name}
        return Case(Key(self.code, hosts), onset.time, message, fields)


def _is_dead(coordinator: Host, servers: Sequence[Host]) -> bool:
    return coordinator not in servers and not coordinator.life.may_have_ended


def _still_holds(host: Host, stance: Stance, onset: Onset, settle_seconds: float, now: float) -> bool:
    """Whether a server has shown its stance again after the time to settle. A coordinator need not repeat its claim,
    but it would have asked another server for the time if it had stepped down."""
    if stance.how is How.CLAIMED:
        return now - onset.time >= settle_seconds and onset.has_worked(host)
    return stance.how is How.SHOWN and stance.time - onset.time >= settle_seconds
