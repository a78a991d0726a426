"""Generates the JSON Schema of every message (`coreto schema`).

Servers exchange their structs as they are. Requests, replies and publications have the form of the course protocol
(protocol.md §2 and §3), so their schemas are built around the structs' fields. The document as a whole accepts any
request.
"""

from __future__ import annotations

from typing import Any, get_args

import msgspec

from coreto.wire import broker_messages, peer, publication, services
from coreto.wire.limits import REQUEST_ID_CHARACTERS
from coreto.wire.name_codes import NAME_CODE

Schema = dict[str, Any]

TEXT: Schema = {"type": "string"}
FILLED: Schema = {"type": "string", "minLength": 1}
COUNT: Schema = {"type": "integer", "minimum": 0}
STAMPS: Schema = {
    "timestamp": {"type": ["number", "string"], "description": "Unix seconds or milliseconds, or ISO 8601"},
    "clock": {**COUNT, "description": "The sender's Lamport clock"},
}
OPTIONS: Schema = {
    "id": {**TEXT, "maxLength": REQUEST_ID_CHARACTERS, "description": "Makes it safe to repeat a write"},
    "level": {"enum": list(get_args(services.Level))},
    "min_index": COUNT,
    "entrances": {"type": "boolean", "description": "Asks for the addresses of the servers"},
    NAME_CODE: {**TEXT, "description": "The code of the user's name, if the name is protected"},
}
SERVICE_KEYS = ("service", "action", "type")
"""The key that names the service, and its aliases."""
ALIASES = {
    "user": ("username", "src", "from"),
    "channel": ("name",),
    "message": ("content", "text"),
    "src": ("user", "username", "from"),
    "dst": ("to",),
    "server": ("name",),
}
"""The other keys under which a required field may be sent."""


def schema() -> Schema:
    """Return one JSON Schema document with all messages and their shared components."""
    requests = get_args(services.AnyRequest)
    families = {"peers": get_args(peer.AnyPeerMessage), "backend": get_args(broker_messages.AnyBackendMessage)}
    types = [kind for family in families.values() for kind in family]
    schemas, structs = msgspec.json.schema_components(
        [*types, *requests, publication.Publication], ref_template="#/$defs/{name}"
    )
    found = iter(schemas)
    inner = {name: [next(found) for _kind in family] for name, family in families.items()}
    sent = {
        f"Request.{kind.__struct_config__.tag}": _request(kind, structs[next(found)["$ref"].rpartition("/")[2]])
        for kind in requests
    }
    answered = {"Reply": _reply(), "Published": _publication(), "Announced": _announcement()}
    document = {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Coreto",
        "anyOf": _references(*sent),
        "requests": _references(*sent),
        "replies": _references("Reply"),
        "publications": _references("Published"),
        "announcements": _references("Announced"),
        **inner,
        "$defs": {**structs, **sent, **answered},
    }
    return dict(msgspec.json.decode(msgspec.json.encode(document)))


def _references(*names: str) -> list[Schema]:
    return [{"$ref": f"#/$defs/{name}"} for name in names]


def _map(properties: Schema, *required: str) -> Schema:
    return {"type": "object", "properties": properties, "required": list(required)}


def _request(kind: type[services.Request], struct: Schema) -> Schema:
    tag = kind.__struct_config__.tag_field
    fields = {name: field for name, field in struct["properties"].items() if name != tag}
    wanted = [(name, *ALIASES.get(name, ())) for name in struct["required"] if name != tag]
    if kind is services.ChangeChannel:
        del fields["change"], fields["text"]
        wanted.remove(("change",))
        fields |= {"topic": TEXT, "rename": FILLED, "remove": {"type": "boolean"}}
    for keys in wanted:
        fields |= dict.fromkeys(keys, FILLED if fields[keys[0]] == TEXT else fields[keys[0]])
    if kind is services.ChangeChannel:
        wanted.append(("topic", "rename", "remove"))
    if kind in (services.Protect, services.Claim):
        wanted.append((NAME_CODE,))
    if kind is services.History:
        wanted.append(("channel", *ALIASES["channel"], "user", *ALIASES["user"]))
    data = _map({**STAMPS, **OPTIONS, **fields})
    if wanted:
        data["allOf"] = [{"anyOf": [{"required": [key]} for key in keys]} for keys in wanted]
    service = {key: {"enum": [kind.__struct_config__.tag]} for key in SERVICE_KEYS}
    envelope = {**_map({**service, "data": data}, "data"), "anyOf": [{"required": [key]} for key in SERVICE_KEYS]}
    return {"description": struct.get("description", ""), **envelope}


def _reply() -> Schema:
    failure = {"description": TEXT, "code": TEXT, "rule": TEXT}
    data = _map({"status": TEXT, **failure, **STAMPS}, *STAMPS)
    envelope = _map({"service": TEXT, "data": data, **STAMPS}, "service", "data", *STAMPS)
    return {"description": "The reply to any request. `data` also has the fields of its service.", **envelope}


def _publication() -> Schema:
    def of(service: str, sort: str, *names: str) -> Schema:
        core = {**dict.fromkeys((*names, "message"), TEXT), "type": {"const": sort}, **STAMPS}
        own = {"service": {"const": service}, "seq": COUNT, "index": COUNT, "id": TEXT, "data": _map(core, *core)}
        return _map({**core, **own}, *core, *own)

    return {
        "description": "The second frame of a publication; the first is its channel, or the user who receives it.",
        "anyOf": [of("publish", "channel", "user", "channel"), of("message", "private", "src", "dst")],
    }


def _announcement() -> Schema:
    core = {"coordinator": TEXT, "rank": COUNT, "epoch": COUNT, **STAMPS}
    own = {"service": {"const": "election"}, "data": _map(core, *core)}
    return {"description": "The second frame on the topic `servers`.", **_map({**core, **own}, *core, *own)}
