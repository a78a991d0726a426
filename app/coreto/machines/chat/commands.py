"""Turns the write of a client into a command of the log."""

from __future__ import annotations

from coreto.wire.log import (
    BrokerKey,
    ChannelCommand,
    Command,
    CommandKind,
    ModerateCommand,
    PlaceCommand,
    SourcedCommand,
)
from coreto.wire.services import (
    TEACHER,
    ChangeChannel,
    CreateChannel,
    DirectText,
    Incoming,
    Login,
    MarkPlace,
    Moderate,
    PublishText,
)


def command_for(incoming: Incoming, key: BrokerKey) -> Command:
    request, request_id = incoming.request, incoming.id
    by_teacher = incoming.source == TEACHER
    machine = "" if by_teacher else incoming.source
    kind: CommandKind
    match request:
        case PublishText(user, target, text):
            kind = "publish"
        case DirectText(user, target, text):
            kind = "message"
        case Login(user):
            kind, target, text = "login", "", ""
        case CreateChannel(channel, user):
            return ChannelCommand("channel", key, request_id, user, channel, uses_ids=True, machine=machine)
        case ChangeChannel(user, channel, change, text):
            head = key, request_id, user, channel, text, change
            return ChannelCommand(
                "change_channel", *head, keeps_creator=True, uses_ids=True, machine=machine, by_teacher=by_teacher
            )
        case MarkPlace(user, place, read, joined):
            return PlaceCommand("place", key, request_id, user, place, read=read, joined=joined, uses_ids=True)
        case Moderate(action, user, number):
            return ModerateCommand("moderate", key, request_id, target=user, action=action, number=number)
        case _:
            raise AssertionError(f"not a write: {request!r}")
    if machine:
        return SourcedCommand(kind, key, request_id, user, target, text, machine)
    return Command(kind, key, request_id, user, target, text)
