"""Notices a worker whose turns achieve nothing, so that `SpinGuard` has to pause it."""


def watch_pauses(worker):
    """Return a list that gets the seconds of each pause of the worker from now on."""
    pauses = []
    decide = worker._spin_guard.pause

    def recording(*arguments, **keywords):
        if seconds := decide(*arguments, **keywords):
            pauses.append(seconds)
        return seconds

    worker._spin_guard.pause = recording
    return pauses
