"""Converts results and errors into data for programs. The keys are the same in every language.

    Done      {"done": sentence}
    Rows      {"title": …, "rows": [{key: value}]}
    Facts     {"title": …, "facts": {key: value}}
    Drawing   {"title": …, "drawing": [line]}
    Messages  {"title": …, "messages": [message]}
    Sent      {"done": sentence, "message": message}
    Leave     {"leave": true}
    an error  {"error": sentence, "status": exit status, "code": error code}

After a login, Done and Messages also have a "greeting".
A message is {"place", "user", "message", "time", "direct", "confirmed", "clock"}, with "by_teacher" and "private" if
they are true.
"""

from __future__ import annotations

import json
from typing import Any

from coreto.output.results import Done, Drawing, Facts, Leave, Messages, Result, Rows, Sent, Spoken
from coreto.texts import ExplainedError


def data_of(result: Result) -> dict[str, Any]:
    match result:
        case Done():
            return {"done": result.text, **_greeting(result)}
        case Rows():
            keys = [column.key for column in result.columns]
            rows = [dict(zip(keys, row, strict=True)) for row in result.rows]
            return {"title": result.title, "rows": rows, **({"facts": result.facts} if result.facts else {})}
        case Facts():
            return {"title": result.title, "facts": {fact.key: fact.value for fact in result.facts}}
        case Drawing():
            return {
                "title": result.title,
                "drawing": [f"{line.lanes}  {line.description}".rstrip() for line in result.lines],
            }
        case Messages():
            messages = [message_data(item) for item in result.messages]
            return {"title": result.title, "messages": messages, **_greeting(result)}
        case Sent():
            return {"done": result.text, "message": {**message_data(result.spoken), "seq": result.seq}}
        case Leave():
            return {"leave": True}


def _greeting(result: Done | Messages) -> dict[str, str]:
    return {"greeting": result.greeting} if result.greeting else {}


def message_data(spoken: Spoken) -> dict[str, Any]:
    keys = ("place", "user", "message", "time", "direct", "confirmed", "clock")
    marks = {mark: True for mark in ("by_teacher", "private") if getattr(spoken, mark)}
    return {key: getattr(spoken, key) for key in keys} | marks


def error_data(error: Exception, status: int) -> dict[str, Any]:
    """Return an error and its exit status as data."""
    code = error.code if isinstance(error, ExplainedError) else ""
    return {"error": str(error), "status": status, **({"code": code} if code else {})}


def as_json(data: dict[str, Any]) -> str:
    """Return data as one line of JSON. Lone surrogates become escapes."""
    line = json.dumps(data, ensure_ascii=False)
    return line if line.isprintable() else json.dumps(data)
