"""Adapts error messages for users of `LocalCluster`.

The launcher's messages suggest command-line flags, such as `--data`. A Python program has no such flags, so they are
replaced with the matching arguments of `LocalCluster`.
"""

from __future__ import annotations

import re

_PORT_FLAGS = ("--base-port", "--bind", "--frontend", "--backend", "--xsub", "--xpub")
_ARGUMENT_OF_FLAG = {
    "--data": "`data`",
    "--ephemeral": "`data=None`",
    "--servers": "`servers`",
    **dict.fromkeys(_PORT_FLAGS, "`base_port`"),
}
_COMMAND_OR_FLAG = re.compile(r"`[^`]*`|(?<=\s)--[a-z-]+")


def with_arguments_for_flags(text: str) -> str:
    """Turn "choose another folder with --data" into "… with `data`". A whole command in backquotes stays."""
    return _COMMAND_OR_FLAG.sub(lambda match: _ARGUMENT_OF_FLAG.get(match[0], match[0]), text)
