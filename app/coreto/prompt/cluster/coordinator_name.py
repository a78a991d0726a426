"""Finds the server for which the word `coordinator` stands in a command."""

from __future__ import annotations

import time

from coreto.net import cancellation
from coreto.prompt.cluster.state import ClusterView
from coreto.prompt.errors import ChatError
from coreto.prompt.session import ChatSession
from coreto.texts import _

WAIT_SECONDS = 10.0
"""Maximum wait for an election or a handover to end, or for busy servers to confirm their coordinator."""
PAUSE_SECONDS = 0.1


def await_coordinator(session: ChatSession) -> str:
    """Return the name of the coordinator. Raise `ChatError` if there can be none, or none is confirmed in time."""
    deadline = time.monotonic() + WAIT_SECONDS
    view = session.check_cluster()
    while view.state.service in ("electing", "unknown") and time.monotonic() < deadline:
        cancellation.sleep(PAUSE_SECONDS)
        view = session.check_cluster()
    if not view.coordinator:
        raise ChatError(no_coordinator_sentence(view))
    return view.coordinator


def no_coordinator_sentence(view: ClusterView) -> str:
    if view.voters and view.state.service in ("unknown", "silent"):
        return _("No majority of the servers has confirmed a coordinator in time.")
    return _("The servers have no coordinator at the moment.")
