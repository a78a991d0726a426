"""Checks names and message texts, and returns them in canonical form (docs/design/protocol.md §3, "Names").

Names are normalised before they enter the log, and not when it is applied. Unicode tables differ between computers, so
servers could otherwise derive different states from the same log (docs/design/replication.md §7).

Two different names must not look the same. So every kind of space becomes a plain space, a letter and its accent become
one character, and invisible characters are refused unless they are part of an emoji.
"""

import re
import unicodedata
from functools import lru_cache
from itertools import filterfalse

from coreto.wire.limits import NAME_CHARACTERS, TEXT_BYTES, UNREADABLE
from coreto.wire.refusal import RefusalError

RESERVED = frozenset({"servers", "replica", "replicate", "replication"})
"""The topics on which servers publish to each other. No user or channel may have one as its name."""

NAME_CACHE_SIZE = 8_192
"""Size of the cache of checked names."""

_UNSAFE_CATEGORIES = frozenset({"Cc", "Cs", "Zl", "Zp"})
"""Control characters, lone surrogates, line and paragraph separators."""
_INVISIBLE_CATEGORIES = _UNSAFE_CATEGORIES | {"Cf"}
"""Unsafe characters, and format characters, which are invisible or reverse the direction of the text."""
_BLANK = re.compile("[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u2800\u3164\ufe00-\ufe0f\uffa0\U000e0100-\U000e01ef]")
"""Invisible letters, marks and symbols (Default_Ignorable_Code_Point, and the empty Braille pattern)."""
_AS_EMOJI = "\ufe0f"
"""Variation selector 16, which shows a symbol as an emoji."""
_JOINER = "\u200d"
_KEYCAP = "\u20e3"
_SYMBOLS = frozenset({"So", "Sk"})
"""The Unicode categories of emoji and their modifiers."""

_TEXT_CONTROLS = frozenset("\n\t")

BARE_LETTERS_MIN = 3
"""A shorter name counts as a mention only with @ in front, because it is often an ordinary word (for example `de`)."""

_DECOMPOSITION_MAX = 4
"""NFC joins at most this many characters into one."""
_NOT_ASCII = re.compile(r"[^\x00-\x7f]{1,32}")
"""Short runs, because normalising sorts adjacent accents in quadratic time."""


def clean_name(value: str) -> str:
    """Return `value` trimmed and in Unicode's normal form NFC; raise `RefusalError` if it is not allowed. Long values
    bypass the cache, so that they cannot fill the memory."""
    return _clean_name_cached(value) if len(value) <= NAME_CHARACTERS else _clean_name(value)


def _clean_name(value: str) -> str:
    name = "".join(map(_plain_space, value)).strip(" ")
    # Normalising many accents takes quadratic time, and can't make a much longer name short enough.
    if len(name) <= NAME_CHARACTERS * _DECOMPOSITION_MAX:
        name = unicodedata.normalize("NFC", name)
    if not name:
        raise RefusalError("name_empty")
    if len(name) > NAME_CHARACTERS:
        raise RefusalError("name_long", limit=NAME_CHARACTERS)
    if not (name.isascii() and name.isprintable()) and _has_invisible_character(name):
        raise RefusalError("name_characters")
    if name in RESERVED:
        raise RefusalError("name_reserved", name=name)
    return name


def _plain_space(character: str) -> str:
    return " " if unicodedata.category(character) == "Zs" else character


def _has_invisible_character(name: str) -> bool:
    for before, character, after in zip(f" {name}", name, f"{name[1:]} ", strict=False):
        if character == UNREADABLE:
            return True
        is_invisible = unicodedata.category(character) in _INVISIBLE_CATEGORIES or _BLANK.match(character)
        if is_invisible and not _is_part_of_emoji(before, character, after):
            return True
    return False


def _is_part_of_emoji(before: str, character: str, after: str) -> bool:
    follows_symbol = unicodedata.category(before) in _SYMBOLS
    if character == _AS_EMOJI:
        return follows_symbol or after == _KEYCAP
    if character == _JOINER:
        return (follows_symbol or before == _AS_EMOJI) and unicodedata.category(after) in _SYMBOLS
    return False


def clean_channel(value: str) -> str:
    """Return a channel name in canonical form. Unlike other names, it must not contain white space."""
    return _clean_channel_cached(value) if len(value) <= NAME_CHARACTERS else _clean_channel(value)


def _clean_channel(value: str) -> str:
    name = _clean_name(value)
    if name.split() != [name]:
        raise RefusalError("name_space")
    return name


_clean_name_cached = lru_cache(NAME_CACHE_SIZE)(_clean_name)
_clean_channel_cached = lru_cache(NAME_CACHE_SIZE)(_clean_channel)


def clean_text(value: str) -> str:
    r"""Return a message text with `\n` line endings; raise `RefusalError` if it is not allowed.

    The message must have 1 to 4,096 bytes of UTF-8, without control characters other than newline and tab.
    """
    if "\r" in value:
        value = value.replace("\r\n", "\n").replace("\r", "\n")
    try:
        size = len(value) if value.isascii() else len(value.encode())
    except UnicodeEncodeError:
        raise RefusalError("text_characters") from None
    if size == 0:
        raise RefusalError("text_empty")
    if size > TEXT_BYTES:
        raise RefusalError("text_long", limit=TEXT_BYTES)
    if not value.isprintable() and any(_is_unsafe(character) for character in value if character not in _TEXT_CONTROLS):
        raise RefusalError("text_characters")
    return value


def comparable(text: str) -> str:
    """Convert a string to a form for comparisons that ignore case and accents: `Reunião` and `reuniao` become equal."""
    text = text.casefold()
    return text if text.isascii() else _NOT_ASCII.sub(_without_accents, text)


def _without_accents(match: re.Match[str]) -> str:
    return "".join(filterfalse(unicodedata.combining, unicodedata.normalize("NFKD", match[0])))


def mentions(text: str, user: str) -> bool:
    """Whether a message contains `user` as a word, or with @ in front. Case and accents are ignored."""
    name = comparable(user)
    text = comparable(text)
    if not name or name not in text:
        return False
    prefix = "@" if len(user) < BARE_LETTERS_MIN else "@?"
    return re.search(rf"(?<!\w){prefix}{re.escape(name)}(?!\w)", text) is not None


def printable(value: object, limit: int = NAME_CHARACTERS) -> str:
    """Return any value as a short printable string, for an error message."""
    text = value if isinstance(value, str) else repr(value)
    if len(text) <= limit and text.isprintable():  # hot path: the journal asks this of every request's service
        return text
    safe = "".join(character if character.isprintable() else "?" for character in text[: limit + 1])
    return safe if len(safe) <= limit else safe[:limit] + "…"


def _is_unsafe(character: str) -> bool:
    return character == UNREADABLE or unicodedata.category(character) in _UNSAFE_CATEGORIES
