"""What voters measure and tell each other, to decide who can serve as the coordinator (replication.md §6.6)."""

from __future__ import annotations

import msgspec


class Handicap(msgspec.Struct, frozen=True):
    """Why a voter cannot serve. `cause` is `majority` or `proxy` if it does not reach that, and otherwise the part that
    makes it slow: `disk`, `processor` or `links`."""

    cause: str
    seconds: float = 0.0
    """For a slow voter: how long a write would wait with it as the coordinator."""
    best_seconds: float = 0.0
    """The same for the quickest other voter."""

    @property
    def is_slowness(self) -> bool:
        return self.cause not in ("majority", "proxy")


class Vitals(msgspec.Struct, frozen=True, kw_only=True):
    """What a voter has measured about itself in one round, and what it has concluded so far."""

    rank: int
    reaches_majority: bool
    reaches_proxy: bool
    own_seconds: float
    """The delay of its own disk or processor, whichever is longer."""
    write_seconds: float
    """The longest wait of a write if it coordinated: for itself, for a majority, or for its link to the broker."""
    slowest_part: str
    """`disk`, `processor` or `links`."""
    is_eligible: bool = True
    """False while its tables are far behind its log."""
    is_ready: bool = False
    """Whether it would take the role now."""
    handicap: Handicap | None = None
