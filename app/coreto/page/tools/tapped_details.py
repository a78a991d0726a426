"""What the page shows of a tapped system beyond the frames: every decoded message and every line of the logs.

They travel as lines `{"tapped": {"messages": …, "lines": …}}` of the stream, so a running project, a journal and an
exported file all look the same to the browser (`files/tap/store.js`).
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Iterable, Iterator

import msgspec

from coreto.journal.event import Event
from coreto.journal.events import Found, Logged, Sent
from coreto.journal.finding_sentences import describe_fix
from coreto.page.web.routes import Call, Part, line
from coreto.texts import LANGUAGES, speaking

BYTES_MAX = 32 << 20
"""Maximum size of what is kept: about half an hour of a project of the course. The oldest is dropped first."""
BLOCK_BYTES = 64 << 10
"""The size from which a line of the stream is complete."""


def about_finding(found: Found) -> dict[str, object]:
    """Return what to do about a finding, in each language, and its place in the order of causes."""
    from coreto.tools.capture.findings.listing import rank_of

    advice = {}
    for language in LANGUAGES:
        with speaking(language):
            advice[language] = describe_fix(found)
    return {"advice": advice, "order": rank_of(found)}


class Details(Part):
    """Keeps the latest messages and lines, and sends them to every browser. `record` may be called from any thread."""

    def __init__(self, events: Iterable[Event] = ()) -> None:
        self._lock = threading.Lock()
        self._blocks: deque[dict[str, list[msgspec.Raw]]] = deque(maxlen=BYTES_MAX // BLOCK_BYTES)
        self._count = 0
        """The number of blocks that were ever begun."""
        self._room = 0
        """Bytes that the last block still takes."""
        for event in events:
            self.record(event)

    def record(self, event: Event) -> None:
        row: tuple[object, ...]
        if isinstance(event, Logged):
            key, row = "lines", (event.time, event.name, event.text)
        elif isinstance(event, Sent) and event.pattern:
            key = "messages"
            is_forwarded = event.forwarded or (event.pattern == "subscription" and event.role == "proxy")
            row = (
                event.time, event.lane, event.peer, event.message, event.cause, event.pattern, event.kind, event.topic,
                event.format, event.payload, event.stamp_field, event.size, is_forwarded,
                event.stamp if event.stamp or event.stamp_field else None, event.act, event.reading,
            )  # fmt: skip
        else:
            return
        raw = msgspec.json.encode(row)
        with self._lock:
            if self._room <= 0:
                self._blocks.append({"messages": [], "lines": []})
                self._count, self._room = self._count + 1, BLOCK_BYTES
            self._blocks[-1][key].append(msgspec.Raw(raw))
            self._room -= len(raw)

    def lines(self) -> list[dict[str, object]]:
        """Return everything, as the lines of an exported file."""
        return [{"tapped": block} for block in self._blocks]

    def news(self, call: Call) -> Iterator[bytes]:
        if call.right == "chat":
            return
        number, sent = 0, {"messages": 0, "lines": 0}
        while True:
            with self._lock:
                oldest = self._count - len(self._blocks)
                if number < oldest:
                    number, sent = oldest, dict.fromkeys(sent, 0)
                block = self._blocks[number - oldest] if self._blocks else {}
                new = {key: rows[sent[key] :] for key, rows in block.items()}
                if number < self._count - 1:
                    number, sent = number + 1, dict.fromkeys(sent, 0)
                else:
                    sent = {key: count + len(new.get(key, ())) for key, count in sent.items()}
            yield line({"tapped": new}) if any(new.values()) else b""
