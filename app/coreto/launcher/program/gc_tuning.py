"""Configures Python's garbage collector for a server process."""

from __future__ import annotations

import gc

from coreto.net.malloc_tuning import give_memory_back

THRESHOLDS = 50_000, 50, 100
"""Thresholds of `gc`. They are high, because a loaded server has many live objects and creates few cycles."""


def tune_garbage_collector() -> None:
    """Make garbage collections rare, and let them skip all objects that exist now. Call this when all roles have
    started.

    This does not collect first: the start leaves only 0.2 MB of garbage, and a collection would take 30 ms.
    """
    gc.freeze()
    gc.set_threshold(*THRESHOLDS)


def collect_ended_roles() -> None:
    """Free the memory of roles that have stopped. This takes about 40 ms."""
    # A stopped role may be among the frozen objects, so unfreeze them. But do so only if `tune_garbage_collector` froze
    # them, and not a program that embeds Coreto. Our thresholds show that. Only two are compared, because the Python
    # versions with an incremental collector do not keep the third.
    is_tuned = gc.get_threshold()[:2] == THRESHOLDS[:2]
    if is_tuned:
        gc.unfreeze()
    gc.collect()
    give_memory_back()
    if is_tuned:
        gc.freeze()
