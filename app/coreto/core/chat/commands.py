"""Turns the write of a client into a command of the log."""

from __future__ import annotations

from coreto.core.chat.chat import Chat
from coreto.core.consensus.log import MachineLog
from coreto.wire.log import (
    BrokerKey,
    ChannelCommand,
    Command,
    CommandKind,
    MarkedCommand,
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
    Protect,
    PublishText,
)


def command_for(incoming: Incoming, key: BrokerKey, chat: Chat, log: MachineLog) -> Command:
    request, request_id = incoming.request, incoming.id
    by_teacher = incoming.source == TEACHER
    machine = "" if by_teacher else incoming.source
    if isinstance(request, PublishText):  # several times as fast as `match`
        user = request.user
        if chat.owners.is_teacher(user):
            return MarkedCommand("publish", key, request_id, user, request.channel, request.message, machine, True)
        return _plain("publish", key, request_id, user, request.channel, request.message, machine)
    match request:
        case DirectText(user, target, text):
            marks = chat.owners.is_teacher(user), chat.owners.is_protected(target)
            if any(marks):
                return MarkedCommand("message", key, request_id, user, target, text, machine, *marks)
            return _plain("message", key, request_id, user, target, text, machine)
        case Login(user):
            return _plain("login", key, request_id, user, "", "", machine)
        case Protect(user):
            return MarkedCommand("protect", key, request_id, user, "", incoming.code_hash, machine, by_teacher)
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
            text = incoming.code_hash if action == "code" else ""
            if action == "mute_author":
                user, text = _author_at(number, log)
            return ModerateCommand("moderate", key, request_id, target=user, text=text, action=action, number=number)
        case _:
            raise AssertionError(f"not a write: {request!r}")


def _author_at(index: int, log: MachineLog) -> tuple[str, str]:
    """Return the user and the computer of the message at a log index; empty strings if there is none."""
    command = log.neighbours(index)[index].body if index <= log.last.index else None
    if not isinstance(command, Command) or command.kind not in ("publish", "message"):
        return "", ""
    return command.user, command.machine if isinstance(command, SourcedCommand) else ""


def _plain(
    kind: CommandKind, key: BrokerKey, request_id: str, user: str, target: str, text: str, machine: str
) -> Command:
    if machine:
        return SourcedCommand(kind, key, request_id, user, target, text, machine)
    return Command(kind, key, request_id, user, target, text)
