"""The judge against planted faults. `python -m tests.projects.check.system.measure` runs many more seeds."""

import msgspec
import pytest

from coreto.projects.check.rules.system.catalogue import RULES
from coreto.projects.check.system.report import judge
from coreto.projects.check.system.steps import SHORT_OUTAGE_SECONDS
from tests.projects.check.system.measure import variation
from tests.projects.check.system.measure.seeds import OPEN, case_of, named, outcomes, planted, recording_of, report_of
from tests.projects.check.system.results import results_by_rule
from tests.support.repetitions import repetitions


def results_of(case):
    report = report_of(recording_of(case))
    print(case, *(f"{one.rule} {one.result}: {one.cause}" for one in report.verdicts if one.result != "ok"), sep="\n")
    asked = [one for one in report.verdicts if one.result in OPEN and one.needs != ("P1",)]  # P1 shows a crash
    assert [one.rule for one in asked if not one.messages + one.lines] == []
    return results_by_rule(report)


@pytest.mark.parametrize("seed", range(repetitions(4)))
def test_checker_gives_no_false_verdict_on_randomly_varied_projects(seed):
    case = case_of(seed)
    assert [one for one in outcomes(case, results_of(case)) if one[1] in ("false wrong", "false ok", "missed")] == []


def test_each_system_rule_has_a_planted_defect_that_violates_it():
    broken = {number for removal in variation.REMOVALS for number in removal.breaks}
    assert [rule.number for rule in RULES if rule.number not in broken] == ["P1", "P2"]


def test_system_without_a_coordinator_fails_the_sync_election_and_announcement_rules():
    results = results_of(named("NoCoordinator", "Nonsense"))
    assert {rule for rule, result in results.items() if result == "wrong"} == {"P27", "P28", "P29"}


@pytest.mark.parametrize(
    "case",
    [
        pytest.param(named("NoSecondElection", "OneTopic", part=5), id="replicated copies"),
        pytest.param(case_of(254), id="heartbeats", marks=pytest.mark.nightly("a further kind of message")),
    ],
)
def test_other_messages_during_an_outage_are_not_mistaken_for_announcements(case):
    assert results_of(case)["P29"] == "wrong"


def test_announcement_rule_is_skipped_while_the_reference_still_lists_the_dead_coordinator():
    results = results_of(case_of(153))
    assert (results["P25"], results["P29"]) == ("wrong", "not reached")


@pytest.mark.parametrize(
    ("seed", "field"),
    [(196, "differs"), pytest.param(264, "ok", marks=pytest.mark.nightly("a further seed; CI has 196"))],
)
def test_request_number_is_not_mistaken_for_a_clock(seed, field):
    """In seed 196, the reference has no clock."""
    results = results_of(case_of(seed))
    assert [results[rule] for rule in ("P21", "P22", "P23")] == [field, "ok", "ok"]


def test_clock_rules_are_left_undecided_if_the_clock_field_is_ambiguous():
    results = results_of(named("Array", "HeartbeatCountsRequests", "PlainReference", part=3))
    assert (results["P21"], results["P23"]) == ("no verdict", "no verdict")


@pytest.mark.parametrize(
    ("names", "how", "rule", "result"),
    [
        ("GoesOnAfterRefusal", {}, "P5", "wrong"),
        ("GoesOnAfterRefusal Nonsense KnownUsers", {}, "P5", "no verdict"),
        ("FirstNameIsReserved Nonsense", {"part": 1}, "P5", "ok"),
        ("NotListed OneString Portuguese", {}, "P6", "wrong"),
        ("OpensForWriting", {"way": "one", "seed": 5}, "P11", "wrong"),  # not the server that is killed
        ("ListenerHasNoClock", {"way": "one"}, "P23", "wrong"),
        ("RemembersBeingCoordinator CoordinatorAverages", {}, "P30", "no verdict"),
        pytest.param(
            "RemembersBeingCoordinator CoordinatorAverages",
            {"servers": 3},
            "P30",
            "no verdict",
            marks=pytest.mark.nightly("a further number of servers"),
        ),
        ("ServerPrintsOnlyArrivals", {"way": "one", "part": 2}, "P34", "wrong"),
        ("PrintsInBoxes", {"part": 2}, "P34", "ok"),
    ],
)
def test_checker_passes_a_requirement_only_with_direct_evidence(names, how, rule, result):
    assert results_of(named(*names.split(), **how))[rule] == result


def test_clock_update_rule_is_undecided_if_a_bot_may_never_read_its_publications():
    class NeverReads:
        class Bot:
            def hear(self, topic, message):
                pass

    assert results_of(planted(NeverReads, 3))["P23"] == "no verdict"


def test_checker_detects_a_wrong_topic_even_if_only_a_few_messages_use_it():
    assert results_of(case_of(70, "second"))["P14"] == "wrong"


def test_checker_does_not_mistake_a_request_number_for_the_request_type():
    assert set(results_of(case_of(344)).values()) == {"ok"}


def test_login_without_a_timestamp_fails_only_the_timestamp_rule():
    assert [rule for rule, result in results_of(case_of(1334)).items() if result == "wrong"] == ["P10"]


def test_protobuf_that_also_parses_as_a_messagepack_map_keeps_its_timestamp():
    assert results_of(case_of(1457))["P10"] == "ok"


def test_clock_sync_rule_does_not_pass_a_long_interval_just_because_few_requests_published():
    assert results_of(case_of(1038))["P27"] == "no verdict"


def test_early_heartbeats_do_not_make_up_for_a_long_silence():
    assert results_of(case_of(1122))["P26"] == "wrong"


def test_storage_rule_is_undecided_if_a_checker_request_crashed_the_server_before_it_saved():
    class DiesOfAList:
        class Server:
            def on_channels(self, request):
                if any("qz" in user for user in self.named("login")) and request["timestamp"] < self.world.now() - 1:
                    raise ValueError
                return super().on_channels(request)

            def save(self, record):
                save = super().save
                self.world.later(self.name, 2, lambda: save(record))

    assert results_of(planted(DiesOfAList, 1))["P11"] == "not reached"


def test_checker_restarts_servers_that_missed_the_first_election_before_judging_failover():
    class WakesLate:
        class Server:
            def elect(self):
                if any((act.kind, act.name) == ("restart", "server-1") for act in self.world.recording.record.actions):
                    super().elect()

            def on_coordinator_lost(self):
                pass

    recording = recording_of(planted(WakesLate, 4))
    times = [act.time for act in recording.record.actions if act.name == "server-1"]
    assert times[1] - times[0] < SHORT_OUTAGE_SECONDS / 2
    assert results_by_rule(report_of(recording))["P29"] == "wrong"


def test_surviving_server_that_is_already_coordinator_passes_without_announcing_again():
    class SplitsBeforeTheKill:
        class World:
            def files(self, name):
                if name == "server-1" and len(self.recording.record.actions) < 2:
                    for server in (self.running[one] for one in self.servers):
                        server.coordinator = server.name
                        server.announce()
                    self.publications.clear()
                return super().files(name)

    assert results_of(planted(SplitsBeforeTheKill, 4))["P29"] == "ok"


def test_bot_is_not_blamed_for_a_request_that_died_with_its_server():
    class DiesWithARequest:
        class World:
            def perform(self, what, name, others=()):
                if what == "kill" and not self.recording.record.actions[1:]:
                    bot = self.running["bot-1"]
                    self.running[name].serve = lambda _request: None
                    self.turns.rotate(1 - self.turns.index(name) - 2)
                    assert bot.send_message("geral") is None
                    self.timers[:] = [timer for timer in self.timers if timer[2] is not bot]  # it waits for ever
                    self.timers.sort()
                return super().perform(what, name, others)

    results = results_of(planted(DiesWithARequest, 5))
    assert (results["P33"], results["P19"], results["P4"]) == ("ok", "ok", "ok")


def test_data_file_half_written_during_a_kill_is_graded_fragile_rather_than_wrong():
    class Torn:
        class World:
            def on_kill(self, name):
                super().on_kill(name)
                self.disk(name)["/data/records.jsonl"] = b'{"logins": ["'

        class Server:
            def load(self):
                self.world.disk(self.name).clear()
                return []

    assert results_of(planted(Torn, 1))["P11"] == "fragile"


def test_another_servers_file_in_a_shared_volume_does_not_count_as_replication():
    class Numbered:
        class World:
            def volume(self, server):
                return "all"

        class Server:
            def path(self, record=""):
                return f"/data/part{self.name[-1]}.data"

            def replicate(self, record):
                pass

    assert results_of(planted(Numbered, 5))["P31"] == "wrong"


def test_judging_a_recording_twice_gives_the_same_verdicts():
    recording = recording_of(named("NoLogin", "Portuguese", "UnnamedOneof"))
    assert judge(recording.record) == report_of(recording)


def test_group_size_is_checked_only_if_given():
    record = recording_of(named(part=1)).record
    unknown = msgspec.structs.replace(
        record.edition, numbers=msgspec.structs.replace(record.edition.numbers, members=None)
    )
    assert [results_by_rule(judge(record, unknown.with_members(size))).get("P35") for size in (None, 1, 2)] == [
        None,
        "ok",
        "wrong",
    ]
