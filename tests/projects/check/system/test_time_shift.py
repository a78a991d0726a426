"""The checker puts the coordinator's time forward, and watches the followers."""

import pytest

from tests.projects.check.system.measure.seeds import planted, recording_of, report_of
from tests.projects.check.system.simulation import reported


def p27(report):
    return next(one for one in report.verdicts if one.rule == "P27")


@pytest.mark.parametrize(
    ("habits", "result", "words"),
    [
        ("iso-times", "ok", "timestamps from s1 followed"),
        pytest.param(
            "whole-times",
            "ok",
            "timestamps from s1 followed",
            marks=pytest.mark.nightly("a further format of times; CI has two others"),
        ),
        ("protobuf", "ok", "timestamps from s1 followed"),
        ("ignores-time", "no verdict", "timestamps from s1 did not follow"),
        ("ignores-time no-nftables", "no verdict", "did not test"),
    ],
)
def test_checker_tests_clock_sync_by_shifting_a_time_reply_without_affecting_other_rules(habits, result, words):
    report = reported(habits, part=4)
    assert (p27(report).result, words in p27(report).cause) == (result, True)
    assert {one.result for one in report.verdicts if one.rule != "P27"} == {"ok"}


@pytest.mark.parametrize("disguises", [(), ("Protobuf",), ("Pickle",), ("OneString",)])
def test_checker_can_shift_integer_timestamps_from_another_time_zone(disguises):
    class LocalSeconds:
        class Program:
            def timestamp(self):
                return int(super().timestamp()) - 3 * 3600

    assert "server-1 followed" in p27(report_of(recording_of(planted(LocalSeconds, 4, *disguises)))).cause


def test_follower_that_corrects_its_clock_in_the_wrong_direction_is_wrong():
    verdict = p27(reported("wrong-sign", part=4))
    assert (verdict.result, "went back" in verdict.cause) == ("wrong", True)


def test_follower_whose_clock_was_always_ahead_does_not_count_as_synchronized():
    class Ahead:
        class Server:
            def timestamp(self):
                return self.world.now() + 30 * (self.name == "server-1")

    assert "server-1 did not follow" in p27(report_of(recording_of(planted(Ahead, 4)))).cause


def test_clock_adjustment_is_not_tested_if_the_time_in_a_reply_cannot_be_shifted():
    class TellsTheTimeOfDay:
        class Server:
            def on_clock(self, request):
                return {"note": "08:00:00"}

    assert "did not test" in p27(report_of(recording_of(planted(TellsTheTimeOfDay, 4)))).cause


def test_checker_waits_for_restarted_servers_to_register_before_sending_a_request():
    class BrokerDropsWhoHasNotReported:
        class World:
            server_socket = "DEALER"

            def next_server(self):
                name = super().next_server()
                if name and not self.running[name].has_reported:
                    self.turns.clear()
                return name if self.turns else ""

        class Server:
            has_reported = False

            def start(self):
                super().start()
                self.world.later(self.name, 0.4, self.report)

            def report(self):
                self.has_reported = True
                self.world.links[self.name, "broker", 5556][0].send(*self.world.pack(self.name, self.stamped("other")))

        class Bot:
            def request(self, op, **fields):
                is_whole = all(name in self.world.running for name in self.world.servers)
                return super().request(op, **fields) if is_whole else self.world.exit(self.name, 1)

    assert "server-1 followed" in p27(report_of(recording_of(planted(BrokerDropsWhoHasNotReported, 4)))).cause
