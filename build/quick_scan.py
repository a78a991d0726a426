"""Shortens the time that PyInstaller takes to find a program's modules, without changing what it finds.

It disassembles every function of every module, but looks only for imports and for global names. Few functions have
either, and their opcodes show that far sooner than `dis` does. Like `loading`, this patches a private part of
PyInstaller.
"""

import dis
from collections.abc import Iterator
from types import CodeType

WANTED_OPCODES = frozenset(
    dis.opmap[name] for name in ("IMPORT_NAME", "STORE_NAME", "STORE_GLOBAL", "DELETE_NAME", "DELETE_GLOBAL")
)


def wanted_instructions(code: CodeType) -> Iterator[dis.Instruction]:
    """Replaces `iterate_instructions` in PyInstaller's `modulegraph.util`."""
    opcodes = code.co_code[::2]
    if not WANTED_OPCODES.isdisjoint(opcodes):
        yield from (each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG")
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from wanted_instructions(constant)
