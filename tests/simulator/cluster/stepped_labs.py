"""Labs whose machines have the stepped clocks of Windows, watched by the monitor for ten virtual minutes.

`python -m tests.simulator.cluster.stepped_labs 1000` runs so many right labs, and a tenth as many with a planted error.
"""

import sys
from unittest import mock

from coreto.core.clocks.clock_follower import ClockFollower
from coreto.core.settings import Settings
from coreto.journal.events import ClockRound
from coreto.simulator.cluster.fault_profile import WINDOWS_CLOCK_STEP, Profile
from coreto.simulator.random_runs.random_cluster import SeededCluster
from coreto.views.monitor import OffsetRule

LAB_SECONDS = 600.0
PLANTED_SECONDS = 0.1
FEW_HEARTBEATS = Settings(
    heartbeat=30.0,
    suspect_low=100.0,
    suspect_high=150.0,
    quorum_timeout=100.0,
    broker_silent=100.0,
    reference_heartbeat=60.0,
    reference_expiry=300.0,
)
"""The clock rounds keep their pace. The usual heartbeats would take nearly all the time, and affect no clock."""


def run_lab(seed, seconds=LAB_SECONDS):
    """Return the number of clock rounds, and the alarms. A round trip takes up to 1, 4 or 20 ms."""
    delay = (0.0005, 0.002, 0.01)[seed % 3]
    profile = Profile(
        delay_low=0.0001, delay_high=delay, looks_up_peers=True, clock_step=WINDOWS_CLOCK_STEP, settings=FEW_HEARTBEATS
    )
    rule, rounds, alarms = OffsetRule(), [], []

    def watch(event):
        if isinstance(event, ClockRound):
            rounds.append(event)
        alarms.extend(rule.check(event))

    cluster = SeededCluster(seed, 5 if seed % 5 == 0 else 3, profile=profile, sink=watch)
    cluster.start()
    cluster.scheduler.at(2.0, cluster.servers["s3"].elect)
    cluster.scheduler.run_until(seconds)
    return len(rounds), alarms


def planted_error():
    """Within this block, s1 applies each correction of Berkeley 100 ms too far."""
    correct = ClockFollower.correct

    def correct_wrongly(follower, now, round_id, seconds, *measurement):
        correct(follower, now, round_id, seconds + (PLANTED_SECONDS if follower._name == "s1" else 0.0), *measurement)

    return mock.patch.object(ClockFollower, "correct", correct_wrongly)


if __name__ == "__main__":
    count = int(sys.argv[1])
    labs = [run_lab(seed) for seed in range(count)]
    alarmed = sum(bool(alarms) for _rounds, alarms in labs)
    print(f"{count} labs, {sum(rounds for rounds, _alarms in labs)} clock rounds: {alarmed} raised an alarm.")
    with planted_error():
        found = [bool(run_lab(seed, 60.0)[1]) for seed in range(count // 10)]
    print(f"An error of 100 ms was found within a minute in {sum(found)} of {len(found)} labs.")
    sys.exit(bool(alarmed) or not all(found))
