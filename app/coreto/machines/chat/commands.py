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
    if isinstance(request, PublishText):  # several times as fast as `match`
        return _plain("publish", key, request_id, request.user, request.channel, request.message, machine)
    match request:
        case DirectText(user, target, text):
            return _plain("message", key, request_id, user, target, text, machine)
        case Login(user):
            return _plain("login", key, request_id, user, "", "", machine)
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


def _plain(
    kind: CommandKind, key: BrokerKey, request_id: str, user: str, target: str, text: str, machine: str
) -> Command:
    if machine:
        return SourcedCommand(kind, key, request_id, user, target, text, machine)
    return Command(kind, key, request_id, user, target, text)
