"""Every kind of event has a sentence, in both languages."""

from typing import get_args

import pytest

from coreto.faults.active import BY_CODE
from coreto.faults.roles import KILL_POINTS
from coreto.journal.event_sentences import LEFT_OUT_REASONS
from coreto.journal.events import (
    AnyEvent,
    ClockReading,
    ClockRound,
    FaultChanged,
    Halted,
    HandoverChanged,
    PreVoteEnded,
    Violated,
)
from coreto.texts import activate
from coreto.views.event_descriptions import SENTENCES as VARIANTS
from coreto.views.event_descriptions import describe_event, label_of
from coreto.views.monitor import SENTENCES, describe_violation
from tests.journal.examples import EXAMPLES

BEGUN = [code for code, fault in BY_CODE.items() if fault.start_sentence]
ENDED = [code for code, fault in BY_CODE.items() if fault.end_sentence]
KINDS = {type(event): event for event in EXAMPLES}


@pytest.fixture(params=["en", "pt"], autouse=True)
def language(request):
    activate(request.param)
    return request.param


def test_every_kind_of_event_has_an_example():
    assert set(KINDS) == set(get_args(AnyEvent))


@pytest.mark.parametrize("event", EXAMPLES, ids=lambda event: type(event).__name__)
def test_every_event_is_described_in_words(event):
    words = describe_event(event)
    assert words != event.__struct_config__.tag
    assert "{" not in words
    assert "{" not in "".join(label_of(event))


@pytest.mark.parametrize(("fault", "on"), [*((fault, True) for fault in BEGUN), *((fault, False) for fault in ENDED)])
def test_every_fault_is_described_in_words(fault, on):
    words = describe_event(FaultChanged(role="cluster", fault=fault, target="s2", source="s1", on=on, amount=0.25))
    assert "s2" in words
    assert "{" not in words


def test_start_and_end_of_a_fault_are_described_differently():
    for fault in ENDED:
        event = FaultChanged(role="cluster", fault=fault, target="s2", amount=1.0)
        assert describe_event(event) != describe_event(FaultChanged(role="cluster", fault=fault, target="s2", on=False))


def test_description_of_a_fault_for_one_kind_of_message_names_that_kind():
    assert "append" in describe_event(
        FaultChanged(role="cluster", fault="drop", target="s2", source="s1", kind="append")
    )


@pytest.mark.parametrize(("fault", "kind"), [*(("kill", cut) for cut in KILL_POINTS), ("restart", "blank_disk")])
def test_crash_timing_and_disk_wipe_options_are_described_in_plain_words(fault, kind):
    words = describe_event(FaultChanged(role="cluster", fault=fault, target="s2", kind=kind))
    assert "s2" in words
    assert kind not in words
    assert words != describe_event(FaultChanged(role="cluster", fault=fault, target="s2"))


@pytest.mark.parametrize("reason", LEFT_OUT_REASONS)
def test_ignored_clock_is_described_with_the_reason(reason):
    rows = (ClockReading("s1"), ClockReading("s2", left_out=reason))
    words = describe_event(ClockRound(role="server", name="s1", epoch=2, round=7, agreed=True, clocks=rows))
    assert "s2 (" in words
    assert f"({reason}" not in words


@pytest.mark.parametrize("outcome", [code for kind, code in VARIANTS if kind is PreVoteEnded and code != "in_vain"])
def test_every_outcome_of_a_pre_vote_is_described_in_words(outcome):
    assert "{" not in describe_event(PreVoteEnded(role="server", name="s1", round=1, outcome=outcome))


@pytest.mark.parametrize("step", [code for kind, code in VARIANTS if kind is HandoverChanged])
def test_every_step_of_a_handover_is_described_in_words(step):
    assert "s3" in describe_event(HandoverChanged(role="server", name="s1", asker="s3", epoch=2, step=step))


@pytest.mark.parametrize("rule", SENTENCES)
def test_description_of_a_violation_names_the_message_and_the_server(rule):
    words = describe_violation(
        Violated(role="monitor", rule=rule, message="m17", names=("s1", "s2", "append"), values=(4.0, 5.0))
    )
    assert "m17" in words
    assert "s1" in words


def test_reason_for_a_halt_is_given_in_the_language_of_the_reader(language):
    reason = {"en": "The other servers run", "pt": "Os outros servidores"}[language]
    assert reason in describe_event(Halted(role="server", name="s1", reason="other_version"))
