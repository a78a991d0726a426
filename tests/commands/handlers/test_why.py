"""What is asked of the journal at the prompt, and how it is shown."""

import pytest

from coreto.client.errors import RefusedError
from coreto.commands.errors import ChatError, UsageError
from coreto.commands.handlers.cluster import FIRST_STEPS_SHOWN, LAST_STEPS_SHOWN, TRACE_DEFAULT
from coreto.commands.interpreter.execute import execute
from coreto.journal.events import Announced, PreVoteEnded, RoleChanged, RoleEnded, Sent, Suspected
from coreto.launcher.admin.requests import Events
from coreto.output.json_data import data_of
from coreto.output.render import render
from coreto.output.results import Rows, for_person

ANNOUNCED = Announced(role="server", lane="s3", name="s3", rank=3, epoch=2, time=1_700_000_000.25, clock=9)


def test_trace_command_shows_the_last_events(session, control):
    control.happened = [ANNOUNCED, Sent(role="server", lane="s1", peer="s2", kind="append", first=3, last=5, count=2)]
    result = execute(session, "/trace")
    assert isinstance(result, Rows)
    rows = data_of(result)["rows"]
    assert [row["what"] for row in rows] == [
        "s3 announces itself as coordinator of epoch 2, rank 3",
        "s1 sends to s2: append 3..5 (x2)",
    ]
    assert rows[0]["lamport"] == 9
    assert rows[0]["when"].endswith(".250")
    assert control.asked == [Events(TRACE_DEFAULT)]


def test_explanation_of_a_long_election_is_shortened_to_its_first_and_last_steps(session, control):
    vain = [
        PreVoteEnded(role="server", name="s3", round=1, outcome="unreached", time=10.0 + number)
        for number in range(500)
    ]
    control.happened = [
        RoleChanged(role="server", name="s1", state="coordinator", reason="majority", epoch=1, time=1.0),
        RoleEnded(role="cluster", name="s1", reason="killed", time=9.0),
        *vain,
        RoleChanged(role="server", name="s3", state="coordinator", reason="majority", epoch=4, time=600.0),
    ]
    result = execute(session, "/why coordinator")
    assert isinstance(result, Rows)
    told = [row["what"] for row in data_of(result)["rows"]]
    assert len(told) == FIRST_STEPS_SHOWN + 1 + LAST_STEPS_SHOWN
    assert "s1 is down" in told[0]
    assert told[FIRST_STEPS_SHOWN] == f"… {502 - FIRST_STEPS_SHOWN - LAST_STEPS_SHOWN} more steps are not shown"
    assert "s3 is the coordinator in epoch 4" in told[-1]


@pytest.mark.parametrize(
    ("line", "asked"),
    [
        ("/trace 5", Events(5)),
        ("/trace 5 messages", Events(5, traffic=True)),
        ("/why order 7", Events(100, index=7)),
        ("/why coordinator", Events(100)),
        ("/why down s1", Events(100)),
        ("/porque coordenador", Events(100)),
        ("/porque ordem 7", Events(100, index=7)),
    ],
)
def test_why_command_requests_only_the_events_it_needs(session, control, line, asked):
    execute(session, line)
    assert set(control.asked) == {asked}


@pytest.mark.parametrize(
    "line",
    [
        "/why me",
        "/why down",
        "/why order",
        "/why order 0",
        "/why order x",
        "/why order 99999999999999999999999",
        "/why order -1",
        "/why coordinator s1",
    ],
)
def test_wrong_arguments_of_the_why_command_are_a_usage_error(session, control, line):
    with pytest.raises(UsageError):
        execute(session, line)


def test_command_why_last_explains_the_latest_message_of_the_user(session, control, chat):
    execute(session, "/login ana")
    with pytest.raises(ChatError, match="not sent anything"):
        execute(session, "/why last")
    execute(session, "/publish geral oi")
    execute(session, "/message bia oi")
    chat.publish("bia", "geral", "oi")
    execute(session, "/why last")
    assert control.asked == [Events(100, index=3)]


def test_why_command_finds_a_displayed_message_by_its_text(session, control, chat):
    execute(session, "/login ana")
    execute(session, "/join geral")
    chat.publish("bia", "geral", "Reunião às 10")
    session.take_received()
    execute(session, '/why "reuniao"')
    assert control.asked == [Events(100, index=2)]


def test_error_for_an_unknown_role_lists_the_existing_ones(session, control):
    with pytest.raises(ChatError, match="s1, s2, s3"):
        execute(session, "/why down s9")


def test_why_command_suggests_the_journal_flag_if_an_entry_has_no_recorded_messages(session, control):
    result = execute(session, "/why order 7")
    assert isinstance(result, Rows)
    assert "--journal" in result.title


def test_why_command_gives_a_clear_error_if_the_journal_cannot_be_read(session):
    session.control = None
    for line in ("/why coordinator", "/trace"):
        with pytest.raises(ChatError, match="needs the journal that `coreto up` keeps"):
            execute(session, line)


@pytest.mark.parametrize("word", ["all", "tudo"])
@pytest.mark.parametrize("question", ["", "coordinator", "down s1", "order 1", "last", '"oi"'])
def test_brief_why_output_ends_with_the_command_that_shows_all_steps(session, control, question, word):
    control.happened = [
        RoleEnded(role="cluster", name="s1", reason="crashed", time=1.0),
        RoleChanged(role="server", name="s3", state="coordinator", reason="established", epoch=4, time=2.0),
        Sent(role="server", lane="s3", peer="s2", kind="append", first=1, last=1, time=3.0),
    ]
    execute(session, "/login ana")
    execute(session, "/publish geral oi")
    result = execute(session, f"/why {question}")
    assert render(for_person(result))[-1] == f"All steps: /why {question or 'coordinator'} all"
    assert render(for_person(execute(session, f"/why {question} {word}"))) == render(result)


@pytest.mark.parametrize("leaving", ["/login bia", "/logout"])
def test_why_last_does_not_quote_the_refused_message_of_the_previous_user(session, control, chat, leaving):
    execute(session, "/login ana")
    execute(session, "/join geral")
    chat.failure = RefusedError("No majority.", "no_quorum")
    with pytest.raises(RefusedError):
        execute(session, "a secret")
    chat.failure = None
    execute(session, leaving)
    with pytest.raises(ChatError) as refusal:
        execute(session, "/why last")
    assert "secret" not in str(refusal.value)


def test_why_command_does_not_explain_an_older_message_if_the_last_was_refused(session, control, chat):
    execute(session, "/login ana")
    execute(session, "/join geral")
    execute(session, "morning")
    chat.failure = RefusedError("No majority.", "no_quorum")
    with pytest.raises(RefusedError):
        execute(session, "anybody")
    chat.failure = None
    with pytest.raises(ChatError, match="'anybody', has no ✓"):
        execute(session, "/why last")
    chat.publish("ana", "geral", "anybody")  # as a message whose reply was lost arrives
    session.take_received()
    execute(session, "/why last")
    assert control.asked == [Events(100, index=chat.rooms["geral"][-1].index)]


def test_server_history_shows_a_missing_coordinator_until_one_is_found(session, control):
    control.happened = [
        Suspected(role="server", name="s1", suspect="s3", reason="silence", seconds=1.0, time=1.0),
        *(PreVoteEnded(role="server", name="s1", round=n, outcome="denied", denied=("s2",), time=n) for n in (2, 3)),
    ]
    assert [what for _when, what in for_person(execute(session, "/why down s1")).rows] == [
        "s1 suspects s3: no message from it for 1 s",
        "s1 does not run: s2 can still hear from the coordinator",
    ]
    control.happened.append(
        RoleChanged(role="server", name="s1", state="follower", epoch=1, reason="", coordinator="s3")
    )
    assert execute(session, "/why down s1").rows == ()
