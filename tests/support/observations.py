"""What a check would see of a cluster in a given condition."""

import time

from coreto.commands.cluster.state import view_of
from coreto.core.health.assess import assess
from coreto.core.health.observations import Observation, Observations, read_status

VOTERS = ("s1", "s2", "s3")


def observed(alive=VOTERS, cut_off=(), stopped=(), *, has_coordinator=True, **told):
    """The servers in `alive` answer with the fields of `told`, and are on the reference's list. The supervisor has
    reported those in `stopped`."""
    common = {"voters": list(VOTERS), "coordinator": "s3", "epoch": 4, "last": 9, "no_quorum": False} | told
    alive = [name for name in alive if name not in stopped]
    coordinator = common["coordinator"] if has_coordinator and common["coordinator"] in alive else ""
    heard = set(alive) - set(cut_off)
    copies = [[name, 0, 0.05 if name in heard else 3.0] for name in common["voters"] if name != coordinator]
    copies = common.pop("copies", copies)
    statuses = {}
    for name in alive:
        own = {"name": name, "role": "follower", "quorum": bool(coordinator) and name in heard}
        if name == coordinator:
            own |= {"role": "coordinator", "copies": copies}
        statuses[name] = Observation(time.monotonic(), read_status(common | own))
    return Observations(
        began_at=time.monotonic(),
        statuses=statuses,
        confirmation=statuses.get(coordinator),
        reaches_server_ports=bool(statuses),
        broker="works" if coordinator else "refuses",
        listed=tuple(alive),
        has_proxy=True,
        skipped=frozenset(stopped),
        known_voters=tuple(common["voters"]),
    )


def viewed(*condition, **told):
    """Return the prompt's view of `observed`."""
    return view_of(assess(observed(*condition, **told)))
