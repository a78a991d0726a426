"""How the simulated programs write a message. Inside a program, a message is a dict with `op` and the keys below."""

import json
import struct

import msgpack

TYPES = {
    "op": str, "timestamp": float, "clock": int, "user": str, "channel": str, "text": str, "status": str,
    "channels": [str], "users": [str], "name": str, "rank": int, "servers": [dict], "coordinator": str, "time": float,
    "id": str, "records": [str], "src": str, "dst": str, "what": str, "key": str, "note": str, "number": int,
}  # fmt: skip
"""`note` and `number` are free for variations."""
OPS = ("login", "channels", "channel", "publish", "users", "message", "rank", "list", "heartbeat", "clock", "election",
       "announce", "post", "copy", "snapshot", "other")  # fmt: skip


class Codec:
    """One object serves all programs of a system. `pack` is `spell`, `arrange`, `write`; `unpack` undoes them."""

    def __init__(self, chance):
        self.chance = chance
        self.keys, self.values = self.words()
        self.our_keys = {theirs: ours for ours, theirs in self.keys.items()}
        self.our_values = {theirs: ours for ours, theirs in reversed(self.values.items())}
        self.orders = {}

    def words(self):
        """Return the words on the wire for keys, and for the values of `op` and `status`."""
        return {"op": "type"}, {"channels": "list_channels", "channel": "create_channel", "announce": "coordinator"}

    def protos(self):
        """Return the project's .proto files, by name."""
        return {}

    def pack(self, message):
        """Return the frames."""
        return self.write(self.arrange(self.spell(message)))

    def unpack(self, frames):
        """Only the checker's requests need this: the world hands over the others as they were sent."""
        fields = {self.our_keys.get(key, key): value for key, value in self.flatten(self.read(frames)).items()}
        return fields | {"op": self.our_values.get(fields["op"], fields["op"])}

    def spell(self, message):
        spelled = {}
        for key, value in message.items():
            if key in ("op", "status", "what"):
                value = self.values.get(value, value)  # noqa: PLW2901
            elif key == "servers":
                value = [self.spell(one) if isinstance(one, dict) else one for one in value]  # noqa: PLW2901
            spelled[self.keys.get(key, key)] = value
        return spelled

    def arrange(self, fields):
        return fields

    def flatten(self, value):
        return value

    def write(self, value):
        return [msgpack.packb(value)]

    def read(self, frames):
        return msgpack.unpackb(frames[-1])

    # For variations that write fields by position.

    def in_order(self, fields):
        self.orders.setdefault((str(fields[self.keys["op"]]), len(fields)), list(fields))
        return list(fields.values())

    def by_order(self, values):
        keys = self.orders.get((str(values[0]), len(values)), [self.keys["op"]])
        return dict(zip(keys, values, strict=False))


class Envelope:
    """The names of the 2025 assignment."""

    def words(self):
        return {"op": "service", "text": "message", "name": "user", "servers": "list"}, {"ok": "OK", "error": "erro"}

    def spell(self, message):
        renamed = {"announce": "election", "post": "publish"}.get(message.get("op"))
        return super().spell(message | {"op": renamed} if renamed else message)

    def arrange(self, fields):
        return {"service": fields.pop("service"), "data": fields}

    def unpack(self, frames):
        message = super().unpack(frames)
        return message | {"user": message.get("name")}

    def flatten(self, value):
        return {"service": value["service"], **value["data"]}


class Json:
    def write(self, value):
        return [json.dumps(value).encode()]

    def read(self, frames):
        return json.loads(frames[-1])


class Protobuf:
    """Fields get their numbers by chance, and zero is left out. `kind` is `text`, `enum` or `oneof`."""

    kind, has_schema = "text", False
    OUTER = ("timestamp", "clock")

    def __init__(self, chance):
        super().__init__(chance)
        self.numbers = dict(zip(TYPES, chance.sample(range(1, len(TYPES) + 1), len(TYPES)), strict=True))
        self.members = {op: place + len(TYPES) + 1 for place, op in enumerate(OPS)}
        self.by_number = {number: key for key, number in self.numbers.items()}

    def protos(self):
        def line(key):
            is_list, kind = (True, TYPES[key][0]) if isinstance(TYPES[key], list) else (False, TYPES[key])
            name = {str: "string", float: "double", int: "int64", dict: "Entry"}[kind]
            name = "Kind" if key == "op" and self.kind == "enum" else name
            return f"{'repeated ' * is_list}{name} {self.keys.get(key, key)} = {self.numbers[key]};"

        words = [self.values.get(op, op) for op in OPS]
        text = f'syntax = "proto3"; message Entry {{ {line("name")} {line("rank")} }}'
        if self.kind == "oneof":
            members = " ".join(f"Body {word}_ = {self.members[op]};" for op, word in zip(OPS, words, strict=True))
            text += f"message Body {{ {' '.join(line(key) for key in TYPES if key not in ('op', *self.OUTER))} }}"
            text += f"message Frame {{ {' '.join(map(line, self.OUTER))} oneof body {{ {members} }} }}"
        else:
            text += f"enum Kind {{ {' '.join(f'{word.upper()} = {place};' for place, word in enumerate(words))} }}"
            text += f"message Frame {{ {' '.join(map(line, TYPES))} }}"
        return {"wire.proto": text.encode()} if self.has_schema else {}

    def pack(self, message):
        op, fields = message["op"], dict(message)
        if self.kind == "enum":
            fields["op"] = OPS.index(op)
        if self.kind != "oneof":
            return [self.fields(fields)]
        del fields["op"]
        outer = {key: fields.pop(key) for key in self.OUTER if key in fields}
        return [self.fields(outer) + nested(self.members[op], self.fields(fields))]

    def fields(self, fields):
        raw = b""
        for key, values in sorted(fields.items(), key=lambda item: self.numbers[item[0]]):
            number = self.numbers[key]
            for value in values if isinstance(values, list) else [values] if values else []:
                if isinstance(value, dict):
                    raw += nested(number, self.fields(value))
                elif isinstance(value, str):
                    word = self.values.get(value, value) if key in ("op", "status", "what") else value
                    raw += nested(number, word.encode())
                elif isinstance(value, float):
                    raw += varint(number << 3 | 1) + struct.pack("<d", value)
                else:
                    raw += varint(number << 3) + varint(value)
        return raw

    def unpack(self, frames):
        message = {"op": 0} if self.kind == "enum" else {}
        for number, value in split(frames[-1]):
            rows = [(number, value)]
            if number not in self.by_number:
                message["op"], rows = OPS[number - len(TYPES) - 1], split(value)
            message |= {self.by_number[at]: one.decode() if isinstance(one, bytes) else one for at, one in rows}
        op = message["op"]
        return message | {
            "op": OPS[op] if self.kind == "enum" else op if self.kind == "oneof" else self.our_values.get(op, op)
        }


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def nested(number, raw):
    return varint(number << 3 | 2) + varint(len(raw)) + raw


def split(raw):
    stream = iter(raw)

    def number(first):
        return first if first < 128 else first & 127 | number(next(stream)) << 7

    def take(count):
        return bytes([next(stream) for _byte in range(count)])

    for first in stream:
        tag = number(first)
        if tag & 7 == 1:
            yield tag >> 3, struct.unpack("<d", take(8))[0]
        else:
            value = number(next(stream))
            yield tag >> 3, take(value) if tag & 7 == 2 else value
