"""Prints the events of a cluster that runs without a prompt."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial

import msgspec

from coreto.cli.launch.options import UpOptions
from coreto.journal.event import Event
from coreto.journal.events import (
    FaultChanged,
    Halted,
    MembersChanged,
    RoleChanged,
    RoleEnded,
    RoleStarted,
    ServerListed,
    Suspected,
)
from coreto.journal.sink import Sink, nowhere
from coreto.journal.traffic_events import Traffic
from coreto.launcher.program.standard_streams import without_waiting
from coreto.output.control_characters import write_lines
from coreto.output.tables import clock_time
from coreto.views.event_descriptions import describe_event

PRINTED_EVENTS = (FaultChanged, Halted, MembersChanged, RoleEnded, RoleStarted, ServerListed, Suspected)


def event_log(options: UpOptions, print_line: Callable[[str], None]) -> Sink:
    """Return the function that prints the events of `coreto up`: as JSON with --events-json, else as sentences.

    If `coreto up` opens a prompt, no sentences are printed.
    """
    if options.events_json:
        return _print_as_json
    return partial(_print_as_sentence, print_line) if options.no_repl else nowhere


def _print_as_sentence(print_line: Callable[[str], None], event: Event) -> None:
    is_new_coordinator = isinstance(event, RoleChanged) and event.state == "coordinator"
    if isinstance(event, PRINTED_EVENTS) or is_new_coordinator:
        print_line(f"{clock_time(event.time)} {describe_event(event)}.")


def _print_as_json(event: Event) -> None:
    if not isinstance(event, Traffic):
        # If nobody reads the output, lines are skipped, so that the cluster is not blocked.
        write_lines(without_waiting(sys.stdout), [msgspec.json.encode(event).decode()])
