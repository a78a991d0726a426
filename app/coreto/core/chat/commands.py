"""Turns the write of a client into a command of the log. Only the coordinator does this; `chat` applies the command on
every server. `wire.log.Command` has a table of what `user`, `target` and `text` mean for each kind.

To keep the log small, a message gets the simplest class that is enough:

- `Command`: no further fields;
- `SourcedCommand`: also `machine`, the address of the sender's computer;
- `MarkedCommand`: also whether the teacher wrote it, and whether it is private.
"""

from __future__ import annotations

from coreto.core.chat.channels import has_channel_row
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
    """Return the command for a write. `key` identifies the write among the broker's copies (see `deduplication`).

    What depends on the present state is decided here, and stored in the command. For example, a message stays private
    even if its receiver's name is freed later.
    """
    request = incoming.request
    request_id = incoming.id
    by_teacher = incoming.source == TEACHER
    machine = "" if by_teacher else incoming.source
    # Hot path: for the most frequent write, `isinstance` is several times as fast as `match`.
    if isinstance(request, PublishText):
        user = request.user
        if chat.owners.is_teacher(user):
            return MarkedCommand(
                "publish", key, request_id, user, request.channel, request.message, machine, by_teacher=True
            )
        return _plain_command("publish", key, request_id, user, request.channel, request.message, machine)
    match request:
        case DirectText(user, target, text):
            is_teacher = chat.owners.is_teacher(user)
            is_private = chat.owners.is_protected(target)
            if is_teacher or is_private:
                return MarkedCommand("message", key, request_id, user, target, text, machine, is_teacher, is_private)
            return _plain_command("message", key, request_id, user, target, text, machine)
        case Login(user):
            return _plain_command("login", key, request_id, user, _login_target(user, chat), "", machine)
        case Protect(user):
            target = _login_target(user, chat)
            return MarkedCommand("protect", key, request_id, user, target, incoming.code_hash, machine, by_teacher)
        case Claim(user):
            return SourcedCommand("claim", key, request_id, user, "", incoming.code_hash, machine)
        case CreateChannel(channel, user):
            return ChannelCommand("channel", key, request_id, user, channel, uses_ids=True, machine=machine)
        case ChangeChannel():
            return _channel_change_command(request, key, incoming, chat)
        case MarkPlace(user, place, read, joined):
            return PlaceCommand("place", key, request_id, user, place, read=read, joined=joined, uses_ids=True)
        case Moderate():
            return _moderate_command(request, key, incoming, log)
        case _:
            raise AssertionError(f"not a write: {request!r}")


def _channel_change_command(request: ChangeChannel, key: RequestKey, incoming: Incoming, chat: Chat) -> ChannelCommand:
    """`keeps_creator` and `uses_ids` are true in every new command. They are false only in the entries of earlier
    releases, which are applied by the rules of their time."""
    machine = "" if incoming.source == TEACHER else incoming.source
    by_teacher = incoming.source == TEACHER or chat.owners.is_teacher(request.user)
    # A topic that the teacher sets is pinned: only the teacher can replace it.
    pins = by_teacher and request.change == "topic" and request.text != ""
    return ChannelCommand(
        "change_channel",
        key,
        incoming.id,
        user=request.user,
        target=request.channel,
        text=request.text,
        change=request.change,
        keeps_creator=True,
        uses_ids=True,
        machine=machine,
        by_teacher=by_teacher,
        pins=pins,
    )


def _moderate_command(request: Moderate, key: RequestKey, incoming: Incoming, log: ReplicatedLog) -> ModerateCommand:
    target = request.user
    text = incoming.code_hash if request.action == "code" else ""
    if request.action == "mute_author":
        target, text = _author_at(request.number, log)
    return ModerateCommand(
        "moderate",
        key,
        incoming.id,
        target=target,
        text=text,
        action=request.action,
        number=request.number,
        hides_newcomers=request.action == "close",
    )


def _login_target(user: str, chat: Chat) -> str:
    """Return the `target` of a login: usually empty, but the user's name if a channel has had that name.

    It permits the user to take the name of a renamed or deleted channel. Earlier releases refused such a login, and
    their entries, which lack the permission, must be refused again when the log is replayed.
    """
    return user if has_channel_row(chat.tables, user) else ""


def _author_at(index: int, log: ReplicatedLog) -> tuple[str, str]:
    """Return the user and the computer of the message at a log index; empty strings if there is none."""
    command = log.entries_in_batch_of(index)[index].body if index <= log.last.index else None
    if not isinstance(command, Command) or command.kind not in ("publish", "message"):
        return "", ""
    machine = command.machine if isinstance(command, SourcedCommand) else ""
    return command.user, machine


def _plain_command(
    kind: CommandKind, key: RequestKey, request_id: str, user: str, target: str, text: str, machine: str
) -> Command:
    if machine:
        return SourcedCommand(kind, key, request_id, user, target, text, machine)
    return Command(kind, key, request_id, user, target, text)
