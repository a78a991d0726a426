"""Our lessons cannot be passed by a habit, bring few terms at a time, and keep their cards' places."""

import re

import pytest

from coreto.teaching.lesson import LETTERS
from coreto.teaching.lesson_roles import DEFAULT_SERVERS_BY_ROLE, with_names
from tests.support.shipped_lessons import shipped_lessons

OURS = {language: shipped_lessons(language) for language in ("en", "pt")}
HABITS = {
    **{letter: lambda _lengths, answer, letter=letter: LETTERS[answer] == letter for letter in LETTERS},
    "last": lambda lengths, answer: answer == len(lengths) - 1,
    "longest": lambda lengths, answer: lengths[answer] == max(lengths),
    "shortest": lambda lengths, answer: (lengths[answer] == min(lengths)) / lengths.count(min(lengths)),
}
"""What each habit scores on a card. A tie for the longest choice counts as a hit."""
in_both_languages = pytest.mark.parametrize("language", OURS)


def scores(language):
    cards = [card for lesson in OURS[language] for card in lesson.cards if card.choices]
    asked = [
        ([len(with_names(choice, DEFAULT_SERVERS_BY_ROLE)) for choice in card.choices], card.answer) for card in cards
    ]
    return {name: sum(habit(*one) for one in asked) / len(asked) for name, habit in HABITS.items()}


@in_both_languages
def test_no_guessing_strategy_gets_more_than_45_percent_of_predictions_right(language):
    assert {name: share for name, share in scores(language).items() if share > 0.45} == {}


def test_lesson_questions_have_the_same_answers_in_both_languages():
    en, pt = ([(card.answer, len(card.choices)) for one in ours for card in one.cards] for ours in OURS.values())
    assert en == pt


@in_both_languages
def test_each_lesson_card_introduces_at_most_two_new_terms(language):
    known = set()
    for card in (card for lesson in OURS[language] for card in lesson.cards):
        for text in (" ".join((card.sentence, *card.explanation, card.result, card.why, *card.reasons)), *card.steps):
            terms = {term.lower().rstrip("s.") for term in re.findall(r"\*([^*]+)\*", text)}
            assert len(terms - known) <= 2, card.sentence
            known |= terms


def test_lesson_challenge_cannot_be_solved_by_repeating_an_earlier_card():
    def faults(card):
        return [with_names(line, DEFAULT_SERVERS_BY_ROLE) for line in card.action if line.startswith("/")]

    for lesson in OURS["en"]:
        assert faults(lesson.challenge) not in filter(None, map(faults, lesson.cards)), lesson.name


def test_card_counts_of_released_lessons_do_not_change():
    released = {"first-chat": 5, "failover": 6, "clocks": 5, "partition": 6, "two-coordinators": 6, "bully": 7}
    released |= {"vector-clocks": 5, "own-client": 7}
    assert released.items() <= {lesson.name: len(lesson.cards) for lesson in OURS["en"]}.items()


@in_both_languages
def test_only_the_last_lesson_says_what_to_do_next(language):
    assert [lesson for lesson in OURS[language] if lesson.onward] == OURS[language][-1:]
