"""The votes of a class on one card, and the votes of a whole lesson as a table.

A voter is a random name that a browser chooses, so one computer can invent many. Its address is all that it cannot
choose, but a whole class may share one. So an address has a limit, it can never take the place of another address, and
the teacher sees the largest number of votes from one address, and can count one vote for each.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

from coreto.output.spreadsheet import table_csv
from coreto.page.web.connection_limit import HOST_CONNECTIONS_MAX
from coreto.texts import _

if TYPE_CHECKING:
    from coreto.teaching.lesson_file import Lesson

VOTERS_MAX = 500
"""Maximum votes on one card."""
ADDRESS_VOTERS_MAX = HOST_CONNECTIONS_MAX
"""Maximum votes on one card from one address: as many as it can have phones."""


class Votes:
    """The votes on one card."""

    def __init__(self) -> None:
        self._choices: dict[str, tuple[str, int]] = {}
        """The address and the choice of each voter; the latest vote is last."""

    def cast(self, voter: str, address: str, choice: int) -> bool:
        """Count a vote, instead of the voter's earlier one. Return False if there is no room for it."""
        if self._choices.pop(voter, None) is None:
            counts = self._by_address()
            if counts[address] >= ADDRESS_VOTERS_MAX:
                return False
            if len(self._choices) >= VOTERS_MAX:
                ((largest, most),) = counts.most_common(1)
                if most <= counts[address] + 1:
                    return False
                del self._choices[next(one for one, cast in reversed(self._choices.items()) if cast[0] == largest)]
        self._choices[voter] = address, choice
        return True

    def counts(self, choices: int, *, is_one_each: bool) -> list[int]:
        """Return the votes for each choice. With `is_one_each`, only the latest vote from each address counts."""
        cast = dict(self._choices.values()).items() if is_one_each else self._choices.values()
        counts = Counter(choice for _address, choice in cast)
        return [counts[choice] for choice in range(choices)]

    @property
    def most_from_one(self) -> int:
        """The largest number of votes from one address."""
        return max(self._by_address().values(), default=0)

    def _by_address(self) -> Counter[str]:
        return Counter(address for address, _choice in self._choices.values())


def table(lesson: Lesson, votes: Mapping[int, Votes], lang: str) -> str:
    """Return a row for each choice of each card with a vote, as CSV for a spreadsheet in the active language."""
    text = table_csv(_rows(lesson, votes), excel=lang == "pt")
    return "\ufeff" + text.removeprefix("\ufeff")  # without this mark, Excel misreads accents


def _rows(lesson: Lesson, votes: Mapping[int, Votes]) -> Iterator[list[str | float]]:
    from coreto.teaching.lesson_file import LETTERS

    yield [_("lesson"), _("card"), _("question"), _("choice"), _("is right"), _("votes"), _("votes, one per address")]
    for place, card in enumerate(lesson.cards):
        cast = votes.get(place, Votes())
        every, one_each = (cast.counts(len(card.choices), is_one_each=wanted) for wanted in (False, True))
        for number, choice in enumerate(card.choices):
            # With its letter in front, a choice such as 1/2 or 10:00 does not become a date.
            about = f"{LETTERS[number]}: {choice}", int(number == card.answer)
            yield [lesson.title, place + 1, card.sentence, *about, every[number], one_each[number]]
