"""The forms in which `/export` writes a conversation. The extension of the file chooses one."""

from __future__ import annotations

import html
import json
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple

from coreto.output.control_characters import visible, visible_lines
from coreto.output.dates import with_zone
from coreto.output.json_data import message_data
from coreto.output.results import ChatMessage
from coreto.output.spreadsheet import table_csv
from coreto.texts.html_page import html_start

_STYLE = """<style>
body { font: 1rem/1.4 system-ui, sans-serif; max-width: 50rem; margin: 2rem auto; padding: 0 1rem }
time { color: #666; font-size: .85em }
p { overflow-wrap: anywhere; white-space: pre-wrap }
</style>"""


class ExportForm(NamedTuple):
    """Writes a file in parts, so that only one page of messages is in memory."""

    page: Callable[[Iterable[ChatMessage]], str]
    begin: Callable[[str], str] = lambda _place: ""


def form_of(path: Path) -> ExportForm:
    match path.suffix.lower():
        case ".json" | ".jsonl":
            return ExportForm(_lines(_as_json))
        case ".csv":  # without the byte order mark, Excel garbles accents
            return ExportForm(_as_csv, lambda _place: "\ufefftime,place,user,message\n")
        case ".html" | ".htm":
            return ExportForm(_lines(_as_html), _html_heading)
        case _:
            return ExportForm(_lines(_as_text))


def _lines(write: Callable[[ChatMessage], str]) -> Callable[[Iterable[ChatMessage]], str]:
    return lambda messages: "".join(f"{write(spoken)}\n" for spoken in messages)


def _as_json(spoken: ChatMessage) -> str:
    return json.dumps(message_data(spoken), ensure_ascii=not spoken.message.isprintable())


def _as_text(spoken: ChatMessage) -> str:
    return f"{with_zone(spoken.time)} {visible(spoken.user)}: {visible(spoken.message)}"


def _html_heading(place: str) -> str:
    return html_start(visible(place), _STYLE) + f"<h1>{html.escape(visible(place))}</h1>\n"


def _as_html(spoken: ChatMessage) -> str:
    user, text = html.escape(visible(spoken.user)), html.escape("\n".join(visible_lines(spoken.message)))
    return f"<p><time>{with_zone(spoken.time)}</time> <b>{user}</b>\n{text}</p>"


def _as_csv(messages: Iterable[ChatMessage]) -> str:
    return table_csv((with_zone(each.time), each.conversation, each.user, visible(each.message)) for each in messages)
