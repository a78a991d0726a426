"""Settings for simulated runs, and the runs that find each mutant."""

import random

import msgspec

from coreto.simulator.fault_profile import draw_profile

QUIET = msgspec.structs.replace(
    draw_profile(random.Random(0)), delay_high=0.001, loss=0.0, duplication=0.0, straggle=0.0, sync_high=0.002
)
"""No random faults."""
OF_NAMES = (
    "protecting a name is a decision",
    "private messages stay with their owner",
    "only the owner uses a name",
    "a name has one owner",
    "an admitted device gets no earlier messages",
    "contested requests are not admitted",
    "an earlier code takes the name back",
    "the sender is warned",
)
"""Only these rules need the clients that compete for names."""
FOUND_BY = {
    "D1 for acks": (3, range(1)),
    "epoch without id": (3, range(3, 40)),
    "A4 truncate always": (3, range(1)),
    "P3 best log": (3, range(3, 40)),
    "majority of who seems alive": (3, range(3, 40)),
    "dedupe": (3, range(1)),
    "no broker key": (3, range(1)),
    "decisions are applied first": (3, range(3)),
    "inherited decisions are applied first": (3, range(15, 54)),
    "hidden is not published": (3, range(8, 28)),
    **dict.fromkeys(OF_NAMES, (3, range(40))),
    "protecting a name is a decision": (3, range(6, 46)),
    "the sender is warned": (3, range(6, 46)),
    "read positions never fall": (3, range(3)),
    "no read before the start is known": (3, range(48, 49)),
    "everybody reads behind what anybody was shown": (3, range(3)),
    "who lives knows where to join": (3, range(33, 35)),
    "who moved says where it is": (3, range(3)),
    "liars left out of the average": (3, range(2, 12)),
    "adjustments to each server": (3, range(3)),
    "wall clock followed": (3, range(3)),
    "a retry keeps its id at another entrance": (3, range(40)),
}
"""For each rule, the number of servers and the seeds; the first seed with a violation is enough."""
