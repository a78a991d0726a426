"""What a lesson does with the cluster: it runs a card's lines, and reads the chat that a card shows."""

import asyncio
import secrets
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import msgspec

from coreto.client.chat import NetworkChat
from coreto.client.client import Client
from coreto.client.errors import ClientError
from coreto.client.refusals import with_translated_note
from coreto.commands.errors import ChatError
from coreto.commands.interpreter.parse import is_command, parse
from coreto.texts import speaking
from coreto.web.chat.shared_state import HOME_CHANNEL
from coreto.web.chat.tab_connections import message_data
from coreto.web.server.prompt_route import TabPrompts
from coreto.web.server.routes import Answer, Route, RouteCall, ServerPart
from coreto.web.teaching.card_state import Index, MessageOutcome
from coreto.web.teaching.experiment import LineResult
from coreto.wire.publication import Publication, read_history_row

PROMPT_NAME = "lesson"
"""Too short to be the name of a browser tab."""
MESSAGES_SHOWN = 20
SCANNED_MAX = 5_000
"""Maximum messages that are searched for one that a card's message has overtaken."""


class ChatPicture(msgspec.Struct, frozen=True):
    """A request for the messages that a card shows. They are all in the public channel to which cards write."""

    index: Index = 0
    """The log index of the card's message, or 0."""
    is_last: bool = False
    """Whether to leave out later messages."""
    by_clock: bool = False


class LessonCluster(ServerPart):
    """Acts as the teacher, whichever tab has asked."""

    def __init__(self, prompts: TabPrompts, chat: NetworkChat) -> None:
        self._prompts = prompts
        self._chat = chat
        # Two threads, because a write may wait for a majority while a screen reads.
        self._writer = ThreadPoolExecutor(1, "coreto-lesson-write")
        self._reader = ThreadPoolExecutor(1, "coreto-lesson-read")

    def routes(self) -> Iterator[Route]:
        yield Route("POST", "/present/chat", "watch", self._chat_picture)

    def close(self) -> None:
        self._chat.cancel_background()
        self._chat.give_up(for_good=True)
        self._writer.shutdown(cancel_futures=True)
        self._reader.shutdown(cancel_futures=True)
        self._chat.close()

    async def run_line(self, line: str, user: str, lang: str) -> LineResult:
        if not is_command(line):
            text = line[1:] if line.startswith("//") else line
            return LineResult(line, outcome=await asyncio.wrap_future(self._writer.submit(self._write, text, user)))
        try:
            with speaking(lang):
                command = parse(line).command.name
        except ChatError as error:
            return LineResult(line, error=str(error))
        if command == "show":  # it changes how each screen draws the chat
            return LineResult(line, command)
        answer = await self._prompts.run(PROMPT_NAME, "teach", line, lang, secrets.token_hex(), "", is_script=True)
        return LineResult(line, command, answer.get("error", ""))

    def _write(self, text: str, user: str) -> MessageOutcome:
        def publish(channel: str) -> dict[str, Any]:
            return self._chat.ask("publish", user=user, channel=channel, message=text, id=secrets.token_hex(16))

        try:
            reply = _in_home_channel(publish, self._chat)
        except ClientError as error:
            return MessageOutcome(text, error.code or "unknown", user=user)
        return MessageOutcome(text, index=reply["index"], user=user)

    async def _chat_picture(self, call: RouteCall) -> Answer:
        picture = call.body(ChatPicture)

        def read(channel: str) -> dict[str, Any]:
            messages = [message_data(message, reader="") for message in self._read(picture, channel)]
            return {"channel": channel, "messages": messages}

        try:
            return await asyncio.wrap_future(self._reader.submit(_in_home_channel, read, self._chat.background))
        except ClientError as error:
            return {"messages": []} if error.rule == "channel_unknown" else {"error": str(error)}

    def _read(self, picture: ChatPicture, channel: str) -> list[Publication]:
        """Return the messages in the order of the log."""
        history = partial(self._chat.background.history, channel=channel)
        own = self._message_at(picture.index, channel)
        if own is None:
            return history(limit=MESSAGES_SHOWN)
        messages = history(limit=MESSAGES_SHOWN, before=own.seq + 1 if picture.is_last else None)
        if all(message.index != own.index for message in messages):
            return [own, *messages]
        if not picture.by_clock or any(message.time > own.time for message in messages):
            return messages
        # A busy class has filled the picture while the clocks were back. Only an older message shows the disorder.
        older = history(limit=SCANNED_MAX, before=messages[0].seq)
        overtaken = [message for message in older if message.time > own.time]
        return overtaken[-1:] + messages

    def _message_at(self, index: int, channel: str) -> Publication | None:
        if not index:
            return None
        page = self._chat.background.ask("history", channel=channel, after_index=index - 1, limit=1)
        rows: list[dict[str, Any]] = page["messages"]
        if not rows or rows[0]["index"] != index:
            return None
        return read_history_row(channel, with_translated_note(rows[0]), direct=False)


def _in_home_channel(request: Callable[[str], dict[str, Any]], client: Client) -> dict[str, Any]:
    """Make a request about the channel to which cards write. The teacher may have renamed it."""
    try:
        return request(HOME_CHANNEL)
    except ClientError as error:
        if error.rule != "channel_unknown":
            raise
        new_name = client.renamed_channels().get(HOME_CHANNEL)
        if new_name is None:
            raise
    return request(new_name)
