"""Asks `views.why` what the prompt asks, for tests that have a journal but no cluster to check."""

from coreto.views.why import history_of, latest_election, why_confirmed_coordinator, why_no_coordinator


def why_coordinator(events):
    """Return the title and the events of `/why coordinator`, if the journal is right about who coordinates now."""
    election = latest_election(events)
    if election is None or election.is_vacant:
        return why_no_coordinator(events)
    return why_confirmed_coordinator(events, election.last.name, election.last.epoch)


def local_history(events, name, *, is_running):
    """Return the events of `/why down NAME`, for a role on this machine."""
    return history_of(events, name, is_running=is_running, runs_here=True)
