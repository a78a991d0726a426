"""Translates user-facing strings and parses user input.

The English messages are in the source code, and the Portuguese ones in `locale/pt/LC_MESSAGES/coreto.po`. `_("…")`
translates immediately. `N_("…")` only marks a message, and a `Sentence` carries one with its arguments for deferred
translation. `user_text`, `quantities` and the `toml_…` modules parse typed input and files.
"""

from typing import TYPE_CHECKING

from coreto.texts.catalogue import Catalogue, ExplainedError, _, activate, language, plural, speaking
from coreto.texts.error_sentences import SENTENCES
from coreto.texts.languages import LANGUAGES, choose_language
from coreto.texts.marker import N_

if TYPE_CHECKING:
    from coreto.texts.sentence import NO_FIELDS, Sentence

__all__ = [
    "LANGUAGES",
    "NO_FIELDS",
    "N_",
    "SENTENCES",
    "Catalogue",
    "ExplainedError",
    "Sentence",
    "_",
    "activate",
    "choose_language",
    "language",
    "plural",
    "speaking",
]


def __getattr__(name: str) -> object:
    """Import the module `sentence` only when it is needed, because importing it would slow down `coreto --help`."""
    if name not in ("NO_FIELDS", "Sentence"):
        raise AttributeError(name)
    from coreto.texts import sentence

    return getattr(sentence, name)
