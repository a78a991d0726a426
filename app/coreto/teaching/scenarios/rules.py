"""The rules that every run is checked against.

They compare what the clients received with the histories and logs of the servers.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from itertools import islice, pairwise, zip_longest

from coreto.journal.events import RoleChanged
from coreto.teaching.scenarios import patterns
from coreto.teaching.scenarios.command_runner import named
from coreto.teaching.scenarios.evidence import CERTAIN, OK, Evidence, Figures, Finding, Judged, Listened, Operation
from coreto.teaching.scenarios.model import Scenario, Verdict
from coreto.texts import N_, _
from coreto.views.monitor import describe_violation
from coreto.wire.publication import Publication

Rule = Callable[[Evidence], Iterator[Finding]]
NOWHERE = "-"
"""Stands for the id of a message that has none."""


def stored(evidence: Evidence) -> Iterator[Finding]:
    """Every server stores all acknowledged messages, with the seq and the log index from the acknowledgement."""
    for server, histories in evidence.histories.items():
        for operation in evidence.acknowledged:
            rows = histories.get(operation.channel, [])
            row = rows[operation.seq - 1] if 0 < operation.seq <= len(rows) else None
            if row is None or (row.message, row.index) != (operation.text, operation.index):
                what = _(
                    "{who} received an acknowledgement for '{text}' as message {seq} of {channel}, but {server} has "
                    "{found} there.",
                    who=operation.writer,
                    text=operation.text,
                    seq=operation.seq,
                    channel=operation.channel,
                    server=server,
                    found=_("nothing") if row is None else f"'{row.message}'",
                )
                yield Finding(operation.id, what)


def once(evidence: Evidence) -> Iterator[Finding]:
    """No history contains a message twice."""
    for server, histories in evidence.histories.items():
        for channel, rows in histories.items():
            counts = Counter((row.user, row.message) for row in rows)
            for row in rows:
                if counts.pop((row.user, row.message), 1) > 1:
                    what = _("The message '{text}' is stored more than once in the channel {channel} on the server "
                             "{server}.", text=row.message,
                             channel=channel, server=server)  # fmt: skip
                    yield Finding(row.id, what)


def refused(evidence: Evidence) -> Iterator[Finding]:
    """No history contains a refused message."""
    told = {(one.channel, one.text): one for one in evidence.operations if one.code in CERTAIN}
    for server, histories in evidence.histories.items():
        for channel, rows in histories.items():
            for row in rows:
                if (channel, row.message) in told:
                    code = told[channel, row.message].code
                    what = _("The message '{text}' was refused ({code}), but is stored in the channel {channel} on "
                             "the server {server}.", text=row.message,
                             code=code, channel=channel, server=server)  # fmt: skip
                    yield Finding(row.id, what)


def numbered(evidence: Evidence) -> Iterator[Finding]:
    """The messages of a channel are numbered from 1 without gaps, in the order of the log."""
    for server, histories in evidence.histories.items():
        for channel, rows in histories.items():
            for number, row in enumerate(rows, 1):
                if row.seq != number:
                    what = _("On {server}, the message at position {number} of the channel {channel} has the "
                             "number {seq}.", number=number,
                             channel=channel, seq=row.seq, server=server)  # fmt: skip
                    yield Finding(row.id, what)
            yield from _falling(
                rows,
                lambda row: row.index,
                N_("The message '{text}' comes after '{before}' in its channel, but before it in the log."),
            )


def stamped(evidence: Evidence) -> Iterator[Finding]:
    """Within a channel, Lamport values always increase (Lamport 1978: if a happened before b, then C(a) < C(b))."""
    for histories in evidence.histories.values():
        for rows in histories.values():
            sentence = N_("The message '{text}' comes after '{before}', but its Lamport value is not greater.")
            yield from _falling(rows, lambda row: row.clock, sentence)


def wall_clock(evidence: Evidence) -> Iterator[Finding]:
    """Within a channel, the wall-clock times of the messages never decrease. (A common assumption, not always true.)"""
    for histories in list(evidence.histories.values())[:1]:
        for rows in histories.values():
            for before, row in pairwise(rows):
                if row.time < before.time:  # messages of one batch have the same time
                    what = _("The message '{text}' comes after '{before}', but shows an earlier "
                             "time.", text=row.message,
                             before=before.message)  # fmt: skip
                    yield Finding(row.id, what)


def same(evidence: Evidence) -> Iterator[Finding]:
    """All running servers have the same histories."""
    (first, rows_of), *others = list(evidence.histories.items()) or [("", {})]
    for server, histories in others:
        for channel in histories:
            for one, other in zip_longest(rows_of.get(channel, []), histories[channel]):
                if one != other:
                    row = one or other
                    what = _("Message {seq} of {channel} is not the same on {server} and {other}.", server=first,
                             other=server, seq=row.seq, channel=channel)  # fmt: skip
                    yield Finding(row.id, what)
                    break


def logs(evidence: Evidence) -> Iterator[Finding]:
    """All logs on disk contain the same entries; epochs never decrease, and Lamport values increase."""
    (first, log), *others = list(evidence.logs.items()) or [("", [])]
    for before, entry in pairwise(log):
        if entry.index != before.index + 1 or entry.epoch < before.epoch or entry.lamport <= before.lamport:
            what = _("On {server}'s disk, entry {index} does not match the entry before it.", server=first,
                     index=entry.index)  # fmt: skip
            yield Finding(_entry(entry.index), what)
    reach = min((part[-1].index for part in evidence.logs.values() if part), default=0)
    for server, other in others:
        for one, two in zip(log[:reach], other[:reach], strict=False):
            if one != two:
                what = _("The disks of {server} and {other} differ at entry {index}.", server=first, other=server,
                         index=one.index)  # fmt: skip
                yield Finding(_entry(one.index), what)
                break


def real_time(evidence: Evidence) -> Iterator[Finding]:
    """If message A was acknowledged before message B was sent, A comes before B in the log."""
    ended = sorted(evidence.acknowledged, key=lambda operation: operation.end, reverse=True)
    last: Operation | None = None
    for operation in sorted(evidence.acknowledged, key=lambda operation: operation.start):
        while ended and ended[-1].end < operation.start:
            candidate = ended.pop()
            last = candidate if last is None or candidate.index > last.index else last
        if last is not None and operation.index <= last.index and operation is not last:
            what = _("The message '{text}' was sent after '{before}' was acknowledged, but comes before it in the log.",
                     text=operation.text, before=last.text)  # fmt: skip
            yield Finding(operation.id, what)


def read(evidence: Evidence) -> Iterator[Finding]:
    """Every message that a client reads is stored. No client sees an older state after a newer one."""
    final = next(iter(evidence.histories.values()), {})
    marks: dict[str, int] = {}
    for page in evidence.pages:
        whole = final.get(page.channel, [])
        for row in page.rows:
            if not 0 < row.seq <= len(whole) or whole[row.seq - 1] != row:
                yield Finding(
                    row.id,
                    _("{who} read the message '{text}', which is not stored.", who=page.reader, text=row.message),
                )
                break
        if page.index < marks.get(page.reader, 0):
            what = _("{who} read the log up to entry {index}, after it had already read up to entry {before}.",
                     who=page.reader, index=page.index, before=marks[page.reader])  # fmt: skip
            yield Finding(_entry(page.index), what)
        marks[page.reader] = max(page.index, marks.get(page.reader, 0))


def progress(evidence: Evidence) -> Iterator[Finding]:
    """After the last step every writer gets acknowledgements again."""
    for writer in evidence.without_progress:
        last = max((one for one in evidence.operations if one.writer == writer), key=lambda one: one.end, default=None)
        what = _("{who} received no more acknowledgements; the last message that failed was '{text}' ({code}).",
                 who=writer, text=last.text if last else "", code=last.code if last else "")  # fmt: skip
        yield Finding(last.id or last.text if last else NOWHERE, what)


def caught_up(evidence: Evidence) -> Iterator[Finding]:
    """At the end all running servers have applied all acknowledged messages."""
    for server, applied in evidence.applied.items():
        behind = [operation for operation in evidence.acknowledged if operation.index > applied]
        if behind:
            missing = min(behind, key=lambda operation: operation.index)
            what = _("{server} lacks the message '{text}' (entry {index} of the log); it has applied only the entries "
                     "up to {applied}.",
                     server=server, text=missing.text, index=missing.index, applied=applied)  # fmt: skip
            yield Finding(missing.id, what)


def monitored(evidence: Evidence) -> Iterator[Finding]:
    """The monitor found no violation in the journal."""
    for violation in evidence.violations:
        yield Finding(violation.message, describe_violation(violation))


# Listeners: our subscriber, and a bare SUB socket.


def heard(evidence: Evidence) -> Iterator[Finding]:
    """Each subscriber receives all messages of its channels: once, in order, and as stored."""
    for listener in evidence.listened:
        for topic in listener.topics:
            yield from _heard(listener, topic, _rows(evidence, topic))


def bare_whole(evidence: Evidence) -> Iterator[Finding]:
    """A bare SUB socket receives every message on the topics it subscribed to. (A common assumption, not always
    true.)"""
    for listener in evidence.listened:
        ids = {item.id for item in listener.bare}
        for topic in listener.topics:
            for row in _rows(evidence, topic):
                if row.id not in ids:
                    what = _(
                        "{who} also subscribed with an ordinary ZeroMQ SUB socket, which never received '{text}'.",
                        who=listener.name,
                        text=row.message,
                    )
                    yield Finding(row.id, what)


def bare_exact(evidence: Evidence) -> Iterator[Finding]:
    """A bare SUB socket receives only messages on the topics it subscribed to. (A common assumption, not always
    true.)"""
    for listener in evidence.listened:
        for item in listener.bare:
            if item.topic not in listener.topics:
                what = _("{who} also subscribed to {topics} with an ordinary ZeroMQ SUB socket, "
                         "which received '{text}' from {topic}.",
                         who=listener.name, topics=", ".join(listener.topics), text=item.message,
                         topic=item.topic)  # fmt: skip
                yield Finding(item.id, what)


def _heard(listener: Listened, topic: str, rows: list[Publication]) -> Iterator[Finding]:
    names = {row.seq: row for row in rows}
    last = 0
    for item in listener.shown:
        if item.topic != topic:
            continue
        row = names.get(item.seq)
        if item.seq != last + 1:
            what = _("{who} received message {seq} of {topic} after message {last}.", who=listener.name, seq=item.seq,
                     topic=topic, last=last)  # fmt: skip
            yield Finding(row.id if row else f"{topic} {item.seq}", what)
        elif row is not None and row.message != item.message:
            what = _("{who} received '{text}', but the stored message is '{stored}'.", who=listener.name,
                     text=item.message, stored=row.message)  # fmt: skip
            yield Finding(row.id, what)
        last = item.seq
    if listener.complete and last < len(rows):
        missing = names.get(last + 1, rows[-1])
        what = _("{who} never received '{text}', message {seq} of {topic}.", who=listener.name, text=missing.message,
                 seq=missing.seq, topic=topic)  # fmt: skip
        yield Finding(missing.id, what)


def _rows(evidence: Evidence, topic: str) -> list[Publication]:
    found = [histories.get(topic, []) for histories in evidence.histories.values()]
    return max(found, key=len, default=[])


ALWAYS: dict[str, Rule] = {
    rule.__name__: rule
    for rule in (stored, once, refused, numbered, stamped, same, logs, real_time, read, heard, caught_up, progress,
                 monitored)
}  # fmt: skip
"""The rules for every run."""
BELIEFS: dict[str, Rule] = {rule.__name__: rule for rule in (wall_clock, bare_whole, bare_exact)}
"""Common assumptions, which some scenarios test."""
RULES = ALWAYS | BELIEFS

MEANINGS = {
    "stored": N_("every acknowledged message is stored on every server"),
    "once": N_("each message is stored once"),
    "refused": N_("refused messages are not stored"),
    "numbered": N_("messages are numbered without gaps, in the order of the log"),
    "stamped": N_("Lamport values increase in every channel"),
    "same": N_("all servers have the same message history"),
    "logs": N_("the logs on the disks are identical and in order"),
    "real_time": N_("messages sent later come later in the log"),
    "read": N_("clients read only stored messages, and never a state older than one they have already seen"),
    "heard": N_("subscribers received every message once and in order"),
    "caught_up": N_("every server has caught up with the log"),
    "progress": N_("at the end, every writer is getting acknowledgements again"),
    "monitored": N_("the monitor found no violations"),
    "wall_clock": N_("in every channel, the times of the messages never go backwards"),
    "bare_whole": N_("an ordinary SUB socket receives every message"),
    "bare_exact": N_("an ordinary SUB socket receives only the topics that it subscribed to"),
    "steps": N_("every step finished in time"),
    "happened": N_("all expected events happened"),
    "never": N_("no forbidden event happened"),
    "clocks": N_("at the end, the clocks agree"),
}
"""A short description of each rule."""


def _falling(rows: list[Publication], value: Callable[[Publication], float], sentence: str) -> Iterator[Finding]:
    for before, row in pairwise(rows):
        if value(row) <= value(before):
            yield Finding(row.id, _(sentence, text=row.message, before=before.message))


def _entry(index: int) -> str:
    return _("entry {index}", index=index)


SHOWN_MAX = 5
"""Maximum violations of one rule that are shown."""
TIME_LIMIT_RULES = frozenset({"caught_up", "progress", "steps", "happened", "clocks"})
"""Rules about time limits. A correct cluster may violate them on a slow computer."""


def judged(scenario: Scenario, evidence: Evidence, names: Mapping[str, str]) -> tuple[Judged, ...]:
    """Check every rule of a scenario; `names` maps each placeholder to its server."""
    expect = scenario.expect
    rows = [_judged(name, "hold", rule(evidence)) for name, rule in ALWAYS.items()]
    rows += [_judged(name, "hold", BELIEFS[name](evidence)) for name in expect.hold if name in BELIEFS]
    rows += [_judged(name, "break", BELIEFS[name](evidence)) for name in expect.broken]
    asked: list[tuple[bool, str, Callable[[], Iterator[Finding]]]] = [
        (bool(scenario.steps), "steps", lambda: (Finding(NOWHERE, what) for what in evidence.steps_missed)),
        (bool(expect.happen), "happened", lambda: _missing(scenario, evidence, names)),
        (bool(expect.never), "never", lambda: _unwanted(scenario, evidence, names)),
        (bool(expect.clocks_within), "clocks", lambda: _apart(evidence, expect.clocks_within)),
    ]
    return (*rows, *(_judged(name, "hold", find()) for is_asked, name, find in asked if is_asked))


def verdict_of(rules: tuple[Judged, ...], evidence: Evidence) -> Verdict:
    """Return the verdict. If the computer was too slow, violations of time limits do not count."""
    broken = [row for row in rules if not row.passed]
    if not evidence.slow:
        return "invalid" if broken else "valid"
    return "invalid" if any(row.wanted == "hold" and row.rule not in TIME_LIMIT_RULES for row in broken) else "unknown"


def figures_of(evidence: Evidence, stalled: float) -> Figures:
    ends = sorted(operation.end for operation in evidence.acknowledged)
    codes = [operation.code for operation in evidence.operations]
    return Figures(
        acknowledged=len(ends),
        refused=sum(code in CERTAIN for code in codes),
        in_doubt=sum(code not in CERTAIN and code != OK for code in codes),
        elections=sum(isinstance(event, RoleChanged) and event.state == "coordinator" for event in evidence.events),
        longest_silence=round(max((after - before for before, after in pairwise(ends)), default=0.0), 3),
        stalled=round(stalled, 3),
    )


def apart(clocks: Mapping[str, tuple[float, float]], within: float) -> tuple[str, str, float] | None:
    """Find two clocks that differ by more than `within` plus their measurement errors. Return their names and the
    difference, or None if there are no such clocks."""
    for one, (first, error) in clocks.items():
        for other, (second, other_error) in clocks.items():
            if first - second > within + error + other_error:
                return one, other, first - second
    return None


def _judged(name: str, wanted: str, found: Iterator[Finding]) -> Judged:
    shown = tuple(islice(found, SHOWN_MAX))
    count = len(shown) + sum(1 for _finding in found)
    return Judged(name, "hold" if wanted == "hold" else "break", shown, count)


def _missing(scenario: Scenario, evidence: Evidence, names: Mapping[str, str]) -> Iterator[Finding]:
    for wanted in scenario.expect.happen:
        pattern = named(wanted, names)
        times = int(pattern.get(patterns.TIMES, 1))
        found = sum(patterns.fits(pattern, event) for event in evidence.events)
        if found < times:
            what = _(
                "Expected at least {times} of these events, but found {found}: {event}."
            , found=found, times=times,
                     event=patterns.pattern_text(pattern))  # fmt: skip
            yield Finding(NOWHERE, what)


def _unwanted(scenario: Scenario, evidence: Evidence, names: Mapping[str, str]) -> Iterator[Finding]:
    for wanted in scenario.expect.never:
        pattern = named(wanted, names)
        for event in evidence.events:
            if patterns.fits(pattern, event):
                yield Finding(event.id, _("This should never happen: {event}.", event=patterns.pattern_text(pattern)))


def _apart(evidence: Evidence, within: float) -> Iterator[Finding]:
    found = apart(evidence.clocks, within)
    if found is not None:
        one, other, seconds = found
        what = _("The clock of {one} is {seconds} s ahead of the clock of {other}; at most {within} s are "
                 "allowed.", one=one,
                 other=other, seconds=f"{seconds:.3f}", within=f"{within:g}")  # fmt: skip
        yield Finding(one, what)
    elif not evidence.clocks:
        yield Finding(NOWHERE, _("No clock could be read."))
