"""The commands about clocks."""

import pytest

from coreto.client.errors import RefusedError
from coreto.commands.errors import ChatError
from coreto.commands.interpreter.parse import parse
from coreto.journal.events import ClockReading, ClockRound
from coreto.output.dates import time_of_day
from coreto.output.render import render
from tests.commands.conftest import NOON


@pytest.fixture
def run(session):
    """Executes a line and returns what is shown."""

    def run(line):
        parsed = parse(line)
        return "\n".join(render(parsed.command.handler(session, **parsed.arguments)))

    return run


def test_clocks_are_shown_in_one_table(run):
    shown = run("/clocks")
    for words in ("s1", "-4 s", "-1.5 ms", "+300 ppm", "2.0 ms", "+1.5 ms", "2.0 s ago", "42"):
        assert words in shown
    assert "It does not answer." in shown


def test_clock_ignored_in_the_last_comparison_is_shown_with_the_reason(run, control):
    rows = (ClockReading("s3"), ClockReading("s2", 3600.0, left_out="disagrees"))
    control.happened = [ClockRound(role="server", name="s3", epoch=1, round=7, agreed=True, clocks=rows)]
    assert "s2 (its clock disagrees with the majority)" in run("/clocks")


def test_clock_table_fits_into_120_columns(run):
    assert max(map(len, run("/clocks").splitlines())) <= 120


def test_clock_table_omits_empty_columns(run):
    assert "round trip to the coordinator" not in run("/clocks")


def test_clock_can_be_set_to_a_unix_timestamp(run, chat):
    shown = run(f"/set-clock s1 {NOON:.0f}")
    assert chat.clock_set == ("s1", NOON)
    assert "s1" in shown
    assert time_of_day(NOON) in shown


def test_date_and_time_may_be_separated_by_a_space(run, chat):
    run("/set-clock s1 2025-03-01 12:00:00")
    assert time_of_day(chat.clock_set[1]).startswith("2025-03-01 12:00:00")


@pytest.mark.parametrize("line", ["/set-clock s1 teatime", "/set-clock s1 1e300", "/set-clock s1 nan"])
def test_invalid_time_gives_a_clear_error(run, chat, line):
    with pytest.raises(ChatError, match="as a time"):
        run(line)
    assert chat.clock_set is None


def test_set_clock_command_suggests_the_skew_command_if_given_an_offset(run):
    with pytest.raises(ChatError, match=r"type /skew s1 \+5s"):
        run("/set-clock s1 +5s")


@pytest.mark.parametrize("line", ["/set-clock", "/set-clock s1"])
def test_missing_argument_shows_the_usage_line(run, line):
    with pytest.raises(ChatError, match="/set-clock"):
        run(line)


def test_refusal_by_the_server_is_shown(run, chat):
    chat.failure = RefusedError("No live server is called x.", "refused")
    with pytest.raises(RefusedError):
        run("/set-clock x now")


@pytest.mark.parametrize("value", [1e300, float("nan"), None, "x"])
def test_invalid_time_received_from_a_server_is_shown_as_a_dash(value):
    assert time_of_day(value) == "-"
