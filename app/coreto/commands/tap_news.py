"""Picks out what a running tap prints at once: each new finding, and each change of coordinator."""

from __future__ import annotations

import shutil
import sys
from collections import deque
from collections.abc import Hashable, Iterable

from coreto.journal.event import Event
from coreto.journal.events import CoordinatorNamed, Found
from coreto.output.control_characters import visible, write_lines
from coreto.output.line_wrapping import fit_line
from coreto.views.event_descriptions import describe_event

NEWS_MAX = 100
"""Maximum events that wait for `take`."""
FINDINGS_REMEMBERED = 2_000


class TapNews:
    """Collects the news. The live tap may repeat its events from the beginning, and those are no news again."""

    def __init__(self) -> None:
        self._unreported: deque[Event] = deque(maxlen=NEWS_MAX)
        self._reported_findings: deque[Hashable] = deque(maxlen=FINDINGS_REMEMBERED)
        self._announcement: CoordinatorNamed | None = None

    def record(self, event: Event) -> None:
        if isinstance(event, Found):
            # Later events only update the count. A finding that is withdrawn and comes back has another time.
            identity = (event.finding, event.names, event.at, event.fields.get("port"), event.on)
            if identity not in self._reported_findings:
                self._reported_findings.append(identity)
                self._unreported.append(event)
        elif isinstance(event, CoordinatorNamed):
            previous = self._announcement
            if previous is None or (event.time > previous.time and event.coordinator != previous.coordinator):
                self._announcement = event
                self._unreported.append(event)

    def take(self) -> list[str]:
        """Return a sentence for each event since the last call."""
        return [describe_event(self._unreported.popleft()) for _number in range(len(self._unreported))]


def print_news(sentences: Iterable[str]) -> None:
    columns = shutil.get_terminal_size().columns - 1 if sys.stderr.isatty() else 0
    write_lines(sys.stderr, [line for sentence in sentences for line in fit_line(f"· {visible(sentence)}", columns)])
