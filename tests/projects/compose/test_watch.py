"""A wait for the engine ends with its true reason."""

import threading

import pytest

from coreto.projects.compose import watch
from coreto.projects.compose.engine import ComposeError


def test_docker_timeout_is_not_mistaken_for_a_finished_project(monkeypatch):
    monkeypatch.setattr(watch, "COMMAND_SECONDS", 0.0)
    watching = watch.ProjectWatch(None, None, None, threading.Condition(), print, None)
    with pytest.raises(ComposeError, match="Docker did not finish within"):
        watching.wait_until(lambda: False)
    watching.finish()
    with pytest.raises(ComposeError, match="no longer running"):
        watching.wait_until(lambda: False)
