"""The messages for users, in Portuguese and English. The English ones are in the source code."""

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
