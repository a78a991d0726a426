"""The checker reports every crash and unserved bot, and concludes nothing from time that it didn't record."""

import random

import pytest

from coreto.projects.check.reports.text_report import report_lines
from coreto.projects.check.system.report import judge
from coreto.projects.tap.delivery import has_whole_name
from tests.projects.check.system.measure.seeds import case_of, named, planted, recording_of, report_of
from tests.projects.check.system.results import results_by_rule
from tests.projects.check.system.verdicts import cut_short, verdicts_of
from tests.support.repetitions import repetitions
from tests.support.variants import marked, nightly_unless_repeated

TRACEBACK = "JSONDecodeError: Extra data"


def crash(program):
    program.print("Traceback (most recent call last):")
    program.print(TRACEBACK)
    program.world.exit(program.name, 1)


class CannotLoad:
    class World:
        def files(self, name):
            return {**self.disk(name), "/usr/sbin/docker-init": b""}, True  # as with `init: true`

    class Server:
        def load(self):
            if records := super().load():
                self.world.later(self.name, 0, lambda: crash(self))
            return records

        def serve(self, request):
            return None if self.world.time < self.started_at + 0.1 else super().serve(request)

        def start(self):
            self.started_at = self.world.time
            super().start()


class BotCrashesWithAServer:
    class World:
        def perform(self, what, name, others=()):
            if what == "kill" and "bot-1" in self.running:
                bot = self.running["bot-1"]
                self.later(bot.name, 3, lambda: crash(bot))
            return super().perform(what, name, others)


class UnservedBot:
    """The requests of a third bot stay in the broker, and a third server never connects."""

    class World:
        bots = ("bot-1", "bot-2", "bot-3")

        def server_names(self, number):
            return [f"server-{place + 1}" for place in range(number + 1)]

        def start(self, name):
            if name == "server-3":
                self.recording.started(name, self.time)
            else:
                super().start(name)

        def through_broker(self, name, socket, envelope, frames, message):
            if name != "bot-3":
                return super().through_broker(name, socket, envelope, frames, message)
            self.link(name, socket, "broker", "ROUTER", 5555)[0].send(*envelope, *frames)
            del self.running[name]  # it waits for ever
            return None


class BotWithItsOwnBroker:
    """Nothing is connected to that broker, so neither container has a known role."""

    class World(UnservedBot.World):
        interactive = ("broker-b",)

        def through_broker(self, name, socket, envelope, frames, message):
            if name != "bot-3":
                return super().through_broker(name, socket, envelope, frames, message)
            self.link(name, socket, "broker-b", "ROUTER", 5555)[0].send(*envelope, *frames)
            del self.running[name]
            return None


class TopicTerminator:
    class World:
        def subscribe(self, name, topic):
            super().subscribe(name, topic + "|" * topic.startswith(("sala", "qz")))

        def publish(self, name, topic, message):
            super().publish(name, topic + "|" * topic.startswith(("sala", "qz")), message)

    class Bot:
        def display(self, topic, message):
            super().display(topic.removesuffix("|"), message)


def test_servers_that_crash_at_every_restart_fail_the_storage_rule():
    report = report_of(recording_of(planted(CannotLoad, 1)))
    assert (results_by_rule(report)["P1"], results_by_rule(report)["P11"]) == ("fragile", "wrong")
    assert {stop.name for stop in report.stops} == {"server-1", "server-2"}
    lines = list(report_lines(report))
    assert lines.index("What stopped, and when") < next(n for n, line in enumerate(lines) if TRACEBACK in line) < 30


def test_bot_crash_during_a_server_outage_is_reported_as_fragile_with_its_traceback():
    first = verdicts_of(planted(BotCrashesWithAServer, 5))["P1"]
    assert first.result == "fragile"
    assert "bot-1" in first.cause
    assert f"bot-1 | {TRACEBACK}" in first.lines


@pytest.mark.parametrize("habit", [UnservedBot, BotWithItsOwnBroker])
def test_bot_that_gets_no_replies_fails_and_leaves_at_most_one_rule_undecided(habit):
    verdicts = verdicts_of(planted(habit, 2))
    assert verdicts["P4"].result == "wrong"
    assert "bot-3" in verdicts["P4"].cause
    assert len([rule for rule, verdict in verdicts.items() if verdict.result == "no verdict"]) <= 1


class ChannelNamedAfterItsBot:
    class Server:
        def channels(self):
            return self.named("channel")

    class Bot:
        def new_channel(self):
            return self.user


class UserInsideATopic:
    """The user `a` occurs in every topic, and each topic ends in a zero byte."""

    class World:
        def subscribe(self, name, topic):
            super().subscribe(name, topic and topic + "\0")

        def publish(self, name, topic, message):
            super().publish(name, topic + "\0", message)

    class Bot:
        def start(self):
            super().start()
            self.user = {"bot-1": "al", "bot-2": "la"}[self.name]

        def display(self, topic, message):
            super().display(topic.removesuffix("\0"), message)


def test_edition_without_direct_messages_reads_a_channel_named_after_its_bot_as_a_channel():
    report = report_of(recording_of(planted(ChannelNamedAfterItsBot, 2)))
    assert "direct" not in {row.meaning for row in report.reading}
    assert (results_by_rule(report)["P14"], results_by_rule(report)["P19"]) == ("ok", "ok")


def test_direct_messages_that_a_group_adds_as_an_extra_do_not_count_as_channel_changes():
    class AlsoWritesToUsers:
        class Bot:
            def cycle(self):
                yield from super().cycle()
                self.world.subscribe(self.name, self.user)
                self.request("message", src=self.user, dst=self.user, text=self.text())

    report = report_of(recording_of(planted(AlsoWritesToUsers, 4)))
    assert "direct" in {row.meaning for row in report.reading}
    assert results_by_rule(report)["P19"] == "ok"


def test_tap_and_checker_match_only_whole_names_in_topics_with_a_terminator():
    recording = recording_of(planted(UserInsideATopic, 4))
    assert set(results_by_rule(report_of(recording)).values()) == {"ok"}
    assert recording.tap.summary().coordinator == "server-2"


@pytest.mark.parametrize(
    ("topic", "is_inside", "is_at_start"),
    [("ana", 1, 1), ("ana\0", 1, 1), ("user:ana|", 1, 0), ("canal-5\0", 0, 0), ("anabel", 0, 0), ("anabel.ana", 1, 0)],
)
def test_name_counts_in_a_topic_only_as_a_whole(topic, is_inside, is_at_start):
    assert (has_whole_name(topic, "ana"), has_whole_name(topic, "ana", at_start=True)) == (is_inside, is_at_start)


def test_project_whose_topics_end_in_a_terminator_passes_every_rule():
    assert {verdict.result for verdict in verdicts_of(planted(TopicTerminator, 5)).values()} == {"ok"}


@pytest.mark.parametrize(
    "seed", marked(range(4, 4 + 4 * repetitions(3), 4), nightly_unless_repeated("a further seed"), but=["4"])
)
def test_correct_project_never_fails_wherever_its_recording_ends(seed):
    case = case_of(seed)
    assert case.removal is None
    record = recording_of(case).record
    for share in sorted(random.Random(seed).random() for _ in range(4)):
        verdicts = judge(cut_short(record, share)).verdicts
        assert [(verdict.rule, verdict.cause) for verdict in verdicts if verdict.result == "wrong"] == [], share


def test_defect_is_still_detected_if_the_recording_is_cut_short():
    report = judge(cut_short(recording_of(named("ChoosesInsideTheLoop")).record, 0.9))
    assert results_by_rule(report)["P19"] == "wrong"
