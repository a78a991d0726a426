"""A result counts what its rule skipped, and is a question if that could change it."""

import msgpack
import pytest

from coreto.projects.check.system.report import judge
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.meaning.replies import error_in_text
from tests.projects.check.system.measure.seeds import case_of, named, planted, recording_of, report_of
from tests.projects.check.system.measure.world import End
from tests.projects.check.system.results import results_by_rule
from tests.projects.check.system.verdicts import in_2025, verdicts_of

SYN, RST_ACK = 2, 20


def not_ok(verdicts):
    return {rule: verdict.result for rule, verdict in verdicts.items() if verdict.result != "ok"}


def test_login_refused_only_in_the_reply_text_is_not_reported_as_lost_data():
    class RefusesInText:
        class Server:
            def on_login(self, request):
                return super().on_login(request) if "robo" in request["user"] else {"note": "Erro: nome recusado"}

    assert not_ok(verdicts_of(planted(RefusesInText, 1))) == {}


def test_reply_mixing_success_and_error_words_leaves_the_login_rules_undecided():
    class ComplainsOfEveryLogin:
        class Server:
            def on_login(self, request):
                return {"note": "User not found"}

    verdicts = verdicts_of(planted(ComplainsOfEveryLogin, 1))
    assert not_ok(verdicts) == {"P5": "no verdict", "P11": "no verdict"}
    assert verdicts["P5"].rows == ("replies/not found + ok",)


@pytest.mark.parametrize(
    ("key", "value", "error"),
    [
        ("message", "ERRO: tente de novo", "erro"),
        ("3", "Usuário não está cadastrado", "não está cadastrado"),
        ("detail", "LOGIN_FAILED", "failed"),
        ("error", "nome em uso", "error"),
        ("error", "none", ""),
        ("message", "Login feito sem erro", ""),
        ("code", "NO_ERROR", ""),
        ("message", "Welcome, Errol", ""),
        ("message", "Canal 'falha' criado", ""),
        ("coordinator", "unknown", ""),
    ],
)
def test_error_detection_ignores_names_and_negations(key, value, error):
    assert error_in_text([(key, value)], {"falha"}) == error


@pytest.mark.parametrize(
    ("name", "is_refused", "result"),
    [("bot-3", False, "no verdict"), ("davi", True, "no verdict"), ("db", False, "ok")],
)
def test_container_without_traffic_leaves_a_rule_undecided_if_it_may_be_a_bot(name, is_refused, result):
    class Stranded:
        class World:
            bots = ("bot-1", "bot-2", name)

        class Bot:
            def life(self):
                while self.name == name:
                    if is_refused:
                        near, far = (
                            End(self.world, name, 30_000 + next(self.world.order)),
                            End(self.world, "broker", 5554),
                        )
                        near.peer, far.peer = far, near
                        near.write(flags=SYN)
                        far.write(flags=RST_ACK)
                    yield 0.5
                yield from super().life()

    verdicts = verdicts_of(planted(Stranded, 1))
    assert f"{name} (1)" in verdicts["P5"].cause
    asked_under = verdicts["P5"].needs or ["P5"]
    assert [verdicts[rule].result for rule in asked_under] == [result]


def test_server_that_never_connects_leaves_the_verdict_undecided():
    class Stranded:
        class World:
            def start(self, name):
                if name != "server-3":
                    super().start(name)

    verdicts = verdicts_of(planted(Stranded, 1)._replace(servers=3))
    assert [verdicts[rule].result for rule in ("P4", "P5", "P11")] == ["no verdict", "ok", "not reached"]
    assert "server-3 (1)" in verdicts["P4"].cause
    assert verdicts["P11"].needs == ("P4",)


@pytest.mark.parametrize(("disguises", "own_files"), [(["OneFolder"], "no verdict"), ([], "ok")])
def test_channels_shipped_with_the_submission_do_not_prove_that_storage_works(disguises, own_files):
    class CommittedChannels:
        class Server:
            def channels(self):
                disk = self.world.disk(self.name)
                return disk.setdefault("/data/channels.txt", b"praia serra campo lagoa ilha vale").decode().split()

    verdicts = verdicts_of(planted(CommittedChannels, 1, *disguises))
    assert [verdicts[rule].result for rule in ("P11", "P12")] == ["no verdict", own_files]
    assert "none of them created during the check (6)" in verdicts["P11"].cause


def sending(op, body_of):
    class OtherBody:
        class Codec:
            def pack(self, message):
                return [body_of(message)] if message["op"] == op else super().pack(message)

    return OtherBody


def test_publication_containing_only_a_server_name_counts_as_a_coordinator_announcement():
    recording = recording_of(planted(sending("announce", lambda message: message["coordinator"].encode()), 4))
    record, report = recording.record, report_of(recording)
    assert [results_by_rule(report)[rule] for rule in ("P10", "P28", "P29", "P30")] == ["wrong", "ok", "ok", "ok"]
    (key,) = [row.key for row in report.reading if row.key.startswith("kinds/topic/")]
    # Version 0.10.0 had a row for each name, and a saved correction may refer to it.
    former_rows = [key.removeprefix("kinds/").replace("#", f"{name}#") for name in ("server-1", "server-2")]
    corrected = judge(record, teacher=Corrections(kinds=dict.fromkeys(former_rows, "announcement")))
    assert (corrected.unmatched, results_by_rule(corrected)["P29"]) == ((), "ok")


@pytest.mark.parametrize(("template", "result"), [("{text}", "wrong"), ("{user} disse {text}", "no verdict")])
def test_plain_string_publication_does_not_pass_the_timestamp_and_clock_rules(template, result):
    verdicts = verdicts_of(planted(sending("post", lambda message: msgpack.packb(template.format(**message))), 3))
    assert [verdicts[rule].result for rule in ("P10", "P21")] == [result, result]
    assert "messages without a readable clock" in verdicts["P22"].cause


def test_reference_list_missing_a_running_server_leaves_the_verdict_undecided():
    class ShortMemory:
        class Reference:
            def is_alive(self, name):
                return self.world.now() - self.heard[name] < 2

    verdicts = verdicts_of(planted(ShortMemory, 3, "ListAfterHeartbeat"))
    assert not_ok(verdicts) == {"P25": "no verdict"}
    assert "although it was running" in verdicts["P25"].cause


@pytest.mark.parametrize(
    "case",
    [
        pytest.param(named("NobodyLists", "HostNames", "Array", part=3), id="the check repeats a server's name"),
        pytest.param(named("SlowStart", "ListInHeartbeat", part=3), id="unlisted before its first heartbeat"),
        pytest.param(named("RepliesExplainThemselves", "Array", part=1), id="a reply says 'sem erro'"),
        pytest.param(case_of(220, "second"), id="Protobuf that is also a MessagePack string"),
    ],
)
def test_correct_but_easily_misread_project_passes_every_rule(case):
    assert not_ok(verdicts_of(case)) == {}


def test_project_without_a_recognisable_server_gets_one_verdict_explaining_the_cause():
    class ServersBind:
        class World:
            absent = ("proxy",)

            def start(self, name):
                self.recording.started(name, self.time)
                if name in self.servers:
                    self.link(name, "PUB", "broker", "XSUB", 5557)
                if name in self.bots:
                    self.link(name, "SUB", "broker", "XPUB", 5558)[0].send(b"\1geral")
                    self.links["server-1", "broker", 5557][1].send(b"\1geral")
                    login = self.pack(name, {"op": "login", "user": name, "timestamp": self.time})
                    self.link(name, "REQ", "broker", "ROUTER", 5555)[0].send(b"", *login)

    verdicts = verdicts_of(in_2025(planted(ServersBind, 2)))
    assert [rule for rule, result in not_ok(verdicts).items() if result in ("no verdict", "wrong")] == ["P1"]
    assert "connect" in verdicts["P1"].findings[0]
    assert verdicts["P7"].cause == "This rule could not be tested because no server was recognised. See P1."


def test_rule_about_field_names_says_that_it_ignores_values():
    assert "Not examined: field values" in verdicts_of(in_2025(planted(object, 1)))["P8"].cause


@pytest.mark.parametrize(("bots", "result"), [(["bot-1"], "ok"), (["bot-1", "bot-2"], "no verdict")])
def test_verdict_lists_the_bots_whose_request_was_lost_in_a_server_crash(bots, result):
    class WaitsForEver:
        class World:
            def on_kill(self, name):
                super().on_kill(name)
                for bot in filter(self.running.get, bots):
                    request = self.running.pop(bot).sending("channels")
                    self.links[bot, "broker", 5555][0].send(b"", *self.pack(bot, request))

    verdict = verdicts_of(planted(WaitsForEver, 5))["P33"]
    assert verdict.result == result
    assert f"was lost when the server went down: {', '.join(bots)} ({len(bots)})" in verdict.cause
