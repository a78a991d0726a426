"""The catalogues contain exactly the messages in the code, with translations."""

import ast
import functools
import re
from collections.abc import Iterator
from pathlib import Path
from string import Formatter

from babel.messages.catalog import Catalog
from babel.messages.extract import extract_from_dir
from babel.messages.pofile import read_po

ROOT = Path(__file__).parents[2]
CATALOGUE = ROOT / "app/coreto/texts/locale/pt/LC_MESSAGES/coreto.po"
CALL, F_STRING = re.compile(r"\bN?_\("), re.compile(r"""\b(f|rf|fr)["']""")
"""Only a file with both is worth parsing."""


def spoken() -> set[str]:
    """The messages in the code."""
    keywords: dict[str, None] = dict.fromkeys(("_", "N_"))
    return {str(message) for _file, _line, message, *_ in extract_from_dir(ROOT / "app", keywords=keywords)}


@functools.cache
def translated() -> Catalog:
    """The Portuguese catalogue."""
    with CATALOGUE.open("rb") as file:
        return read_po(file)


def fields(message: str) -> set[str]:
    """The placeholders of a message."""
    return {name for _text, name, *_ in Formatter().parse(message) if name is not None}


def test_translation_catalogue_contains_exactly_the_strings_used_in_the_code():
    listed = {message.id for message in translated() if message.id}
    assert listed == spoken(), "run scripts/messages"


def hidden(tree: ast.Module) -> Iterator[int]:
    """The lines of messages inside f-strings, where the extraction does not look."""
    for text in ast.walk(tree):
        for node in ast.walk(text) if isinstance(text, ast.JoinedStr) else ():
            match node:
                case ast.Call(func=ast.Name(id="_" | "N_"), args=[ast.Constant(), *_]):
                    yield node.lineno


def test_no_translatable_string_is_inside_an_f_string():
    assert list(hidden(ast.parse("""f"{_('here')}: {there}\""""))) == [1]
    sources = {path: path.read_text("utf-8") for path in (ROOT / "app").rglob("*.py")}
    suspects = {path: text for path, text in sources.items() if CALL.search(text) and F_STRING.search(text)}
    assert suspects
    assert not [f"{path.name}:{line}" for path, text in suspects.items() for line in hidden(ast.parse(text))]


def test_every_message_has_a_portuguese_translation():
    assert not [message.id for message in translated() if not message.string or message.fuzzy]


def test_translations_contain_the_placeholders_of_the_message():
    assert not [m.id for m in translated() if m.id and fields(str(m.id)) != fields(str(m.string))]
