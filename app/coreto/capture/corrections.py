"""What the user knows better than the inference: the table `[tap]` of a `check.toml`."""

from __future__ import annotations

from typing import Literal

import msgspec

Role = Literal["client", "broker", "proxy", "reference", "server", "unknown"]
Act = Literal[
    "login", "users", "list", "create", "publish", "direct", "rank", "servers", "heartbeat", "time", "election", "copy",
    "post", "announcement", "",
]  # fmt: skip
"""What a message is for. `list` is that of the channels, and `servers` that of the reference."""


class Corrections(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Each value that is given replaces a guess."""

    lamport: str | int | None = None
    """The name or number of the field with the Lamport value; an empty string if there is none."""
    format: Literal["", "msgpack", "json", "protobuf", "cbor", "bson", "pickle", "text", "bytes"] = ""
    election_topic: str = "servers"
    coordinator_field: str | int = ""
    """The name or number of the field of an announcement that names the coordinator."""
    kind_field: str | int = ""
    """The name or number of the field that says what a message is for."""
    text_field: str | int = ""
    """The name or number of the field of a request to publish that has its text."""
    kinds: dict[str, Act] = {}
    """What the messages of a kind are for."""
    roles: dict[str, Role] = {}
    """Roles by the name or address of a host."""
    names: dict[str, str] = {}
    """Names by address."""


def key_of(field: str | int) -> str:
    """Return the key under which `payloads.leaves` lists a field that the user wrote as `data.clock` or `6`."""
    last = str(field).rpartition(".")[2]
    return str(field) if last.isdigit() else last
