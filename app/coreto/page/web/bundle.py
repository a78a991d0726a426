"""Joins the modules of a page into one script, and its style sheets into one.

A browser needs most of a second to load a hundred small modules, also from its own computer, and a phone in a
classroom's network needs much longer. Joining them takes milliseconds, so it is done for each request, and there is no
build step.

Each module becomes a function that returns its exports. That gives the same result as `import` only for the forms of
`import` and `export` below, and without cycles; anything else raises `ValueError`.
"""

from __future__ import annotations

import re

from coreto.page.web.static_files import resolve, text_of

JOINED = ("main.js", "main.css", "phone.js", "phone.css")
"""The files that the two pages name."""
_IMPORT = re.compile(r'^import (?:(\{[\w\s,]*\}) from )?"(\.\.?/[\w./-]+)";$', re.MULTILINE)
_DECLARED = re.compile(r"^export ((?:const|class|(?:async )?function) (\w+))", re.MULTILINE)
_LISTED = re.compile(r"\bexport ?\{([\w\s,$]*)\};")
_OTHER = re.compile(r"^(?:import|export)\b.*", re.MULTILINE)
_COMMENT = re.compile(r"^ *(?://.*|/\*\*(?:[^*]|\*(?!/))*\*/)\n", re.MULTILINE)
"""A comment with lines of its own. Without these, the script is a sixth smaller."""
_SHEET = re.compile(r'^@import "(\./[\w./-]+)";$', re.MULTILINE)


def joined(name: str) -> str:
    """Return a style sheet or a module, together with everything that it imports."""
    if name.endswith(".css"):
        return _SHEET.sub(lambda found: text_of(resolve(name, found[1])), text_of(name))
    functions: dict[str, str] = {}
    _add(name, functions, ())
    return "const modules = {};\n" + "".join(functions.values())


def _add(name: str, functions: dict[str, str], importers: tuple[str, ...]) -> None:
    """Add a module after those that it imports."""
    if name in importers:
        raise ValueError(f"modules import each other: {' → '.join((*importers, name))}")
    if name in functions:
        return
    exports: list[str] = []

    def imported(found: re.Match[str]) -> str:
        other = resolve(name, found[2])
        _add(other, functions, (*importers, name))
        return f'const {_as_pattern(found[1])} = modules["{other}"];' if found[1] else ""

    def declared(found: re.Match[str]) -> str:
        exports.append(found[2])
        return found[1]

    def listed(found: re.Match[str]) -> str:
        exports.extend(":".join(reversed(one.split(" as "))) for one in found[1].split(",") if one.strip())
        return ""

    source = text_of(name) if name.endswith(".mjs") else _COMMENT.sub("", text_of(name))  # libraries keep their notices
    body = _LISTED.sub(listed, _DECLARED.sub(declared, _IMPORT.sub(imported, source)))
    if other := _OTHER.search(body):
        raise ValueError(f"{name} cannot be joined with the other modules: {other[0]}")
    functions[name] = f'modules["{name}"] = (() => {{\n{body}\nreturn {{ {", ".join(exports)} }};\n}})();\n'


def _as_pattern(names: str) -> str:
    """Return `{ a: b }` for `{ a as b }`."""
    return names.replace(" as ", ": ")
