"""The rules by which a lab replaces its first machine (take-over.md)."""

import pytest
from msgspec.structs import replace

from coreto.core.take_over import (
    GREETING_SECONDS,
    PAUSE_MAX,
    CallServer,
    Claimant,
    FirstMachine,
    FirstMachineFollower,
    Reconnect,
    StepDown,
    StoreFirstMachine,
    Survey,
    TeacherKey,
    next_with_key,
    next_without_key,
)

KEY, STUDENTS = TeacherKey("teacher", b"secret"), TeacherKey("student", b"other")
OLD = KEY.sealed(FirstMachine("lab", "old", 5555, 25.0, KEY.public, (2, "m")))
NEW = KEY.sealed(replace(OLD, host="new", generation=(3, "a"), replaced=("old",)))
KEYLESS = STUDENTS.sealed(replace(OLD, host="keyless", generation=(9, "z"), teacher=STUDENTS.public))
BLANK = FirstMachine("lab", "", 5555, 25.0, "", (1, ""))
VOTERS = ("a", "b", "c")


def survey(**answers):
    return Survey(answers, VOTERS)


def follower(host="old", first=OLD, *, has_broker=True):
    return FirstMachineFollower(host, first, 0.0, has_broker=has_broker)


def test_takeover_increments_the_highest_trusted_generation_and_records_replaced_hosts():
    first = next_with_key(survey(a=OLD, b=NEW, learner=KEYLESS), KEY, BLANK, "x")
    assert (first.generation, first.replaced) == ((4, "x"), ("old", "new"))


def test_takeover_increments_its_own_stored_generation_even_if_no_server_reports_it():
    assert next_with_key(survey(a=OLD), KEY, NEW, "0").generation == (4, "0")


@pytest.mark.parametrize(
    ("answers", "key"),
    [({"a": OLD, "learner": KEYLESS}, STUDENTS), ({"a": OLD, "b": KEYLESS, "c": KEYLESS}, KEY), ({}, KEY)],
    ids=["known only to a learner", "left by most voters", "no answer"],
)
def test_takeover_with_a_wrong_teacher_key_is_rejected(answers, key):
    assert next_with_key(survey(**answers), key, BLANK, "x") is None


def test_takeover_without_the_teacher_key_increments_the_highest_reported_generation():
    assert next_without_key(survey(a=OLD, learner=KEYLESS), BLANK, "x").generation == (10, "x")


@pytest.mark.parametrize(
    ("change", "follows"),
    [
        ({"revision": 1}, True),
        ({"generation": (3, "a")}, True),
        ({"generation": (2, "z")}, True),
        ({"generation": (2, "a"), "revision": 7}, False),
        ({"generation": (1, "z")}, False),
        ({"generation": (3, "a"), "cluster": "other"}, False),
    ],
)
def test_server_ignores_a_reconnect_request_from_an_outdated_first_machine(change, follows):
    caller = replace(OLD, host="there", **change)
    assert follower().on_call(caller, 0.0) == ([StoreFirstMachine(caller), Reconnect("there")] if follows else [])


def test_server_started_with_a_mistyped_host_reconnects_when_the_real_host_contacts_it():
    assert follower("mistyped", has_broker=False).on_call(OLD, 0.0) == [Reconnect("old")]


@pytest.mark.parametrize(("has_broker", "host"), [(False, "new"), (True, "old")])
def test_server_pointed_at_a_replaced_host_uses_its_successor_unless_a_broker_runs_there(has_broker, host):
    assert follower("old", NEW, has_broker=has_broker).host == host


def test_server_greeted_by_a_replaced_first_machine_reconnects_to_its_successor():
    assert follower("old", NEW).on_greeting(OLD) == [Reconnect("new")]


def test_manually_moved_server_ignores_its_old_host_while_waiting_for_the_new_one():
    server = follower("keyless")
    assert server.on_call(OLD, 1.0) == []
    assert server.on_greeting(KEYLESS) == [StoreFirstMachine(KEYLESS)]
    assert follower("keyless").on_call(OLD, GREETING_SECONDS) == [Reconnect("old")], "no greeting came"


@pytest.mark.parametrize(
    ("answers", "successor"),
    [
        ({"learner": NEW}, NEW),
        ({"a": KEYLESS, "b": KEYLESS}, KEYLESS),
        ({"a": KEYLESS, "learner": KEYLESS, "other": KEYLESS}, None),
        ({"a": replace(OLD, host="forged", generation=(9, ""))}, None),
        ({"a": KEY.sealed(replace(NEW, cluster="restored"))}, None),
    ],
    ids=["sealed", "majority", "minority", "broken seal", "another cluster"],
)
def test_first_machine_steps_down_only_for_a_signed_or_majority_confirmed_takeover(answers, successor):
    effects = Claimant(StoreFirstMachine(OLD), KEY).on_survey(survey(**answers), answers, 0.0)
    decided = [effect for effect in effects if not isinstance(effect, CallServer)]
    assert decided == ([StoreFirstMachine(successor, is_replaced=True), StepDown(successor)] if successor else [])


def test_replaced_first_machine_stays_replaced_and_tracks_its_successors_address():
    claimant = Claimant(StoreFirstMachine(NEW, is_replaced=True), KEY)
    assert claimant.on_address("elsewhere", 5555, 25.0) == [StoreFirstMachine(NEW, is_replaced=True)]
    moved = KEY.sealed(replace(NEW, host="moved", revision=1))
    assert claimant.on_survey(survey(a=moved), (), 0.0) == [StoreFirstMachine(moved, is_replaced=True), StepDown(moved)]


def test_labs_first_machine_asks_only_outdated_or_disconnected_servers_to_reconnect():
    effects = Claimant(StoreFirstMachine(NEW), KEY).on_survey(
        survey(a=OLD, b=NEW, c=NEW, learner=KEYLESS), ("a", "b"), 0.0
    )
    assert effects == [CallServer("a", NEW), CallServer("c", NEW)]


def test_replaced_first_machine_redirects_its_former_servers_to_its_successor():
    assert Claimant(StoreFirstMachine(NEW, is_replaced=True), KEY).on_survey(survey(a=OLD, b=NEW), (), 0.0) == [
        CallServer("a", NEW)
    ]


def test_labs_first_machine_polling_interval_backs_off_and_resets_on_an_address_change():
    claimant, deadlines = Claimant(StoreFirstMachine(OLD), KEY), []
    for _round in range(20):
        claimant.on_survey(survey(), (), 0.0)
        deadlines.append(claimant.deadline)
    claimant.on_address("moved", 5555, 25.0)
    assert (deadlines[:2], deadlines[-1], claimant.deadline) == ([1.0, 2.0], PAUSE_MAX, 0.0)
    assert (claimant.first.generation, claimant.first.revision) == (OLD.generation, 1)


def test_first_machine_that_lost_its_state_file_does_not_step_down_for_its_own_record():
    claimant = Claimant(StoreFirstMachine(BLANK), KEY)
    claimant.on_address(NEW.host, NEW.base_port, NEW.client_rate)
    claimant.on_survey(survey(a=NEW), (), 0.0)
    assert (claimant.is_replaced, claimant.first.generation) == (False, NEW.generation)


@pytest.mark.parametrize("head_start", [0, 1, 5], ids="the copy is {} revisions ahead".format)
@pytest.mark.parametrize("are_simultaneous", [False, True])
def test_only_one_of_a_first_machine_and_its_running_clone_stays_in_charge(head_start, are_simultaneous):
    descriptions = OLD, KEY.sealed(replace(OLD, host="laptop", revision=head_start))
    machines = [Claimant(StoreFirstMachine(first), KEY) for first in descriptions]
    for _round in range(5):
        answers = survey(a=machines[0].first, b=machines[1].first)
        for machine in machines:
            machine.on_survey(answers, (), 0.0)
            if not are_simultaneous:
                answers = survey(a=machines[0].first, b=machines[1].first)
    assert sorted(machine.is_replaced for machine in machines) == [False, True]
    assert machines[0].first == machines[1].first


def test_first_machine_with_a_stale_state_file_supersedes_records_of_its_former_addresses():
    claimant = Claimant(StoreFirstMachine(OLD), KEY)
    for revision in (5, 9):
        claimant.on_survey(survey(a=KEY.sealed(replace(OLD, host=f"lease {revision}", revision=revision))), (), 0.0)
    assert (claimant.is_replaced, claimant.first.host, claimant.first.revision) == (False, OLD.host, 10)


def test_server_ignores_a_greeting_from_another_clusters_first_machine():
    assert follower().on_greeting(replace(KEYLESS, cluster="restored")) == []


def test_repr_of_the_teacher_key_shows_only_its_public_half():
    assert repr(KEY) == "TeacherKey('teacher')"
