"""Every rule accepts correct evidence, finds the violation in changed evidence, and names the message."""

from copy import deepcopy

import msgspec
import pytest

from coreto.client.inbox import Received
from coreto.journal.events import FaultChanged, Violated
from coreto.teaching.scenarios.evidence import Evidence, HistoryPage, Operation, StoredEntry, SubscriberRecord
from coreto.teaching.scenarios.rules import ASSUMPTIONS, INVARIANTS, check_rules, clocks_too_far_apart, verdict_of
from coreto.wire.publication import Publication
from tests.teaching.scenarios.conftest import built_in

COUNT = 5
ID = "k:3"
"""The message that the tests change: the third one."""


def row(number, **changes):
    made = Publication(
        "praca", False, "ana", f"ana {number}", number, 10 + number, f"k:{number}", 100.0 + number, 20 + number
    )
    return msgspec.structs.replace(made, **changes)


def operation(number, **changes):
    made = Operation("ana", "praca", f"ana {number}", number, number + 0.5, "ok", number, 10 + number, f"k:{number}")
    return msgspec.structs.replace(made, **changes)


def shown(number):
    return Received("praca", False, "ana", f"ana {number}", number, 10 + number, "", 100.0, 20)


def logged(number, **changes):
    made = StoredEntry(10 + number, (1, "a"), 20 + number, ("publish", "ana", "praca", f"ana {number}"))
    return msgspec.structs.replace(made, **changes)


def sound():
    numbers = range(1, COUNT + 1)
    rows = [row(number) for number in numbers]
    listened = SubscriberRecord("listener-1", ("praca",), tuple(map(shown, numbers)), tuple(rows), True)
    return Evidence(
        operations=[operation(number) for number in numbers],
        pages=[
            HistoryPage("reader-1", "praca", 0, 12, tuple(rows[:2])),
            HistoryPage("reader-1", "praca", 0, 15, tuple(rows)),
        ],
        listened=[listened],
        histories={"s1": {"praca": list(rows)}, "s2": {"praca": list(rows)}},
        logs={"s1": [logged(number) for number in numbers], "s2": [logged(number) for number in numbers]},
        applied={"s1": 15, "s2": 15},
    )


def in_histories(change):
    def tamper(evidence):
        for histories in evidence.histories.values():
            change(histories["praca"])

    return tamper


def lose(rows):
    del rows[2]


def twice(rows):
    rows.append(row(6, message="ana 3", id=ID))


def listening(**changes):
    def tamper(evidence):
        evidence.listened = [msgspec.structs.replace(evidence.listened[0], **changes)]

    return tamper


TAMPERED = {
    "stored": (in_histories(lose), ID),
    "once": (in_histories(twice), ID),
    "refused": (lambda e: e.operations.__setitem__(2, operation(3, code="no_quorum")), ID),
    "numbered": (in_histories(lambda rows: rows.__setitem__(2, row(3, seq=7))), ID),
    "stamped": (in_histories(lambda rows: rows.__setitem__(2, row(3, clock=1))), ID),
    "same": (lambda e: e.histories["s2"]["praca"].__setitem__(2, row(3, message="else")), ID),
    "logs": (lambda e: e.logs["s2"].__setitem__(2, logged(3, lamport=9)), "entry 13"),
    "real_time": (lambda e: e.operations.__setitem__(2, operation(3, start=9.0, end=9.5)), ID),
    "read": (lambda e: e.pages.append(HistoryPage("reader-1", "praca", 0, 15, (row(3, message="else"),))), ID),
    "heard": (listening(delivered=(shown(1), shown(2), shown(4))), "k:4"),
    "caught_up": (lambda e: e.applied.__setitem__("s2", 12), ID),
    "progress": (lambda e: e.without_progress.append("ana"), "k:5"),
    "monitored": (
        lambda e: e.violations.append(
            Violated(role="monitor", rule="epoch", message=ID, names=("s1", "s2"), values=(1,))
        ),
        ID,
    ),
    "wall_clock": (in_histories(lambda rows: rows.__setitem__(2, row(3, time=1.0))), ID),
    "bare_whole": (listening(bare=(row(1), row(2), row(4), row(5))), ID),
    "bare_exact": (listening(bare=(row(3, topic="pracas"),)), ID),
}


@pytest.mark.parametrize("rule", [*INVARIANTS, *ASSUMPTIONS])
def test_correct_run_violates_no_rule(rule):
    assert list((INVARIANTS | ASSUMPTIONS)[rule](sound())) == []


@pytest.mark.parametrize("rule", [*INVARIANTS, *ASSUMPTIONS])
def test_violation_is_reported_with_the_message_that_proves_it(rule):
    tamper, name = TAMPERED[rule]
    evidence = deepcopy(sound())
    tamper(evidence)
    found = list((INVARIANTS | ASSUMPTIONS)[rule](evidence))
    assert found, "it did not fire"
    assert found[0].message == name
    assert found[0].what.endswith(".")


def test_reading_older_data_than_before_is_reported_as_a_violation():
    evidence = sound()
    evidence.pages.append(HistoryPage("reader-1", "praca", 0, 11, (row(1),)))
    assert [finding.message for finding in INVARIANTS["read"](evidence)] == ["entry 11"]


def test_subscriber_that_misses_only_the_last_message_is_reported():
    evidence = sound()
    listening(delivered=tuple(map(shown, range(1, COUNT))))(evidence)
    (finding,) = INVARIANTS["heard"](evidence)
    assert (finding.message, "'ana 5'" in finding.what) == ("k:5", True)


def test_subscriber_that_could_not_catch_up_in_time_may_miss_messages():
    evidence = sound()
    listening(delivered=(shown(1),), complete=False)(evidence)
    assert list(INVARIANTS["heard"](evidence)) == []


def test_logs_are_compared_only_up_to_the_end_of_the_shorter_one():
    evidence = sound()
    del evidence.logs["s2"][3:]
    assert list(INVARIANTS["logs"](evidence)) == []


# Verdicts.


def verdict(scenario, evidence):
    return verdict_of(check_rules(scenario, evidence, {"first": "s3"}), evidence)


def without_happenings(name):
    scenario = built_in(name)
    return msgspec.structs.replace(scenario, expect=msgspec.structs.replace(scenario.expect, happen=()))


def test_scenario_passes_if_every_rule_has_the_expected_result():
    assert verdict(without_happenings("coordinator-killed"), sound()) == "valid"


def test_run_is_invalid_if_the_expected_violation_does_not_occur():
    scenario = built_in("slow-joiner")
    assert verdict(scenario, sound()) == "invalid"
    evidence = sound()
    listening(bare=(row(5),))(evidence)
    assert verdict(scenario, evidence) == "valid"


def test_run_is_invalid_if_an_expected_event_does_not_occur():
    assert verdict(built_in("coordinator-killed"), sound()) == "invalid"


@pytest.mark.parametrize(("killed", "wanted"), [("s3", "invalid"), ("s2", "valid")])
def test_server_placeholder_is_resolved_when_matching_a_forbidden_event(killed, wanted):
    scenario, evidence = without_happenings("coordinator-killed"), sound()
    expect = msgspec.structs.replace(scenario.expect, never=({"event": "fault_changed", "target": "{first}"},))
    evidence.events = [FaultChanged(role="cluster", lane="cluster", fault="kill", target=killed, time=2.0)]
    assert verdict(msgspec.structs.replace(scenario, expect=expect), evidence) == wanted


def test_verdict_is_unknown_if_the_only_problem_is_an_unchecked_rule():
    evidence = sound()
    evidence.slow = ["too slow"]
    scenario = without_happenings("coordinator-killed")
    assert verdict(scenario, evidence) == "unknown"
    in_histories(lose)(evidence)
    assert verdict(scenario, evidence) == "invalid"


def test_late_event_on_a_slow_machine_makes_the_verdict_unknown():
    evidence = sound()
    evidence.steps_missed = ["step 1 waited in vain"]
    scenario = without_happenings("coordinator-killed")
    assert verdict(scenario, evidence) == "invalid"
    evidence.slow = ["too slow"]
    assert verdict(scenario, evidence) == "unknown"


def test_clocks_are_compared_within_their_measurement_errors():
    assert clocks_too_far_apart({"s1": (0.0, 0.01), "s2": (0.05, 0.01)}, 0.03) is None
    assert clocks_too_far_apart({"s1": (0.0, 0.01), "s2": (0.06, 0.01)}, 0.03) == ("s2", "s1", 0.06)
