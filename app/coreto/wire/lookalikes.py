"""Finds the name that another name could be mistaken for.

Two names that people really have must both be allowed: Iara and Lara, Erna and Ema, Rafaela and Rafael A. So names are
compared word by word and letter by letter, and only these differences are ignored:

- case, the signs between and around words, and the accents of Latin letters if one name has none at all;
- a digit, or a letter of another script, that looks like a Latin letter;
- a capital I where only an l can stand, and an l where only a capital I can;
- any symbol or letter of another script inside a Latin word: no table has all that look alike.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

from coreto.wire.names import NAMES_KNOWN

_CYRILLIC = {
    "A": "a", "VE": "b", "ES": "c", "IE": "e", "EN": "h", "SHHA": "h", "BYELORUSSIAN-UKRAINIAN I": "i", "JE": "j",
    "KA": "k", "EM": "m", "PE": "n", "O": "o", "ER": "p", "GHE": "r", "DZE": "s", "TE": "t", "HA": "x", "U": "y",
}  # fmt: skip
_GREEK = {"ALPHA": "a", "BETA": "b", "EPSILON": "e", "IOTA": "i", "KAPPA": "k", "OMICRON": "o", "RHO": "p", "TAU": "t"}
_AS_LATIN = {
    unicodedata.lookup(f"{script} SMALL LETTER {name}"): latin
    for script, letters in (("CYRILLIC", _CYRILLIC), ("GREEK", _GREEK))
    for name, latin in letters.items()
} | {"0": "o"}
_LATIN_VARIANT = re.compile(r"LATIN .*?(?:LETTER|CAPITAL|DOTLESS) ([A-Z])\b")
"""Finds the plain letter in a Unicode name such as LATIN SMALL LETTER O WITH STROKE."""
_I_FOR_L = re.compile(r"(?<=[a-z])I(?![a-z]{4})|(?<=[A-Z])I(?=[a-z])")
"""AIice and heIena, but not AnaIsabel."""
_L_FOR_I = re.compile(r"\bl(?=[bcdfgmnprstvz])")
"""lgor: no name begins with these two letters."""
_ANY = "?"
"""Stands for any Latin letter."""


class _Shape(NamedTuple):
    spellings: frozenset[str]
    """The words in small letters without accents: with the symbols as letters, and as spaces."""
    accents: str
    """The letters with accents, in order."""


class Lookalikes:
    """A set of names, in which similar ones can be looked up."""

    def __init__(self, names: Iterable[str]) -> None:
        self._by_length: dict[int, list[tuple[str, str]]] = {}
        for name in sorted(names):
            for spelling in sorted(_shape(name).spellings):
                self._by_length.setdefault(len(spelling), []).append((spelling, name))

    def of(self, name: str) -> str:
        """Return the name in the set that looks like this one, or an empty string."""
        spellings, accents = _shape(name)
        for spelling in sorted(spellings):
            for other, known in self._by_length.get(len(spelling), ()):
                theirs = _shape(known).accents
                if all(map(_may_pass_for, spelling, other)) and (accents == theirs or not (accents and theirs)):
                    return known
        return ""


def _may_pass_for(one: str, other: str) -> bool:
    return one == other or (one == _ANY and "a" <= other <= "z") or (one == "1" and other in "il")


@lru_cache(NAMES_KNOWN)
def _shape(name: str) -> _Shape:
    text = unicodedata.normalize("NFKC", name)
    text = _I_FOR_L.sub(lambda found: found[0].replace("I", "l"), _L_FOR_I.sub("I", text)).casefold()
    accents = "".join(character for character in text if _plain_letter(character) != character)
    spellings = (_spelling(text, has_symbols=has_symbols) for has_symbols in (True, False))
    return _Shape(frozenset(filter(None, spellings)) or frozenset({name}), accents)


def _spelling(text: str, *, has_symbols: bool) -> str:
    spaced = "".join(one if _is_of_word(one) or (has_symbols and _is_symbol(one)) else " " for one in text)
    words = [_word(word) for word in spaced.split()]
    return "".join(words) if all(len(word) == 1 for word in words) else " ".join(words)


def _word(word: str) -> str:
    letters = list(map(_plain_letter, word))
    if not any("a" <= letter <= "z" for letter in letters):
        return "".join(_AS_LATIN.get(letter, letter) for letter in letters)
    latin = (_AS_LATIN.get(letter, letter) for letter in letters if unicodedata.category(letter)[0] != "M")
    return "".join(letter if letter.isascii() and letter.isalnum() else _ANY for letter in latin)


def _is_of_word(character: str) -> bool:
    """Marks count, because they are the vowels of many scripts."""
    return unicodedata.category(character)[0] in "LNM"


def _is_symbol(character: str) -> bool:
    """Whether this is a symbol as narrow as a letter. An emoji is wider."""
    return unicodedata.category(character)[0] == "S" and unicodedata.east_asian_width(character) != "W"


def _plain_letter(character: str) -> str:
    variant = _LATIN_VARIANT.search(unicodedata.name(character, ""))
    return variant[1].lower() if variant else character
