"""Turns the write of a client into a command of the log."""

from __future__ import annotations

from coreto.core.chat.chat import Chat
from coreto.core.consensus.log import ReplicatedLog
from coreto.wire.log import (
    ChannelCommand,
    Command,
    CommandKind,
    MarkedCommand,
    ModerateCommand,
    PlaceCommand,
    RequestKey,
    SourcedCommand,
)
from coreto.wire.services import (
    TEACHER,
    ChangeChannel,
    Claim,
    CreateChannel,
    DirectText,
    Incoming,
    Login,
    MarkPlace,
    Moderate,
    Protect,
    PublishText,
)


def command_for(incoming: Incoming, key: RequestKey, chat: Chat, log: ReplicatedLog) -> Command:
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
            return _plain("login", key, request_id, user, _former_channel(user, chat), "", machine)
        case Protect(user):
            target = _former_channel(user, chat)
            return MarkedCommand("protect", key, request_id, user, target, incoming.code_hash, machine, by_teacher)
        case Claim(user):
            return SourcedCommand("claim", key, request_id, user, "", incoming.code_hash, machine)
        case CreateChannel(channel, user):
            return ChannelCommand("channel", key, request_id, user, channel, uses_ids=True, machine=machine)
        case ChangeChannel():
            return _channel_change(request, key, incoming, chat)
        case MarkPlace(user, place, read, joined):
            return PlaceCommand("place", key, request_id, user, place, read=read, joined=joined, uses_ids=True)
        case Moderate():
            return _decision(request, key, incoming, log)
        case _:
            raise AssertionError(f"not a write: {request!r}")


def _channel_change(request: ChangeChannel, key: RequestKey, incoming: Incoming, chat: Chat) -> ChannelCommand:
    machine = "" if incoming.source == TEACHER else incoming.source
    by_teacher = incoming.source == TEACHER or chat.owners.is_teacher(request.user)
    pins = by_teacher and request.change == "topic" and request.text != ""
    head = key, incoming.id, request.user, request.channel, request.text, request.change
    return ChannelCommand(
        "change_channel", *head, keeps_creator=True, uses_ids=True, machine=machine, by_teacher=by_teacher, pins=pins
    )


def _decision(request: Moderate, key: RequestKey, incoming: Incoming, log: ReplicatedLog) -> ModerateCommand:
    action, number = request.action, request.number
    user, text = request.user, incoming.code_hash if action == "code" else ""
    if action == "mute_author":
        user, text = _author_at(number, log)
    return ModerateCommand(
        "moderate", key, incoming.id, "", user, text, action=action, number=number, hides_newcomers=action == "close"
    )


def _former_channel(user: str, chat: Chat) -> str:
    """Return the user's name if a channel has had it, or else an empty string."""
    return user if chat.tables.get("channels", (user,)) is not None else ""


def _author_at(index: int, log: ReplicatedLog) -> tuple[str, str]:
    """Return the user and the computer of the message at a log index; empty strings if there is none."""
    command = log.entries_in_batch_of(index)[index].body if index <= log.last.index else None
    if not isinstance(command, Command) or command.kind not in ("publish", "message"):
        return "", ""
    return command.user, command.machine if isinstance(command, SourcedCommand) else ""


def _plain(
    kind: CommandKind, key: RequestKey, request_id: str, user: str, target: str, text: str, machine: str
) -> Command:
    if machine:
        return SourcedCommand(kind, key, request_id, user, target, text, machine)
    return Command(kind, key, request_id, user, target, text)
