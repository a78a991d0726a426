"""Collects the events from all roles in a running cluster.

Each event is stored in a ring buffer and passed to a sink, such as a journal file. If the user should know about it, a
notice is shown too (see `notices`), unless the event is stale or a duplicate.

One write causes over a dozen events about messages. A role that has just woken up runs this code several times slower
than a loop does, while its client waits. So those events are passed on in batches, unless somebody watches them.
"""

import threading
import time
from collections import deque
from collections.abc import Callable

from coreto.journal.entry_lookup import events_about_entries
from coreto.journal.events import BrokerOpened, ClusterRefused, Event, FilesScarce, StreamTrouble, VoterMissing
from coreto.journal.recorder import Recorder
from coreto.journal.sink import EventRing, Sink
from coreto.journal.traffic_events import Traffic
from coreto.launcher.admin.requests import EVENTS_PER_REPLY_MAX, HISTORY_EVENTS_MAX, Events
from coreto.launcher.jetstream.stream_troubles import StreamTroubles
from coreto.launcher.monitoring.notices import first_machine_notice
from coreto.net.open_file_limit import files_max

NEWS_SECONDS = 3.0
"""A `VoterMissing` that is older than this gets no notice, because the voter may be back."""
BATCH_EVENTS = 128
"""Events that `record_soon` collects. They take under a millisecond."""


class ClusterEvents:
    """Records events and shows their notices. Thread-safe."""

    def __init__(self, ring: EventRing, sink: Sink, notify: Callable[[str], None]) -> None:
        self._ring = ring
        self._sink = sink
        self.notify = notify
        """Shows a message to the user."""
        self.note = Recorder("cluster", self.record).note
        """Records an event from the launcher itself."""
        self.troubles = StreamTroubles()
        """The servers' current problems with the NATS stream."""
        self.ready = threading.Event()
        """Set once users can log in."""
        self._last_refused = ("", "")
        """Name and cluster of the last server that was refused."""
        self._is_short_of_files = False
        self._batch: deque[Traffic] = deque()
        self._batch_lock = threading.Lock()
        """Held while a batch is passed on, so that a role's next event cannot overtake it."""

    def record_soon(self, event: Traffic) -> None:
        """Record an event with the next batch: at the latest before the next `record`, `select` or `flush`."""
        self._batch.append(event)
        if len(self._batch) >= BATCH_EVENTS:
            self.flush()

    def flush(self) -> None:
        """Pass on the events of `record_soon`."""
        with self._batch_lock:
            if not self._batch:
                return
            events = [self._batch.popleft() for _number in range(len(self._batch))]
            self._ring.record_all(events)
            for event in events:
                self._sink(event)

    def record(self, event: Event) -> None:
        """Record an event from a role."""
        self.flush()
        if not isinstance(event, Traffic):
            self._tell_user(event)
        self._ring.record(event)
        self._sink(event)

    def _tell_user(self, event: Event) -> None:
        if isinstance(event, BrokerOpened):
            self.ready.set()
        is_news = True
        if isinstance(event, StreamTrouble):
            is_news = self.troubles.record(event)
        # The broker and the reference may both refuse the same server; show that once.
        if isinstance(event, ClusterRefused) and event.role != "server":
            refused_server = (event.sender, event.other)
            is_news = refused_server != self._last_refused
            self._last_refused = refused_server
        if isinstance(event, VoterMissing):  # if this machine was unplugged, the report arrives when it is back
            is_news = time.time() < event.time + NEWS_SECONDS
        if is_news and (message := first_machine_notice(event)):
            self.notify(message)

    def files_scarce(self, name: str) -> None:
        """Report that connections are refused because the process has too many open files. Report this only once."""
        if not self._is_short_of_files:
            self._is_short_of_files = True
            self.note(FilesScarce(role="cluster", name=name, most=files_max()))

    def latest(self) -> list[Event]:
        """Return all events that are still in memory, oldest first."""
        self.flush()
        return self._ring.events()

    def select(self, request: Events) -> list[Event]:
        """Return the latest events that match a request, oldest first."""
        self.flush()
        if request.of_each_kind:
            return self._ring.state_events(max(1, min(request.count, HISTORY_EVENTS_MAX)))
        count = max(1, min(request.count, EVENTS_PER_REPLY_MAX))
        if request.index:
            events = events_about_entries(self._ring.events(request.since, request.until), [request.index])
        elif request.traffic:
            events = self._ring.events(request.since, request.until, count)
        else:
            events = [event for event in self._ring.state_events() if request.since <= event.time <= request.until]
        return events[-count:]
