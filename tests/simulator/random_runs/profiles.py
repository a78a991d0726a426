"""Settings for simulated runs."""

import random

import msgspec

from coreto.simulator.cluster.fault_profile import draw_profile

QUIET = msgspec.structs.replace(
    draw_profile(random.Random(0)), delay_high=0.001, loss=0.0, duplication=0.0, straggle=0.0, sync_high=0.002
)
"""No random faults."""
