"""Counts the formats of a capture, and says which payloads could not be read."""

from __future__ import annotations

from collections import Counter

from coreto.texts import _
from coreto.tools.capture.formats.payloads import DECODED_BYTES_MAX, FORMATS, Payload

CHANCE_SHARE = 0.02
"""Random bytes are now and then valid in some format. In a smaller share than this of those that stay bytes, it is
taken for chance."""


class FormatCounts:
    """Gets each payload once, when its author sends it."""

    def __init__(self) -> None:
        self._formats: Counter[str] = Counter()
        self._failures: Counter[tuple[str, str]] = Counter()
        """By the format that a body ended up with, and the one like which it begins."""

    def add(self, payload: Payload) -> None:
        self._formats[payload.format] += 1
        if payload.failed_format:
            self._failures[payload.format, payload.failed_format] += 1

    @property
    def names(self) -> list[str]:
        """The formats in use, the most frequent first."""
        count_min = CHANCE_SHARE * self._formats["bytes"]
        counts = self._formats.most_common()
        return [name for name, count in counts if name != "empty" and (count >= count_min or name in ("json", "text"))]

    @property
    def is_unread(self) -> bool:
        """Whether most payloads stay bytes, so that nothing can be said about their fields."""
        return 2 * self._formats["bytes"] > self._formats.total() - self._formats["empty"]

    def problems(self) -> list[str]:
        """Return one sentence for each reason for which payloads were not decoded."""
        sentences = []
        unknown_count = self._formats["bytes"]
        used_formats = self.names
        for name in FORMATS:
            count = self._failures["bytes", name] + self._failures["text", name]
            if count and name in used_formats and not self.is_unread:
                unknown_count -= self._failures["bytes", name]
                sentence = _(
                    "Damaged payloads, which begin like {format} but cannot be decoded: {count}.",
                    format=FORMATS[name].title,
                    count=count,
                )
                sentences.append(sentence)
        if oversized_count := self._failures["bytes", "size"]:
            sentence = _(
                "Payloads that were not decoded because they exceed {size} KiB: {count}.",
                size=DECODED_BYTES_MAX >> 10,
                count=oversized_count,
            )
            sentences.append(sentence)
        if unknown_count > oversized_count:
            sentence = _(
                "Payloads in a format that Coreto does not know: {count}. Their fields were not read; only "
                "their letters are shown.",
                count=unknown_count - oversized_count,
            )
            sentences.append(sentence)
        return sentences
