"""Reads a capture while it is being made, for `coreto tap -`.

Programs in terminals share the loopback address, and only their later traffic shows which sockets form a program.
`files` solves that by reading a file several times. A stream is handled in two ways:

- The `Tap` runs `DELAY_SECONDS` behind the survey of sockets. So by the time it meets a new socket, the survey has seen
  that socket's first messages, and can say which program it belongs to.
- While the stream is short, a copy of it is studied regularly, as a file would be. If that shows other programs than
  the `Tap` knows, a new `Tap` reads the copy from its beginning. After that, a socket stays with its program.
"""

from __future__ import annotations

import tempfile
import time
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterator
from typing import IO, NamedTuple

from coreto.journal.sink import Sink
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.files import PIECE_BYTES, study_capture
from coreto.projects.tap.formats.schema import Schema
from coreto.projects.tap.survey.sharing import SharedAddresses
from coreto.projects.tap.tap import Tap

DELAY_SECONDS = 2.0
CAPTURE_LAG_SECONDS = 1.0
"""tcpdump holds packets back for up to this long, so a reply is not missing until that time has passed too."""
COPY_MESSAGES_MAX = 20_000
COPY_CONNECTIONS_MAX = 1_000
COPY_BYTES_MAX = 256 << 20
"""The copy is given up at the first of these limits. Most of its bytes may belong to other programs."""
STUDY_SHARE = 0.2
"""Maximum share of the time that is spent on studying the copy."""


class _Piece(NamedTuple):
    data: bytes
    arrived: float
    """In Unix seconds on this computer. The packets may have been stamped by another one, or long ago."""


class LiveTap:
    """Feeds a stream to `tap`, which it replaces when the programs turn out to be others. Used from one thread."""

    def __init__(self, new_sink: Callable[[], Sink], protos: Schema, corrections: Corrections) -> None:
        """`new_sink` is called for each new `Tap`, whose events replace all earlier ones."""
        self.tap = Tap(new_sink(), protos=protos, corrections=corrections)
        self.clock_offset = -DELAY_SECONDS
        """The time that the tap has reached, minus the time on this computer."""
        self._new_sink = new_sink
        self._protos = protos
        self._corrections = corrections
        self._waiting: deque[_Piece] = deque()
        self._sharing = SharedAddresses()
        self._copy: IO[bytes] | None = tempfile.TemporaryFile(prefix="coreto-")  # noqa: SIM115 -- see `_drop_copy`
        self._bytes_received = self._bytes_studied = self._bytes_delivered = 0
        self._next_study_at = 0.0
        self._outline: set[Hashable] = set()

    def feed(self, data: bytes, now: float) -> None:
        """Take the bytes that have arrived by `now`, in Unix seconds. Call it regularly, even without any."""
        if data:
            self._waiting.append(_Piece(data, now))
            self._sharing.feed(data)
            self._add_to_copy(data)
        is_due = bool(self._waiting) and self._waiting[0].arrived <= now - DELAY_SECONDS
        is_last_study = (
            self.tap.messages >= COPY_MESSAGES_MAX
            or self.tap.connection_count >= COPY_CONNECTIONS_MAX
            or self._bytes_received >= COPY_BYTES_MAX
        )
        if is_due and (now >= self._next_study_at or is_last_study):
            study_start = time.monotonic()
            self._study()
            self._next_study_at = now + max(DELAY_SECONDS, (time.monotonic() - study_start) / STUDY_SHARE)
            if is_last_study:
                self._drop_copy()
        self._deliver(now - DELAY_SECONDS)
        if self.tap.packet_time:
            self.tap.tick(max(now + self.clock_offset - CAPTURE_LAG_SECONDS, self.tap.packet_time))

    def finish(self) -> None:
        """End the input."""
        self._study()
        self._drop_copy()
        self._deliver(float("inf"))
        self.tap.finish()

    def _deliver(self, arrived_by: float) -> None:
        while self._waiting and self._waiting[0].arrived <= arrived_by:
            piece = self._waiting.popleft()
            self._sharing.place_new_sockets(self.tap.layout, self._bytes_delivered, len(piece.data))
            self.tap.feed(piece.data)
            self._bytes_delivered += len(piece.data)
            if self.tap.packet_time:
                self.clock_offset = self.tap.packet_time - piece.arrived - DELAY_SECONDS

    def _study(self) -> None:
        """Study the copy, and start again with a new tap if that shows other programs."""
        if self._copy is None or self._bytes_studied == self._bytes_received:
            return
        self._bytes_studied = self._bytes_received
        preview = study_capture(lambda: self._copied_pieces(self._bytes_received), {}, self._protos, self._corrections)
        self._sharing = preview.sharing
        if (outline := _outline(preview)) != self._outline:
            self._outline = outline
            self.tap = Tap(self._new_sink(), protos=self._protos, corrections=self._corrections, after=preview)
            for data, _file_number in self._copied_pieces(self._bytes_delivered):
                self.tap.feed(data)

    def _add_to_copy(self, data: bytes) -> None:
        if self._copy is not None:
            self._copy.seek(self._bytes_received)
            self._copy.write(data)
        self._bytes_received += len(data)

    def _copied_pieces(self, size: int) -> Iterator[tuple[bytes, int]]:
        assert self._copy is not None
        for offset in range(0, size, PIECE_BYTES):
            self._copy.seek(offset)
            yield self._copy.read(min(PIECE_BYTES, size - offset)), 0

    def _drop_copy(self) -> None:
        if self._copy is not None:
            self._copy.close()
            self._copy = None


def _outline(preview: Tap) -> set[Hashable]:
    """Return what a study has found that a running tap cannot learn: which sockets form a program, what the programs
    are called, and the connections that are older than the capture.

    REQ sockets are left out. Many programs open one for each request, so the tap would start again all the time.
    """
    sockets_by_program = defaultdict(set)
    for socket_id, program in preview.layout.programs.items():
        if preview.sharing.kind_of(socket_id) != "REQ":
            sockets_by_program[program].add(socket_id)
    named_roles = {(host.alias, host.role) for host in preview.hosts() if host.role != "unknown"}
    return {*map(frozenset, sockets_by_program.values()), *named_roles, *preview.layout.late, *preview.layout.machines}
