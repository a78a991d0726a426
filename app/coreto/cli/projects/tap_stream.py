"""`coreto tap -`: reads a capture from standard input as it arrives, and shows it in the web interface.

One thread only empties the pipe, because tcpdump drops packets while it cannot write. A second one runs the `LiveTap`.
The main thread waits for Ctrl-C, which so never interrupts the decoding of a packet.
"""

import argparse
import gc
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, suppress
from pathlib import Path

from msgspec.structs import replace

from coreto.cli.printing import say
from coreto.cli.projects.tap_summary import print_summary
from coreto.cli.statuses import DONE, USAGE, CommandError
from coreto.cli.viewing.journal_output import journal_to
from coreto.commands.tap_news import TapNews, print_news
from coreto.journal.event import Event
from coreto.journal.sink import Sink
from coreto.journal.tapped_events import CaptureChanged
from coreto.journal.traffic_events import Traffic
from coreto.launcher.program.signals import stop_interrupting, wait_for_second_signal, was_one_ctrl_c
from coreto.net.threads import ThreadGroup
from coreto.projects.compose.watch import CHUNK_BYTES, SLICE_SECONDS
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.final_names import with_final_names
from coreto.projects.tap.formats.schema import Schema
from coreto.projects.tap.live import LiveTap
from coreto.projects.tap.processes import Processes
from coreto.projects.tap.wire.packets import begins_capture
from coreto.recording.spool import Spool, latest_of
from coreto.texts import _
from coreto.texts.user_text import reason_of
from coreto.web.hosting.journal_page import write_page
from coreto.web.projects.project_page import ProjectPage

EXAMPLE = "sudo tcpdump -i any -U -w - | coreto tap -"
UNREAD_BYTES_MAX = 8 << 20
"""When this much waits to be decoded, the pipe is not read, and tcpdump may lose packets."""
GARBAGE_OBJECTS = 300_000
"""The garbage collector's threshold. Messages make few reference cycles, so collecting as often as usual only costs
time."""
BATCH_BYTES = 256 << 10
"""About this much is decoded at a time, so that notices and Ctrl-C need not wait for a backlog."""


def run(options: argparse.Namespace, protos: Schema, corrections: Corrections) -> int:
    """Show the stream until it ends or the user presses Ctrl-C, and then print its summary. After Ctrl-C at a
    terminal, the page stays until the next one: people think of saving it once they have seen the summary."""
    if sys.stdin is None or sys.stdin.isatty():
        raise CommandError(_("Send a capture to standard input, for example: {command}", command=EXAMPLE), USAGE)
    with ExitStack() as view_stack, ExitStack() as stack:
        write_journal = stack.enter_context(journal_to(options.journal, "tap"))
        first_bytes = _read_first_bytes()
        view = _LiveView(protos, corrections, has_page=not options.no_page, has_journal=bool(options.journal))
        view_stack.callback(view.close)
        if view.page is not None:
            say(_("See it in your browser: {address}", address=view.page.address))
            if sys.stdout.isatty():
                view.page.show()
        stack.callback(gc.set_threshold, *gc.get_threshold())
        gc.set_threshold(GARBAGE_OBJECTS)
        stopping = threading.Event()
        reading = stack.enter_context(ThreadPoolExecutor(1)).submit(view.follow, _Pipe(first_bytes), stopping)
        stack.callback(stopping.set)
        with suppress(KeyboardInterrupt):
            say(_("Start your programs now. Findings appear here; Ctrl-C stops and summarizes."))
            while wait([reading], SLICE_SECONDS).not_done:  # in slices: Windows delivers no signal during a wait
                pass
        stop_interrupting()
        stopping.set()
        try:
            reading.result()
            # Only now, because the events of each new tap replace the earlier ones.
            for event in view.saved_events() if options.journal else ():
                write_journal(event)
        except OSError as error:
            raise CommandError(_("A temporary file cannot be written: {reason}", reason=reason_of(error))) from None
        stack.close()  # this completes the journal
        print_summary(view.live.tap.summary(), options.json)
        if view.page is not None and sys.stdout.isatty() and was_one_ctrl_c():
            say(_("The page is still open, so you can save it. Press Ctrl-C again to leave."))
            wait_for_second_signal()
    return DONE


def _read_first_bytes() -> bytes:
    """Wait for the beginning of a capture, during which sudo may ask for a password. Refuse anything else."""
    data = b""
    while len(data) < 4 and (piece := _read_piece()):
        data += piece
    if not data:
        raise CommandError(_("Standard input ended before a capture began. Try: {command}", command=EXAMPLE))
    if not begins_capture(data):
        raise CommandError(_("Standard input is not a pcap or pcapng capture. Try: {command}", command=EXAMPLE))
    return data


def _read_piece() -> bytes:
    try:
        return os.read(sys.stdin.fileno(), CHUNK_BYTES)
    except OSError:  # Windows reports a closed pipe as an error
        return b""


def _from_first_packet(events: Iterator[Event], began: float) -> Iterator[Event]:
    """Leave out the wait for the first packet, so that a saved run begins where its summary does."""
    for event in events:
        is_early = isinstance(event, CaptureChanged) and event.time < began
        yield replace(event, time=began) if is_early else event


class _Pipe:
    """Reads standard input in a thread of its own."""

    def __init__(self, first_bytes: bytes) -> None:
        self.ended = threading.Event()
        self._pieces = deque([(time.monotonic(), first_bytes)])
        """The unread data, each piece with the time at which it arrived."""
        self._size = len(first_bytes)
        self._has_room = threading.Condition()
        ThreadGroup().start("stdin", self._read)  # never joined: nothing interrupts a read from a pipe on Windows

    @property
    def unread_bytes(self) -> int:
        return self._size

    def take(self) -> tuple[bytes, float]:
        """Return the next bytes, and how many seconds they have waited."""
        batch = bytearray()
        with self._has_room:
            waited = time.monotonic() - self._pieces[0][0] if self._pieces else 0.0
            while self._pieces and len(batch) < BATCH_BYTES:
                batch += self._pieces.popleft()[1]
            self._size -= len(batch)
            self._has_room.notify()
        return bytes(batch), waited

    def _read(self) -> None:
        while data := _read_piece():
            with self._has_room:
                self._pieces.append((time.monotonic(), data))
                self._size += len(data)
                self._has_room.wait_for(lambda: self._size < UNREAD_BYTES_MAX)
        self.ended.set()


class _LiveView:
    """Passes the events of a `LiveTap` to the terminal, the web interface and a `Spool`."""

    def __init__(self, protos: Schema, corrections: Corrections, *, has_page: bool, has_journal: bool) -> None:
        self.page: ProjectPage | None = None
        self._spool = self._next_spool = Spool()
        """The spool that is saved, and the one that is written. A new one is saved only once it has caught up, and the
        earlier one stays open for whoever is still saving it."""
        self._began = 0.0
        self._may_be_saved = has_page or has_journal
        self._news = TapNews()
        self._new_events: list[Event] = []
        self.live = LiveTap(self._start_again, protos, corrections, Processes())
        if has_page:
            self.page = ProjectPage(
                None,
                lambda: time.time() + self.live.clock_offset,
                lambda: write_page(latest_of(self.saved_events()), Path.cwd().name),
                say,
            )

    def saved_events(self) -> Iterator[Event]:
        return _from_first_packet(with_final_names(self._spool.events), self._began)

    def follow(self, pipe: _Pipe, stopping: threading.Event) -> None:
        """Decode the stream until it ends, is damaged, or `stopping` is set."""
        is_last = False
        while not is_last:
            has_ended = pipe.ended.wait(SLICE_SECONDS if pipe.unread_bytes < BATCH_BYTES else 0)
            is_stopped = stopping.is_set() or self.live.tap.is_damaged
            data, waited = pipe.take()
            self.live.feed(data, time.time(), 0.0 if has_ended else waited)
            self._pass_on_events()
            is_last = is_stopped or (has_ended and not pipe.unread_bytes)
            with suppress(OSError):  # the terminal was closed
                print_news(self._news.take())
        self.live.finish()
        self._pass_on_events()

    def close(self) -> None:
        if self.page is not None:
            self.page.stop()
        self._spool.close()

    def _start_again(self) -> Sink:
        self._next_spool = Spool()
        self._news.start_again()
        if self.page is not None:
            self.page.clear()
        self._new_events.clear()
        return self._new_events.append

    def _pass_on_events(self) -> None:
        """Deal with the events of a whole batch, which is faster than with each as it is written."""
        events = self._new_events
        if self._may_be_saved:
            self._next_spool.record_all(events)
        self._spool = self._next_spool
        self._began = self.live.tap.began
        for event in events:
            if not isinstance(event, Traffic):
                self._news.record(event)
        if self.page is not None:
            self.page.record_all(events)
        events.clear()
