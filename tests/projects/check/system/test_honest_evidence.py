"""An `ok` says what it examined, one cause gives one question, and a correction weakens no requirement."""

import re

import msgpack
import msgspec
import pytest

from coreto.projects.check.reports.text_report import report_lines
from coreto.projects.check.system.report import judge
from coreto.projects.tap.corrections import Corrections
from tests.projects.check.system.measure.seeds import named, planted, recording_of, report_of
from tests.projects.check.system.results import results_by_rule
from tests.projects.check.system.verdicts import in_2025, verdicts_of

STAMPS = ("timestamp", "clock")


def not_ok(report):
    return {rule: result for rule, result in results_by_rule(report).items() if result != "ok"}


def test_every_passing_verdict_states_how_many_cases_were_examined_and_what_was_skipped():
    causes = {rule: one.cause for rule, one in verdicts_of(named()).items()}
    assert [rule for rule, cause in causes.items() if not re.search(r"Cases examined: [1-9]", cause)] == []
    examined_in_full = [rule for rule, cause in causes.items() if "Not examined: " not in cause]
    assert examined_in_full == ["P1", "P9", "P13", "P21"]
    assert "replicated messages, which may carry the original's clock value" in causes["P22"]


class BareAnswerToAnElection:
    class Server:
        def answer(self, request):
            reply = super().answer(request)
            return {key: reply[key] for key in reply if request["op"] != "election" or key not in STAMPS}


class BareRefusal:
    """Only the checker asks for a channel that the servers refuse."""

    class Server:
        def answer(self, request):
            is_refused = request["op"] == "channel" and "qz" in request["channel"]
            return {"op": "channel", "status": "error"} if is_refused else super().answer(request)


class BareCopy:
    class Server:
        def replicate(self, record):
            self.show("sent", message := {"op": "copy", **self.copy_of(record)})
            self.publish(self.copy_topic, message)


@pytest.mark.parametrize(
    ("habit", "part", "result"),
    [(BareAnswerToAnElection, 4, "wrong"), (BareRefusal, 3, "wrong"), (BareCopy, 5, "differs")],
)
def test_checker_requires_a_timestamp_and_a_clock_in_every_kind_of_message(habit, part, result):
    verdicts = verdicts_of(planted(habit, part))
    assert [verdicts[rule].result for rule in ("P10", "P21")] == [result, result]


@pytest.mark.parametrize(("body", "result"), [(b"READY", "ok"), (msgpack.packb({"op": "result"}), "differs")])
def test_bare_ready_signal_to_the_broker_is_exempt_from_the_timestamp_requirement(body, result):
    class Reports:
        class World:
            server_socket = "DEALER"

        class Server:
            def after_reply(self):
                self.world.links[self.name, "broker", 5556][0].send(body)

    verdict = verdicts_of(planted(Reports, 1))["P10"]
    assert (verdict.result, "such as READY" in verdict.cause) == (result, result == "ok")


class StampsTheReplyFirst:
    class Server:
        def answer(self, request):
            self.receiving(request)
            reply = self.stamped(request["op"], status="ok")
            reply |= getattr(self, f"on_{request['op']}")(request)
            self.show("sent", reply)
            return reply


class HeartbeatHasItsOwnCounter:
    class Server:
        beats = 0

        def stamped(self, op, **fields):
            self.beats += op == "heartbeat"
            return super().stamped(op, **fields) | ({"clock": self.beats} if op == "heartbeat" else {})


class PrintsNoClock:
    class Program:
        def show(self, verb, message):
            super().show(verb, {key: value for key, value in message.items() if key != "clock"})


class KeepsOneChannel:
    class Bot:
        def burst(self, channel):
            return super().burst("geral")


class ReturnsAndAsksAFollower:
    class Server:
        def elect_at_start(self):
            if self.world.recording.record.actions:
                self.coordinator = self.world.servers[0]
            else:
                super().elect_at_start()


class ReadsTheChannelUnderAnotherName:
    class Server:
        def on_channel(self, request):
            return {"status": "error"}

    class Bot:
        def create_channel(self):
            pass


@pytest.mark.parametrize(
    ("case", "rule", "result", "words"),
    [
        (planted(StampsTheReplyFirst, 3), "P22", "differs", "does not send its messages in the order"),
        (planted(HeartbeatHasItsOwnCounter, 3), "P22", "no verdict", "the same counter"),
        (planted(PrintsNoClock, 3), "P34", "differs", "is missing the logical clock"),
        (planted(KeepsOneChannel, 3), "P19", "differs", "messages to geral"),
        (planted(ReturnsAndAsksAFollower, 4)._replace(servers=3), "P30", "fragile", "server-3 asks server-1 for"),
        (in_2025(planted(ReadsTheChannelUnderAnotherName, 1)), "P8", "no verdict", "'channel' requests"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_checker_does_not_pass_a_project_with_a_defect_in_a_rare_kind_of_message(case, rule, result, words):
    verdict = verdicts_of(case)[rule]
    assert (verdict.result, words in verdict.cause) == (result, True)


class AnnouncesOnAnotherTopic:
    class World:
        def subscribe(self, name, topic):
            super().subscribe(name, "_servers" if topic == "servers" else topic)

        def publish(self, name, topic, message):
            super().publish(name, "_servers" if topic == "servers" else topic, message)


@pytest.mark.parametrize("who", ["group", "teacher"])
def test_announcing_on_the_wrong_topic_still_fails_after_a_manual_topic_correction(who):
    record = recording_of(planted(AnnouncesOnAnotherTopic, 4)).record
    verdict = next(
        one for one in judge(record, **{who: Corrections(election_topic="_servers")}).verdicts if one.rule == "P29"
    )
    assert (verdict.result, "announced on '_servers'" in verdict.cause) == ("wrong", True)


@pytest.mark.parametrize("is_in_project", [True, False])
def test_student_correction_that_hides_a_failure_leaves_the_rule_undecided(is_in_project):
    class FirstBotHasNoTimestamp:
        class World:
            bots = ("bot-1", "bot-2", "bot-3")

        class Bot:
            def stamped(self, op, **fields):
                return {"op": op, **fields} if self.name == "bot-1" else super().stamped(op, **fields)

    recording = recording_of(planted(FirstBotHasNoTimestamp, 1))
    record, hidden = recording.record, Corrections(roles={"bot-1": "broker"})
    assert results_by_rule(report_of(recording))["P10"] == "wrong"
    report = (
        judge(msgspec.structs.replace(record, corrections=hidden)) if is_in_project else judge(record, group=hidden)
    )
    verdict = next(one for one in report.verdicts if one.rule == "P10")
    assert (verdict.result, "The group corrected" in verdict.cause) == ("no verdict", True)


def crashing(victim):
    class Crashes:
        class World:
            def start(self, name):
                super().start(name)
                if name == victim:
                    for line in ("Error: address in use", *["    at a function of a library"] * 8):
                        self.print(name, line)
                    self.exit(name, 1)

    return Crashes


@pytest.mark.parametrize(("victim", "servers"), [("server-3", 3), ("server-2", 2), ("reference", 2), ("bot-2", 2)])
def test_startup_crash_is_reported_once_and_dependent_rules_are_marked_not_reached(victim, servers):
    report = report_of(recording_of(planted(crashing(victim), 4)._replace(servers=servers)))
    print(*report_lines(report), sep="\n")
    crash, *blocked = (one for one in report.verdicts if one.result != "ok")
    assert (crash.rule, crash.result, crash.lines[0]) == ("P1", "no verdict", f"{victim} | Error: address in use")
    assert [one.rule for one in blocked if (one.result, one.needs) != ("not reached", ("P1",))] == []
    assert "\n".join(report_lines(report)).count("P1 shows its error") == bool(blocked)
    assert all(f"{one.rule}: " in one.lines[0] and one.lines[0] in "\n".join(report_lines(report)) for one in blocked)
