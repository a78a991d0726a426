"""Selects the events that a diagram shows.

A `Window` limits the time. Within it, the events in *focus* come first: those of an election, or of the log entries
that the user asked for. Whole categories of messages follow, the most important first, while the diagram has room.

`select_events` is the entry point. An event's *position* is its index in the causally sorted `History`. Only the
messages of a tapped system have a `pattern`, so the code tests that field to recognise them.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence

import msgspec

from coreto.journal import events as ev
from coreto.journal.entry_lookup import events_about_entry, requests_answered
from coreto.journal.event import Event
from coreto.journal.events import Halted, PublicationsReceived, RoleEnded, RoleStarted
from coreto.journal.events_on_disk import StoredEvents, events_for_diagram, state_events, time_span
from coreto.journal.tapped_events import is_tapped
from coreto.journal.traffic_events import Applied, Message, Received, Sent, Snapshot, Traffic
from coreto.texts import N_, ExplainedError, _, plural
from coreto.views.picture.causal_order import History, make_history, subset, with_textbook_clocks
from coreto.views.picture.panels import DIAGRAM_TOPICS
from coreto.views.tapped import category_of_tapped_message, changes_of_coordinator, findings_of
from coreto.views.why import latest_election

EVENTS_MAX = 100
"""Default maximum of events in a diagram."""


LAST_BLOCKS = (2, 32)
"""A journal on disk is read in blocks. To find its last events, read the last 2 blocks, then the last 32, then all."""
EVENTS_MIN = 20
"""A diagram with fewer events than this also gets a part of a category that does not fit as a whole."""


class DiagramFilter(msgspec.Struct, frozen=True):
    """The filters of a diagram. By default, the diagram shows the latest election."""

    window: Window | None = None
    lanes: tuple[str, ...] = ()
    """Only these lanes, and faults; all lanes if empty."""
    kinds: tuple[str, ...] = ()
    """Only messages of these kinds or categories; all except heartbeats if empty."""
    entry: int = 0
    """Only messages about this log entry; all messages if 0."""
    channel: str = ""
    """Only messages about publications in this channel or to this user; all messages if empty."""
    max_events: int = EVENTS_MAX
    by_the_book: bool = False
    """Show the Lamport timestamps that Lamport's own rules give, instead of the recorded ones."""


class Selection(msgspec.Struct, frozen=True):
    """The events that a diagram shows. `earlier` contains the events before them; `left_out` counts the omitted events
    of each kind."""

    history: History
    earlier: tuple[Event, ...]
    left_out: dict[str, int]
    window: Window
    seen_until: dict[str, float] = {}
    """The time of the latest receipt or restart in each lane, or infinity while the role is down. A message
    that was sent to a lane well before this time, and has not arrived, is drawn as lost."""
    by_the_book: bool = False
    inferences: tuple[Event, ...] = ()
    """For a tapped system: all events with what the tap has inferred about hosts and format, even after the window."""


def select_events(events: Sequence[Event], filters: DiagramFilter) -> Selection:
    """Return the events to draw. Of a journal on disk, read only the blocks that are needed, if possible."""
    window = filters.window or default_window(events)
    if filters.by_the_book:  # each value depends on all events before it
        return _select_in_window(list(events), filters, window)
    if window.last and isinstance(events, StoredEvents):
        for block_count in LAST_BLOCKS:
            since = events.time_before(window.until, block_count)
            selection = _select_in_window(events_for_diagram(events, since, window.until), filters, window)
            # These blocks suffice if they have enough events, and the diagram begins inside them.
            if len(selection.history.events) >= window.last and selection.history.events[0].time >= since:
                return selection
    return _select_in_window(events_for_diagram(events, window.since, window.until), filters, window)


def _select_in_window(events: Sequence[Event], filters: DiagramFilter, window: Window) -> Selection:
    # Unless the user has set a filter, an election shows only the servers, and the messages of the category `election`.
    has_filter = any((filters.kinds, filters.lanes, filters.entry, filters.channel))
    if window.is_election and not has_filter:
        filters = msgspec.structs.replace(filters, kinds=("election",), lanes=_servers(events))
    history = make_history(_drawable(events))
    if filters.by_the_book:
        history = with_textbook_clocks(history)
    picker = _EventPicker(history, filters, window)
    positions = picker.pick(window.last)
    picked_positions = set(positions)
    # For "the last N events", the older ones were not asked for, so the footer does not count them as left out.
    first_position = positions[0] if window.last and positions else 0
    omitted_events = [
        history.events[position]
        for position in picker.positions_in_window
        if position >= first_position and position not in picked_positions
    ]
    start_time = history.events[positions[0]].time if positions else window.since
    earlier = [event for event in events if event.time < start_time]
    inferences = tuple(event for event in events if isinstance(event, _INFERENCES))
    left_out = count_by_kind(event for event in omitted_events if not isinstance(event, _INFERENCES))
    return Selection(
        history=subset(history, positions),
        earlier=tuple(earlier),
        left_out=left_out,
        window=window,
        seen_until=_last_receipt_times(events),
        by_the_book=filters.by_the_book,
        inferences=inferences,
    )


def _drawable(events: Sequence[Event]) -> list[Event]:
    """Leave out the reports of logs and timers (`Snapshot`), and findings that were replaced or withdrawn."""
    current_finding_ids = {finding.id for finding in findings_of(events)}
    return [
        event
        for event in events
        if not isinstance(event, Snapshot) and (not isinstance(event, ev.Found) or event.id in current_finding_ids)
    ]


def _servers(events: Sequence[Event]) -> tuple[str, ...]:
    return tuple({event.lane for event in events if event.role == "server"})


def _last_receipt_times(events: Sequence[Event]) -> dict[str, float]:
    times: dict[str, float] = {}
    for event in events:
        if isinstance(event, Received):
            times[event.lane] = max(event.time, times.get(event.lane, 0.0))
        elif isinstance(event, RoleEnded | Halted):
            times[event.name] = math.inf
        elif isinstance(event, RoleStarted):
            times[event.name] = event.time
    return times


class _EventPicker:
    """Applies the filters of a diagram to a history. It names each event by its position in the history."""

    def __init__(self, history: History, filters: DiagramFilter, window: Window) -> None:
        self._history = history
        self._filters = filters
        self.positions_in_window = self._positions_within(window)
        self._heartbeats = heartbeat_positions(history.events)
        self._arrivals = history.arrivals()
        self._focus_ids = self._find_focus_ids()
        if self._is_about_entries:
            self.positions_in_window = self._positions_within(self._window_around_focus())

    def pick(self, last: int) -> list[int]:
        """Return the positions of the selected events, with the receipts of each selected `Sent`.

        If `last` is not 0, select that many of the latest matching events. Otherwise fill the diagram by priority.
        """
        matching = [position for position in self.positions_in_window if self._matches_filter(position)]
        if last:
            return self._with_arrivals(matching[-last:])
        # The focus and the state events are always shown, even beyond `max_events`.
        picked: list[int] = []
        for group in ("focus", STATE_EVENT, *CATEGORIES):
            in_group = [position for position in matching if self._priority_group(position) == group]
            capacity = self._filters.max_events - len(picked)
            if len(in_group) > capacity and group not in ("focus", STATE_EVENT):
                # Show a category completely or not at all, unless the diagram would be almost empty.
                if len(picked) < EVENTS_MIN:
                    picked += in_group[:capacity]
                break
            picked += in_group
        return self._with_arrivals(picked)

    def _positions_within(self, window: Window) -> list[int]:
        return [position for position, event in enumerate(self._history.events) if window.contains(event)]

    def _window_around_focus(self) -> Window:
        events = [self._history.events[position] for position in self.positions_in_window]
        times = [event.time for event in events if id_of(event) in self._focus_ids]
        return Window(min(times, default=0.0) - MARGIN_BEFORE, max(times, default=0.0) + MARGIN_AFTER)

    def _with_arrivals(self, positions: Iterable[int]) -> list[int]:
        with_receipts = set(positions)
        for position in list(with_receipts):
            with_receipts.update(
                arrival for arrival in self._arrivals.get(position, ()) if self._is_in_selected_lanes(arrival)
            )
        return sorted(with_receipts)

    def _priority_group(self, position: int) -> str:
        event = self._history.events[position]
        return "focus" if id_of(event) in self._focus_ids else category_of(event)

    def _matches_filter(self, position: int) -> bool:
        event = self._history.events[position]
        # A message to the sender's own lane is not drawn. A restarted server may send one: it still lists itself as a
        # peer.
        if not self._is_in_selected_lanes(position) or (isinstance(event, Sent) and event.peer == event.lane):
            return False
        if not isinstance(event, Message):
            return self._state_event_matches_filter(event)
        if self._is_about_entries:
            return id_of(event) in self._focus_ids
        if self._filters.kinds:
            return event.kind in self._filters.kinds or self._category_at(position) in self._filters.kinds
        return position not in self._heartbeats and event.pattern != "subscription"

    def _state_event_matches_filter(self, event: Event) -> bool:
        # Not messages, but as frequent: applied log entries, and lines that a tapped container printed.
        if isinstance(event, Traffic):
            return id_of(event) in self._focus_ids or bool({"applied", "log"} & set(self._filters.kinds))
        if isinstance(event, _INFERENCES):
            return "members" in self._filters.kinds
        if isinstance(event, PublicationsReceived):
            return "clients" in self._filters.kinds
        if category_of(event) == STATE_EVENT:
            return True
        if not self._filters.kinds:
            return not self._is_about_entries
        return category_of(event) in self._filters.kinds

    def _category_at(self, position: int) -> str:
        return "heartbeats" if position in self._heartbeats else category_of(self._history.events[position])

    def _is_in_selected_lanes(self, position: int) -> bool:
        """Whether the filter allows an event. For a message, the filter must allow the lanes of sender and receiver."""
        lanes = self._filters.lanes
        event = self._history.events[position]
        if not lanes or event.role == "cluster":
            return True
        return event.lane in lanes and bool(self._lanes_at_other_end(position) & set(lanes))

    def _lanes_at_other_end(self, position: int) -> set[str]:
        """Return the lanes at the other end of a message, even if they recorded nothing."""
        event = self._history.events[position]
        if not isinstance(event, Message) or (event.kind == "announcement" and not event.pattern):
            return {event.lane}
        ends = self._arrivals.get(position, [])
        if position in self._history.send_position:
            ends = [self._history.send_position[position]]
        return {self._history.events[end].lane for end in ends} or {event.peer}

    @property
    def _is_about_entries(self) -> bool:
        """Whether the user asked for one log entry, or for the entries of one channel."""
        return bool(self._filters.entry or self._filters.channel)

    def _find_focus_ids(self) -> set[str]:
        events = [self._history.events[position] for position in self.positions_in_window]
        if is_tapped(self._history.events):
            return _tapped_event_ids(events, self._filters)
        if not self._is_about_entries:
            return election_event_ids(events)
        entries = {self._filters.entry} if self._filters.entry else publication_indexes(events, self._filters.channel)
        event_ids = entry_event_ids(events, entries)
        if not event_ids:
            raise NothingToShowError(_(_NO_ENTRY))
        return event_ids


_NO_ENTRY = N_("The journal contains no matching messages. Was the cluster started with --journal?")


ENTRIES_MAX = 50
"""Maximum log entries of one channel in a diagram."""
ELECTION_MESSAGES = frozenset({"prepare", "promise", "refuse", "announcement", "handover_ask", "handover_now"})


def id_of(event: Event) -> str:
    """Return the id of an event. The sending and the receipt of a message have the same id."""
    return (event.message if isinstance(event, Message) else "") or event.id


def election_event_ids(events: Sequence[Event]) -> set[str]:
    """Return the ids of the events of an election, up to the first acknowledged write."""
    candidates = {event.name for event in events if isinstance(event, ev.RoleChanged) and event.state == "candidate"}
    election_messages = [
        event for event in events if isinstance(event, Message) and _belongs_to_election(event, candidates)
    ]
    first_entry_events, _numbers = _events_about_entries(events, _election_entries(events))
    return _ids_of([*_without_repeats(election_messages), *first_entry_events, *_first_replies(events)])


def _ids_of(events: Iterable[Event]) -> set[str]:
    return {id_of(event) for event in events} - {""}


def _tapped_event_ids(events: Sequence[Event], filters: DiagramFilter) -> set[str]:
    """Return the ids of the publications on a channel; or else of the messages that announcements and findings name."""
    if not filters.entry and not filters.channel:
        return {event.message for event in events if isinstance(event, ev.CoordinatorNamed | ev.Found)} - {""}
    publications = [event for event in events if isinstance(event, Sent) and event.pattern == "publication"]
    message_ids = [event.message for event in publications if event.topic == filters.channel and not filters.entry]
    if not message_ids:
        raise NothingToShowError(_("The capture contains no matching messages."))
    return set(message_ids[-ENTRIES_MAX:])


def entry_event_ids(events: Sequence[Event], entries: set[int]) -> set[str]:
    """Return the ids of the events about the given log entries, up to the time when the last server applied them."""
    entry_events, request_numbers = _events_about_entries(events, entries)
    until = max((event.time for event in entry_events if isinstance(event, Applied)), default=float("inf"))
    entry_events = [event for event in entry_events if event.time <= until]
    answer_ids = {event.message for event in entry_events if isinstance(event, Message) and event.kind == "answers"}
    return _ids_of([*entry_events, *_broker_messages(events, request_numbers, answer_ids)])


def publication_indexes(events: Iterable[Event], topic: str) -> set[int]:
    """Return the log indexes of the latest messages in a channel or to a user."""
    indexes = set()
    for event in events:
        if isinstance(event, Applied):
            indexes |= {index for index, entry in enumerate(event.entries, event.first) if entry.topic == topic}
    return set(sorted(indexes)[-ENTRIES_MAX:])


def _events_about_entries(events: Sequence[Event], entries: set[int]) -> tuple[list[Traffic], set[str]]:
    """Return the events about the given log entries, and the broker's numbers for the requests that led to these
    entries."""
    entry_events: list[Traffic] = []
    for index in sorted(entries):
        entry_events += [event for event in events_about_entry(events, index) if isinstance(event, Traffic)]
    request_numbers: set[str] = set()
    for event in entry_events:
        if isinstance(event, Message) and event.kind == "answers":
            for index in entries:
                request_numbers.update(requests_answered(event, index))
    return entry_events, request_numbers


def _election_entries(events: Iterable[Event]) -> set[int]:
    """Return the log indexes of each new coordinator's first entry (its noop), and of its first acknowledged write."""
    indexes = set()
    for event in events:
        match event:
            case ev.RoleChanged(state="establishing", index=index) | ev.FirstAcknowledged(index=index):
                indexes.add(index)
            case _:
                pass
    return indexes


def _belongs_to_election(event: Message, candidates: set[str]) -> bool:
    """Whether a message is part of an election. A pre-vote counts only if its requester became a candidate."""
    if event.kind in ("call", "call_answer"):  # the request and the reply of a pre-vote
        is_at_requester = isinstance(event, Sent) if event.kind == "call" else not isinstance(event, Sent)
        requester = event.lane if is_at_requester else event.peer
        return requester in candidates
    return bool(candidates) and event.kind in ELECTION_MESSAGES


def _without_repeats(messages: Sequence[Message]) -> list[Message]:
    """If a message was sent several times, keep only two attempts: the first one, and the first one that arrived."""
    arrived_ids = {event.message for event in messages if isinstance(event, Received)}
    first_attempts: dict[tuple[object, ...], Message] = {}
    for event in messages:
        if isinstance(event, Sent):
            key = (event.lane, event.peer, event.kind, event.epoch)
            first_attempts.setdefault(key, event)
            if event.message in arrived_ids:
                first_attempts.setdefault((*key, "arrived"), event)
    return list(first_attempts.values())


def _first_replies(events: Iterable[Event]) -> list[Event]:
    """For each epoch, return the coordinator's first reply to the broker, and the broker's next reply to a client."""
    replies: list[Event] = []
    expected_kinds: list[str] = []
    for event in events:
        if isinstance(event, ev.FirstAcknowledged):
            expected_kinds = ["answers", "replies"]
        elif isinstance(event, Sent) and expected_kinds and event.kind == expected_kinds[0]:
            expected_kinds = expected_kinds[1:]
            replies.append(event)
    return replies


def _broker_messages(events: Iterable[Event], request_numbers: set[str], answer_ids: set[str]) -> list[Event]:
    """For each of the given requests, return the broker's first message to a server, and the broker's reply to the
    client."""
    messages: list[Event] = []
    is_reply_due = False
    for event in events:
        if not isinstance(event, Message):
            continue
        if isinstance(event, Sent) and event.kind == "work" and request_numbers & {item.who for item in event.items}:
            request_numbers = request_numbers - {item.who for item in event.items}
            messages.append(event)
        elif isinstance(event, Received) and event.message in answer_ids:
            # The broker has the server's answer, so its next `replies` carries it to the client.
            is_reply_due = True
        elif isinstance(event, Sent) and event.kind == "replies" and is_reply_due:
            is_reply_due = False
            messages.append(event)
    return messages


MARGIN_BEFORE = 0.02
MARGIN_AFTER = 0.05
"""Seconds shown before the first and after the last event in focus."""
LAST_EVENTS = 60
"""Number of events shown by default if there is no election."""


AROUND = DIAGRAM_TOPICS


class Window(msgspec.Struct, frozen=True):
    """A time span in Unix seconds, and the reason why it was chosen."""

    since: float
    until: float
    caption: str = ""
    last: int = 0
    """Show only the latest events, at most this many; all events if 0."""
    is_election: bool = False
    """Whether the diagram shows an election."""

    def contains(self, event: Event) -> bool:
        return self.since <= event.time <= self.until


class NothingToShowError(ExplainedError):
    """Raised if the journal contains no events for the requested picture."""


def whole_window(events: Sequence[Event]) -> Window:
    """Return the time span of all events."""
    return Window(*time_span(events))


def window_around(events: Sequence[Event], topic: str) -> Window:
    """Return a time span around the latest election (`coordinator`) or the latest kill (`kill`).

    Raise `NothingToShowError` if the journal contains no such event.
    """
    events = state_events(events)
    if topic != "coordinator":
        return _around_kill(events)
    return _around_announcement(events) if is_tapped(events) else _around_coordinator(events)


def default_window(events: Sequence[Event]) -> Window:
    """Return the default time span: the latest election, or the latest events if there was no election."""
    if is_tapped(events):
        return window_of_last_events(events, LAST_EVENTS)
    try:
        return window_around(events, "coordinator")
    except NothingToShowError:
        return window_of_last_events(events, LAST_EVENTS)


def window_of_last_events(events: Sequence[Event], count: int) -> Window:
    """Return the time span of the last `count` events."""
    window = whole_window(events)
    title = plural(count, N_("the last event"), N_("the last {count} events"))
    return Window(window.since, window.until, title, last=count)


_NO_KILL = N_("According to this journal, no program was killed and none crashed.")
_NO_ELECTION = N_("The journal contains no election: no server became coordinator during the recording.")


def _around_coordinator(events: Sequence[Event]) -> Window:
    election = latest_election(events)
    caption = N_("the election of epoch {epoch}")
    if election is not None and election.is_vacant:
        end_time = min(event.time for event in election.chain)
        election = latest_election([event for event in events if event.time < end_time])
        caption = N_("the election of epoch {epoch}, the last one that had a winner")
    if election is None:
        raise NothingToShowError(_(_NO_ELECTION))
    chain = election.chain or [election.last]
    first_ack_times = [event.time for event in chain if isinstance(event, ev.FirstAcknowledged)]
    times = [event.time for event in chain if not first_ack_times or event.time <= first_ack_times[0]]
    return Window(
        min(times) - MARGIN_BEFORE, max(times) + MARGIN_AFTER, _(caption, epoch=election.last.epoch), is_election=True
    )


def _around_announcement(events: Sequence[Event]) -> Window:
    changes = changes_of_coordinator(events)
    if not changes:
        raise NothingToShowError(_("No coordinator announcement was seen."))
    caption = _("the announcement of {name}", name=changes[-1].coordinator)
    return Window(changes[-1].time - KILL_SECONDS, changes[-1].time + MARGIN_AFTER, caption)


def _around_kill(events: Sequence[Event]) -> Window:
    kills = [event for event in events if _is_kill(event)]
    if not kills:
        raise NothingToShowError(_(_NO_KILL))
    kill = max(kills, key=lambda event: event.time)
    first_ack_times = [
        event.time for event in events if event.time >= kill.time and isinstance(event, ev.FirstAcknowledged)
    ]
    name = kill.target if isinstance(kill, ev.FaultChanged) else getattr(kill, "name", "")
    until = min(first_ack_times, default=kill.time + KILL_SECONDS)
    return Window(
        kill.time - MARGIN_BEFORE,
        until + MARGIN_AFTER,
        _("the crash of {name}", name=name),
        is_election=not is_tapped(events),
    )


KILL_SECONDS = 3.0
"""Seconds shown after a kill that no acknowledged write of a new epoch follows, and before a tapped announcement."""


def _is_kill(event: Event) -> bool:
    if isinstance(event, ev.RoleEnded):
        return event.reason == "crashed"
    return isinstance(event, ev.FaultChanged) and event.fault == "kill" and event.on


CATEGORIES: dict[str, tuple[str, ...]] = {
    "election": (
        "call",
        "call_answer",
        "prepare",
        "promise",
        "refuse",
        "announcement",
        "handover_ask",
        "handover_now",
        "open",
        "opened",
    ),
    "members": ("hello", "hello_answer", "join", "join_elsewhere", "join_refused", "leave", "rank"),
    "log": (
        "append",
        "ack",
        "mismatch",
        "fetch",
        "entries",
        "mend_ask",
        "mend_give",
        "forward",
        "result",
        "applied",
        "snapshot_ask",
        "snapshot_part",
        "snapshot_sent",
        "snapshot_refused",
    ),
    "clients": ("requests", "replies", "work", "answers", "publication"),
    "other": (),  # in a tapped system
    "clocks": ("clock_ask", "clock_tell", "clock_adjust"),
    "heartbeats": ("ready", "heartbeat", "answer", "list", "status", "clock", "ping", "pong", "following"),
}
"""Categories of messages, the most important first."""
STATE_EVENT = "state_event"
"""The category of all other events."""
_CATEGORY_OF = {kind: category for category, kinds in CATEGORIES.items() for kind in kinds}
_INFERENCES = (ev.HostSeen, ev.Inferred)
"""Events that say what is known about a tapped system, and not what happened in it."""
_ROUTINE_EVENTS = (ev.ServerListed, ev.ClockRound, ev.ClockCorrected, ev.JournalFull)
"""Events in the category `members` or `clocks`. They are shown only with the messages of that category."""


def category_of(event: Event) -> str:
    """Return the category of an event. All appends and acks are in the category `log`, even heartbeats (see
    `heartbeat_positions`)."""
    if isinstance(event, Message):
        return category_of_tapped_message(event) if event.pattern else _CATEGORY_OF.get(event.kind, "clients")
    if isinstance(event, _INFERENCES):
        return "members"
    if isinstance(event, Traffic):
        return "log"
    if isinstance(event, ev.PublicationsReceived):
        return "clients"
    if isinstance(event, _ROUTINE_EVENTS):
        return "members" if isinstance(event, ev.ServerListed) else "clocks"
    return STATE_EVENT


def heartbeat_positions(events: Sequence[Event]) -> set[int]:
    """Return the indexes of the heartbeats in `events`. Appends without entries are also heartbeats, and so are acks
    that confirm no new entry."""
    positions: set[int] = set()
    previous_acks: dict[tuple[str, str, str], tuple[int, int]] = {}
    for position, event in enumerate(events):
        if not isinstance(event, Message):
            continue
        is_empty_append = event.kind == "append" and not event.first and not event.pattern
        if category_of(event) == "heartbeats" or is_empty_append:
            positions.add(position)
        elif event.kind == "ack" and not event.pattern:
            link = (type(event).__name__, event.lane, event.peer)
            if previous_acks.get(link) == (event.epoch, event.last):
                positions.add(position)
            previous_acks[link] = (event.epoch, event.last)
    return positions


def count_by_kind(events: Iterable[Event]) -> dict[str, int]:
    """Return the number of messages of each kind; a message recorded at both ends counts once."""
    counts: dict[str, int] = {}
    counted_ids: set[str] = set()
    for event in events:
        kind = event.kind if isinstance(event, Message) else str(event.__struct_config__.tag)
        message_id = event.message if isinstance(event, Message) else ""
        if message_id and message_id in counted_ids and not isinstance(event, Sent):
            continue
        counted_ids.add(message_id)
        counts[kind] = counts.get(kind, 0) + 1
    most_frequent_first = sorted(counts, key=lambda kind: (-counts[kind], kind))
    return {kind: counts[kind] for kind in most_frequent_first}
