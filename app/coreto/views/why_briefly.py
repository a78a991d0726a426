"""Shortens the explanations of `why` to the main steps, in everyday words: "votes" instead of "promises".

A person at a terminal sees this form, unless the command ends with `all`.

An election has five steps: the cause, who noticed it, why this server ran, its majority, and the result. If a server
with a higher rank waits to take over, that is a sixth.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from coreto.core.health.state import epoch_name
from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.journal.traffic_events import CLIENTS, STREAM
from coreto.texts import _
from coreto.views.event_descriptions import describe_event

Step = tuple[Event, str]
"""An event, and its description."""


def election_briefly(chain: Sequence[Event]) -> list[Step]:
    """Shorten the events that led to a coordinator, or those since the last one."""
    wins = [event for event in chain if isinstance(event, ev.RoleChanged) and event.state == "coordinator"]
    earlier_events = chain[: chain.index(wins[-1])] if wins else chain
    suspicions = [event for event in earlier_events if isinstance(event, ev.Suspected)]
    ending = _victory(earlier_events, wins[-1]) if wins else _latest_attempts(chain)
    waits = [event for event in chain[len(earlier_events) :] if isinstance(event, ev.HandoverChanged)]
    steps = [*_causes(earlier_events), *steps_briefly([*suspicions[:1], *ending, *waits[-1:]])]
    return sorted(steps, key=lambda step: chain.index(step[0]))


def steps_briefly(events: Iterable[Event]) -> list[Step]:
    return [(event, _describe(event)) for event in events]


def order_briefly(steps: Sequence[Step]) -> list[Step]:
    """Shorten the way of a log entry to one step for each stage, however many servers there are."""
    sends = [event for event, _text in steps if isinstance(event, ev.Sent) and event.kind in ("append", "entries")]
    writer = sends[0].lane if sends else ""
    applications = [event for event, _text in steps if isinstance(event, ev.Applied)]
    # The writer applies an entry once it is committed, so that event stands for the commit. Only the acknowledgements
    # before it were needed for the majority.
    commit = next((event for event in applications if event.name == writer), None)
    receipts = [
        event
        for event, _text in steps
        if isinstance(event, ev.Received) and (commit is None or event.time <= commit.time)
    ]
    replies = [event for event, _text in steps if isinstance(event, ev.Sent) and event not in sends]
    brief: list[Step] = []
    if sends and sends[0].peer == STREAM:
        brief += [step for step in steps if step[0] in (sends[0], *receipts[:1])]
    elif sends:
        names = _names(event.peer for event in sends if event.lane == writer)
        brief.append((sends[0], _("{who} adds the entry to its log, and sends it to {names}", who=writer, names=names)))
        if receipts:
            names = _names(event.peer for event in receipts)
            brief.append((receipts[-1], _("{who} learns that it is on disk at {names}", who=writer, names=names)))
    if commit is not None:
        brief.append((commit, _("{who} applies the entry: a majority has stored it", who=writer)))
    if replies:
        receiver = _("the client") if replies[0].peer == CLIENTS else _("the broker")
        brief.append((replies[0], _("{who} sends the ✓ to {peer}", who=replies[0].lane, peer=receiver)))
    if others := [event for event in applications if event.name != writer]:
        brief.append((others[-1], _("the entry is applied at {names}", names=_names(event.name for event in others))))
    return sorted(brief, key=lambda step: step[0].time)


def _causes(events: Sequence[Event]) -> list[Step]:
    """Return the first fault or crash. The many cuts of one partition are one step."""
    causes = [
        event for event in events if isinstance(event, ev.FaultChanged | ev.StreamTrouble | ev.RoleEnded | ev.Halted)
    ]
    cuts = [event for event in causes if isinstance(event, ev.FaultChanged) and event.fault == "cut"]
    if len(cuts) < 2 or causes[0] is not cuts[0]:
        return steps_briefly(causes[:1])
    ends = [name for cut in cuts for name in (cut.source, cut.target)]
    who = max(ends, key=ends.count)  # the role that most of the cuts touch
    others = _names(name for name in ends if name != who)
    return [(cuts[0], _("somebody cuts the network between {who} and {names}", who=who, names=others))]


def _victory(earlier_events: Sequence[Event], elected: ev.RoleChanged) -> list[Event]:
    """Return why the winner ran, the votes for it, and its election."""
    stages: dict[str, Event] = {}
    for event in earlier_events:
        match event:
            case ev.PreVoteEnded(name=elected.name, outcome="runs"):
                stages["ran"] = event
            case ev.HandoverChanged(asker=elected.name, step="told"):
                stages["ran"] = event
            case ev.HandoverChanged(asker=elected.name, step="asked"):
                stages["asked"] = event
            case ev.RoleChanged(name=elected.name, state="establishing", epoch=elected.epoch):
                stages["votes"] = event
    return [*stages.values(), elected]


def _latest_attempts(events: Sequence[Event]) -> list[Event]:
    """Return how the latest attempt of each server to become coordinator has ended, or how far it has come."""
    return list({event.name: event for event in events if isinstance(event, ev.PreVoteEnded | ev.RoleChanged)}.values())


def _describe(event: Event) -> str:
    match event:
        case ev.PreVoteEnded(outcome="runs", higher=(), answered=answered) if answered:
            return _(
                "{who} is a candidate: nobody that answers ({names}) has a higher rank",
                who=event.name,
                names=_names(answered),
            )
        case ev.PreVoteEnded(outcome="runs", higher=()):
            return _("{who} runs for coordinator", who=event.name)
        case ev.PreVoteEnded(outcome="unreached"):
            return _("{who} cannot run for coordinator: no majority answers it", who=event.name)
        case ev.PreVoteEnded(outcome="denied"):
            return _(
                "{who} does not run: the coordinator is still heard at {names}",
                who=event.name,
                names=_names(event.denied),
            )
        case ev.RoleChanged(state="candidate"):
            return _("{who} asks for votes", who=event.name)
        case ev.RoleChanged(state="establishing"):
            return _("{who} has the votes of a majority: {names}", who=event.name, names=_names(event.backers))
        case ev.RoleChanged(state="coordinator"):
            epoch = epoch_name(event.epoch, event.name)
            return _("{name} is the coordinator in epoch {epoch}", name=event.name, epoch=epoch)
        case _:
            return describe_event(event)


def _names(names: Iterable[str]) -> str:
    return ", ".join(sorted(set(names)))
