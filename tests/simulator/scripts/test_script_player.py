"""Lessons are scripts that somebody plays step by step, in both languages (`coreto play`)."""

import pytest

from coreto.simulator.scripts.player import Game, PlayError, read_lessons

PLAYED = {lesson.name: lesson for lesson in read_lessons()}
LESSONS = [lesson for lesson in PLAYED.values() if lesson.is_lesson]
every_lesson = pytest.mark.parametrize("lesson", LESSONS, ids=lambda lesson: lesson.name)


def finish(game):
    while not game.is_over:
        game.next()
    return game.steps[-1]


@pytest.fixture
def game():
    return Game(PLAYED["late-short-append"])


@every_lesson
def test_every_text_of_a_lesson_is_in_both_languages(lesson):
    told = [lesson.title, lesson.summary, lesson.rule, *(part.story for part in lesson.parts)]
    assert [words for words in told if bool(words.en) != bool(words.pt)] == []


@every_lesson
def test_lesson_ends_with_a_violation_when_its_rule_is_removed(lesson):
    assert finish(Game(lesson)).broken is None
    assert finish(Game(lesson, lacks_rule=True)).broken is not None


def test_removed_rule_applies_again_after_the_lesson(game):
    finish(Game(game.lesson, lacks_rule=True))
    assert finish(game).broken is None


def test_stepping_back_and_forward_in_a_script_shows_the_same_state(game):
    for _ in range(6):
        game.next()
    before = list(game.steps)
    game.back()
    assert game.steps == before[:-1]
    assert game.next() == before[-1]


def test_manual_command_in_the_script_player_can_be_undone(game):
    game.next()
    game.next()
    assert game.do("crash s1").servers[0].role == "down"
    assert game.position == 2
    game.back()
    assert game.steps[-1].servers[0].role == "follower"


def test_step_shows_logs_and_messages_in_transit(game):
    for _ in range(3):
        step = game.next()
    coordinator = step.servers[2]
    assert (coordinator.role, coordinator.commit) == ("coordinator", 1)
    assert [text for _epoch, text in coordinator.entries] == ["noop", "open", "x"]
    assert [(message.source, message.target) for message in step.messages] == [("s3", "s1"), ("s3", "s2")]


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("jump", "there is no command `jump`"),
        ("crash s9", "there is no server `s9`"),
        ("tick soon", "`soon` is not a number"),
        ('crash "s1', "there is no command `crash`"),
        ("stage 3", "there is no command `stage`"),
        ("# crash s1", "there is no command `#`"),
    ],
)
def test_impossible_command_gives_the_reason_and_changes_nothing(game, text, why):
    step = game.next()
    with pytest.raises(PlayError) as caught:
        game.do(text)
    assert caught.value.reason.written == why
    assert game.steps == [step]


def test_step_before_the_start_or_after_the_end_of_a_lesson_is_refused(game):
    with pytest.raises(PlayError, match="The script begins here"):
        game.back()
    with pytest.raises(PlayError, match="no servers are running yet"):
        game.do("tick 1")
    finish(game)
    with pytest.raises(PlayError, match="The script ends here"):
        game.next()
