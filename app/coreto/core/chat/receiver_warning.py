"""Warns the sender of a direct message if the receiver's name may have changed hands.

The warning is a refusal, so it comes before the message is stored. Only a request with `warn` gets it, and the same
request without `warn` sends the message. That message ends the warnings, until the name changes hands again.
"""

from __future__ import annotations

from coreto.core.chat.chat import Chat
from coreto.core.consensus.log import ReplicatedLog
from coreto.wire.log import MarkedCommand
from coreto.wire.refusal import RefusalError
from coreto.wire.services import TEACHER, DirectText

INSPECTED_MAX = 100
"""Maximum messages of a conversation among which the sender's last one is looked for."""


def warn_about_receiver(request: DirectText, source: str, chat: Chat, log: ReplicatedLog) -> None:
    """Raise `RefusalError` if the sender, at the computer `source`, has not been warned yet."""
    owners, dst = chat.owners, request.dst
    is_admitted = owners.is_admitted(dst)
    if dst == request.src or not (is_admitted or owners.was_freed(dst)):
        return
    index = _last_message(request, chat)
    last = log.entries_in_batch_of(index)[index].body if index else None
    if not owners.is_protected(dst):
        if isinstance(last, MarkedCommand) and last.is_private:
            raise RefusalError("receiver_changed", user=dst)
    elif not is_admitted:
        if index < owners.since(dst):
            raise RefusalError("receiver_changed", user=dst)
    # The same classmate may have had the sender's name too, so only a message from this computer counts.
    elif index < owners.since(dst) or getattr(last, "machine", "") != ("" if source == TEACHER else source):
        raise RefusalError("receiver_admitted", user=dst)


def _last_message(request: DirectText, chat: Chat) -> int:
    """Return the log index of the sender's last message to the receiver, or 0."""
    pair, key = tuple(sorted((request.src, request.dst))), chat.messages_key(request.dst)
    for (*_pair, index), (seq,) in chat.tables.scan("conversations", pair, limit=INSPECTED_MAX, reverse=True):
        if chat.tables.get("messages", (key, int(seq))) == (index,):
            return int(index)
    return 0
