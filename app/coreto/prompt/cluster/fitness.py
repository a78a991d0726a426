"""Says which voters cannot serve as the coordinator, and why the highest rank does not coordinate."""

from __future__ import annotations

from coreto.core.health.state import ClusterState
from coreto.journal.event_sentences import describe_handicap, write_span
from coreto.texts import N_, _


def handicap_text(state: ClusterState, name: str) -> str:
    """Return the measured reason why a voter cannot serve, or an empty string if it can."""
    handicap = state.handicaps.get(name)
    if handicap is None:
        return ""
    if name == state.coordinator:
        template = N_("{who} still coordinates, but {why}")
    elif name in _higher_ranks(state):
        template = N_("{who} has a higher rank, but {why}")
    else:
        template = N_("{who} is unfit: {why}")
    return _(template, who=name, why=describe_handicap(handicap.cause, handicap.seconds, handicap.best_seconds))


def waiting_text(state: ClusterState) -> str:
    """Say why the highest rank that can serve does not coordinate, or return an empty string."""
    name = next((name for name in _higher_ranks(state) if name not in state.handicaps), "")
    if not name:
        return ""
    status = state.statuses[name]
    if status.preempts is False:
        return _("{who} has a higher rank, but handovers are switched off.", who=name)
    if status.handover_delay is None:
        return ""
    template = N_("{who} has a higher rank, and takes over after {time} without trouble.")
    return _(template, who=name, time=write_span(status.handover_delay))


def _higher_ranks(state: ClusterState) -> list[str]:
    """Return the working voters that are known to outrank the coordinator, the highest first."""
    ranks = {name: status.rank for name, status in state.statuses.items() if status.rank}
    if state.coordinator not in ranks:
        return []
    working = [name for name, voter in state.voters.items() if voter.counts]
    higher = [name for name in working if ranks.get(name, 0) > ranks[state.coordinator]]
    return sorted(higher, key=ranks.__getitem__, reverse=True)
