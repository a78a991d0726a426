"""A real Docker engine for the tests: the machine's own, or the one of `scripts/engine`."""

import functools
from pathlib import Path

from coreto.projects.compose.engine import Engine, EngineError
from tests.support.tools import missing

PROJECT = Path(__file__).parents[1] / "projects/compose/project"
"""A small system in the manner of the course: broker, proxy, reference, three servers and a bot."""


@functools.cache
def _find_engine():
    try:
        return Engine.find()
    except EngineError:
        return None


def require_engine():
    """Return the engine; without one the test is skipped, or fails in CI."""
    return _find_engine() or missing("a running Docker engine with Compose (scripts/engine starts one)")


def left_behind(engine, run):
    """Return the names of the containers, networks and volumes whose name or label is that of a run."""
    list_commands = (
        ("ps", "--all", "--format={{.Names}} {{.Labels}}"),
        *((kind, "ls", "--format={{.Name}} {{.Labels}}") for kind in ("network", "volume")),
    )
    return [line.split()[0] for command in list_commands for line in engine.run(*command).splitlines() if run in line]
