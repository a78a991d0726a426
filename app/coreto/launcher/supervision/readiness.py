"""Waits until users can log in to a cluster that has just started, or says why they cannot."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from coreto.launcher.monitoring.cluster_events import ClusterEvents
from coreto.launcher.monitoring.notices import awaiting, notice
from coreto.launcher.supervision.runner import StartError
from coreto.launcher.supervision.supervisor import Supervisor
from coreto.net.threads import Check
from coreto.texts import N_, _

READY_SECONDS = 90.0
"""Maximum seconds until users can log in."""
AWAITED_SECONDS = 1.0
"""Seconds until a starting cluster names the voters on other machines that it waits for."""
HALT_CHECK_SECONDS = 0.2
"""Seconds between two checks for halted servers."""


def wait_until_ready(
    events: ClusterEvents, supervisor: Supervisor, awaited: Callable[[], Sequence[str]], check: Check
) -> None:
    """Wait until the broker accepts writes. Raise `StartError` if that takes too long, or if most servers halt.

    `awaited` returns the voters on other machines that are still missing.
    """
    deadline = time.monotonic() + READY_SECONDS
    while not events.ready.wait(HALT_CHECK_SECONDS):
        check()
        servers = [bootstrap_record.name for bootstrap_record in supervisor.description.running]
        halted = [name for name in servers if name in supervisor.snapshot.down_for_good]
        if 2 * len(halted) > len(servers):
            sentence = N_("The cluster cannot start: {count} of {total} servers have stopped, as explained above.")
            raise StartError(_(sentence, count=len(halted), total=len(servers)))
        if time.monotonic() >= deadline:
            raise StartError(_why_late(events, awaited()))


def _why_late(events: ClusterEvents, awaited: Sequence[str]) -> str:
    if troubles := events.troubles.in_force():
        return notice(troubles[0])
    if awaited:
        return awaiting(awaited)
    return _(
        "No coordinator was elected in {seconds} s: start Coreto again, and if that does not help, run "
        "`coreto doctor`.",
        seconds=int(READY_SECONDS),
    )
