"""The checker's copy of a request has its test name wherever the original has the bot's name, or it is not sent."""

import random
from types import SimpleNamespace

import msgpack
import pytest

from coreto.projects.check.system.marked_requests import name_changes, repeated_request
from coreto.projects.tap.formats.payloads import read_payload
from coreto.projects.tap.meaning.content import Message
from tests.projects.tap.bodies import decoder
from tests.support.repetitions import repetitions

OLD_NAME, NEW_NAME = "robo_bia", "qz0007"
KEYS = ("user", "sender", "args", "data", "owner", "extra")


def random_fields(chance, depth=0):
    """Return a message as {key: (kind, content)}. A text is None where the name goes."""

    def text():
        return chance.choice([None, None, "login", "sala_um"])

    def field():
        kind = chance.choice(["text", "text", "map", "list", *["message"] * (depth < 2)])
        if kind == "message":
            return kind, random_fields(chance, depth + 1)
        if kind == "map":
            return kind, {key: ("text", text()) for key in chance.sample(KEYS, chance.randint(1, 3))}
        return kind, [text() for _ in range(chance.randint(2, 3))] if kind == "list" else text()

    return {key: field() for key in chance.sample(KEYS, chance.randint(1, 3))}


def plain(fields, name):
    def value(kind, content):
        if kind == "list":
            return [text or name for text in content]
        return content or name if kind == "text" else plain(content, name)

    return {key: value(*field) for key, field in fields.items()}


def as_protobuf(fields, name):
    def delimited(number, data):
        length = [len(data)] if len(data) < 128 else [len(data) & 127 | 128, len(data) >> 7]
        return bytes([number << 3 | 2, *length]) + data

    def values(kind, content):
        if kind == "map":
            return [delimited(1, key.encode()) + delimited(2, *values(*entry)) for key, entry in content.items()]
        if kind == "message":
            return [as_protobuf(content, name)]
        return [(text or name).encode() for text in (content if kind == "list" else [content])]

    return b"".join(delimited(n, data) for n, field in enumerate(fields.values(), 1) for data in values(*field))


def schema_of(fields, type_name="Request"):
    lines = []
    for number, (key, (kind, content)) in enumerate(fields.items(), 1):
        inner_name = f"{type_name}{number}"
        types = {"text": "string", "list": "repeated string", "map": "map<string, string>", "message": inner_name}
        lines += [schema_of(content, inner_name)] if kind == "message" else []
        lines.append(f"{types[kind]} {key} = {number};")
    return f"message {type_name} {{ {' '.join(lines)} }}"


def has_name_in_a_list(fields):
    return any(
        None in content if kind == "list" else kind == "message" and has_name_in_a_list(content)
        for kind, content in fields.values()
    )


def request_with(body, protobuf):
    host = SimpleNamespace(name="bot")
    payload = read_payload(body, protobuf)
    ends = {"sender": host, "receiver": host, "author": host}
    content = {"frames": [body], "body": body, "payload": payload, "leading": (), "parts": (payload,)}
    return Message(SimpleNamespace(number=1, time=1.8e9, origin=None, **ends, **content))


@pytest.mark.parametrize("format_name", ["msgpack", "protobuf", "protobuf without a schema"])
def test_replayed_request_has_the_user_name_replaced_everywhere_or_is_not_sent(format_name):
    encode = (lambda fields, name: msgpack.packb(plain(fields, name))) if format_name == "msgpack" else as_protobuf
    sent_count = 0
    for seed in range(repetitions(300)):
        # The number 9 tells the outermost type from the inner ones.
        fields = {"name": ("text", None), **random_fields(random.Random(seed))}
        fields |= {f"pad{number}": ("text", "login") for number in range(len(fields), 9)}
        request = request_with(encode(fields, OLD_NAME), decoder(schema_of(fields) * (format_name == "protobuf")))
        changes = name_changes(request, OLD_NAME, NEW_NAME)
        if changes is None:
            assert has_name_in_a_list(fields) or format_name == "protobuf without a schema", seed
        else:
            assert repeated_request(request, 1, request.time, changes) == [encode(fields, NEW_NAME)], seed
            sent_count += 1
    assert sent_count > repetitions(50)
