"""What happened stays: each outage is an episode, and a finding needs survivors that did not recover."""

import os
import socket
import subprocess
import sys
import time

import msgpack
import pytest
from msgspec.structs import replace

from coreto.cli.projects.tap_conclusion import conclusion_lines
from coreto.journal.events import Found
from coreto.output.line_wrapping import fit_line
from coreto.projects.tap.files import read_capture
from coreto.projects.tap.meaning import reading
from coreto.projects.tap.processes import Processes
from coreto.projects.tap.tap import Tap
from coreto.texts import speaking
from coreto.views.tapped import episodes_of
from tests.projects.tap.group import ADDRESSES, Group
from tests.projects.tap.stories import PatientGroup, Story
from tests.projects.tap.summaries import summary_of, values, verdicts
from tests.projects.tap.systems import HERE, moved
from tests.support.captures import handshake, pcap

LONG_STORIES = [pytest.param(seed, 4, marks=pytest.mark.nightly("more and longer stories")) for seed in range(2, 14)]


def happened(summary):
    return [(episode.kind, *episode.names, episode.ended_by) for episode in summary.episodes]


def codes(summary):
    return [finding.code for finding in summary.findings]


@pytest.mark.parametrize(("seed", "fault_count"), [(0, 2), (1, 2), *LONG_STORIES])
def test_correct_story_has_its_outages_and_no_finding_through_every_input(seed, fault_count, tmp_path):
    story = Story(seed, fault_count)
    for way, summary in story.summaries(tmp_path).items():
        assert summary.findings == [], way
        seen = [episode for episode in summary.episodes if episode.kind in ("down", "unresponsive")]
        for episode in seen:
            (planted,) = (outage for outage in story.outages if abs(outage.start - episode.start) < 1)
            assert (episode.kind, episode.end) == (planted.kind, pytest.approx(planted.end, abs=1, rel=0)), way
            assert episode.names in ((planted.name,), ("(sockets)",)), way
        if way != "file":  # in a file, a socket's owner may be unknown
            assert len(seen) == len(story.outages), way
    assert [event for event in (*story.compose_events, *story.watching.events) if isinstance(event, Found)] == []


class Leaderless(PatientGroup):
    """After its first election, it holds no other."""

    def _elect(self):
        if not self.texts:
            super()._elect()
        else:
            self.coordinators = {name: name for name in self._workers}


def test_missing_election_stays_a_finding_when_the_coordinator_returns():
    events = []
    summary = summary_of(Leaderless().work(3).kill("s1").work(18).start("s1").work(3), events.append)
    assert {("down", "s1", "returned"), ("no_coordinator", "s1", "returned")} <= set(happened(summary))
    assert codes(summary) == ["no_coordinator"]
    assert summary.findings[0].text.endswith("That ended after 18 s.")
    assert episodes_of(events) == summary.episodes


def test_capture_that_ends_soon_after_the_coordinator_leaves_the_outcome_unknown():
    summary = summary_of(Leaderless().work(3).kill("s1").work(7))
    assert (("no_coordinator", "s1", "") in happened(summary), codes(summary)) == (True, [])


@pytest.mark.parametrize(("is_other_down", "expected"), [(True, ["unanswered"]), (False, [])])
def test_long_stall_is_a_finding_only_if_it_waited_for_a_dead_server(is_other_down, expected):
    group = PatientGroup().work(3)
    if is_other_down:
        group.kill("s3")
    group.hold("ana", "s2")
    group.freeze("s2")
    group.give_up("ana")
    group.work(16)
    if is_other_down:
        group.start("s3").coordinators["s2"] = "s1"
    group.thaw("s2")
    summary = summary_of(group.work(5))
    (stall,) = (episode for episode in summary.episodes if episode.kind == "unresponsive")
    assert (stall.names, stall.ended_by, stall.lost, codes(summary)) == (("s2",), "answered", 1, expected)


def test_reply_that_waits_in_a_stalled_broker_is_no_finding():
    group = PatientGroup().work(3)
    group.hold("ana", "s2")
    reply = group._pack("s2", rooms=["geral"], tick=10**6)
    group._workers["s2"][0].send(b"ana", b"", reply)
    group.request("bia", "s1", op="list_rooms")
    for _second in range(6):
        group.wire.wait(1)
        group.ask_reference("s1", "heartbeat")
    group._asking["ana"][1].send(b"", reply)
    events = []
    summary = summary_of(group, events.append)
    assert (happened(summary), [one for one in events if isinstance(one, Found)]) == (
        [("unresponsive", "broker", "answered")],
        [],
    )


def test_server_that_replaces_a_paused_coordinator_before_the_tap_notices_the_pause_is_no_rival():
    group = PatientGroup().work(3)
    group.announce("s2")
    group.coordinators = {name: name for name in group.coordinators}  # nobody asks for the time
    group.work(5).hold("ana", "s2")
    group.freeze("s2")
    group.give_up("ana")
    group.announce("s1")
    group.work(18).thaw("s2")
    group.announce("s2")
    summary = summary_of(group.work(4))
    assert (happened(summary)[0], codes(summary)) == (("unresponsive", "s2", "answered"), [])


def test_coordinator_that_wakes_up_and_claims_the_role_again_has_no_rival():
    group = PatientGroup().work(3)
    group.coordinators = {name: name for name in group.coordinators}
    group.freeze("s1")
    group.work(3).announce("s2")
    group.work(4).thaw("s1")
    group.announce("s1")
    summary = summary_of(group.work(5))
    assert ("two_coordinators" in [episode.kind for episode in summary.episodes], codes(summary)) == (False, [])


def test_idle_sub_socket_of_an_unknown_program_is_only_noted_while_others_subscribe():
    group = PatientGroup()
    group.wire.connect(HERE, "SUB", ADDRESSES["proxy"], "XPUB", 5558)
    summary = summary_of(group.work(8))
    assert (codes(summary), any("never subscribed" in note for note in summary.unexamined)) == ([], True)


def test_bot_that_ends_because_its_request_died_is_gone():
    group = PatientGroup().work(3)
    group.hold("bia", "s3")
    group.kill("s3").wire.wait(2)
    for end in group.lasting_ends["bia"]:
        end.close()
    for _second in range(8):
        group.wire.wait(1)
        group.request("ana", "s1", op="list_rooms")
    assert [(finding.code, finding.names) for finding in summary_of(group).findings] == [("gone", ("bia", "s3"))]


def test_server_that_has_only_heard_an_announcement_does_not_agree():
    group = Group(requests_per_second=3, seconds_between_rounds=100).work(3)
    assert verdicts(summary_of(group))["follows"] == "unseen"


def test_repeated_announcement_does_not_hide_a_server_that_follows_another():
    group = Group(requests_per_second=3).work(3)
    group.coordinators["s3"] = "s2"
    group.work(4).announce("s1")
    assert values(summary_of(group), "follows")["s3"] == "s2"


def test_late_server_that_never_turns_to_a_coordinator_is_reported():
    group = Leaderless().work(1).kill("s3").start("s3")
    group._rate = 9
    assert [finding.names for finding in summary_of(group.work(17)).findings] == [("s3", "s1")]


def test_older_list_of_channels_neither_agrees_nor_differs():
    group = Group(requests_per_second=3).work(3)
    group.channels["s1"].add("nova")
    group.request("ana", "s1", op="list_rooms")
    assert verdicts(summary_of(group))["channels"] == "unseen"


@pytest.mark.parametrize("stamp", [None, float("nan")])
def test_lamport_timestamp_that_is_no_number_differs(stamp):
    group = Group(requests_per_second=3).work(3)
    group.request("ana", "s1", op="list_rooms", tick=stamp)
    summary = summary_of(group)
    assert (verdicts(summary)["lamport"], values(summary, "lamport")["ana"]) == ("differ", 1)


def test_clock_that_leaps_to_another_unit_is_far_ahead():
    group = Group(requests_per_second=3).work(3)
    group.mistakes.add("no correction")
    group.offsets["s2"] = group.wire.now * 999
    assert values(summary_of(group.work(2)), "clock")["s2"] > 1e12


def test_servers_that_write_another_unit_in_one_kind_of_reply_keep_their_clocks():
    class Mixed(Group):
        def _serve(self, server, fields):
            reply = super()._serve(server, fields)
            return reply | {"at": self.wire.now * 1000} if fields["op"] == "publish" else reply

    summary = summary_of(Mixed(requests_per_second=3).work(4))
    assert (verdicts(summary)["clock"], values(summary, "clock")["s2"]) == ("agree", 0)


def test_server_that_joins_late_may_have_loaded_the_earlier_messages():
    class Late(Group):
        def start(self, name):
            return super().start(name) if name != "s3" or self.texts else self

    group = Late(requests_per_second=3).work(4)
    group.mistakes.add("no catching up")
    assert codes(summary_of(group.start("s3").work(18))) == []


def test_restarted_server_with_a_shared_folder_may_have_loaded_what_it_missed():
    group = Group(requests_per_second=3).work(2).kill("s3").work(3)
    group.mistakes.add("no catching up")
    tap = Tap(names=group.names)
    tap.share_folder(["s2", "s3"])
    tap.feed(pcap(group.start("s3").work(18).wire.packets))
    assert (codes(tap.summary()), codes(summary_of(group))) == ([], ["not_copied"])


def test_new_kind_of_announcement_is_learned_after_the_budget_for_learning_is_spent(monkeypatch):
    monkeypatch.setattr(reading, "EAGER_MAX", 0)
    group = Group(requests_per_second=3).work(8)
    group.publish("s2", b"servers", op="eleito", coordinator="s2")
    assert summary_of(group).coordinator == "s2"


@pytest.mark.parametrize("language", ["en", "pt"])
def test_conclusion_of_an_eventful_run_ends_with_one_screen_that_has_the_first_finding(language):
    group = Leaderless().work(2)
    for _again in range(12):
        group.kill("s3").work(1).start("s3")
    group.mistakes.add("s2 echoes")
    with speaking(language):
        summary = summary_of(group.work(2))
        screen = [part for line in conclusion_lines(summary, 80) for part in fit_line(line, 80)][-23:]
    text = " ".join(" ".join(screen).split())
    assert summary.findings[0].text in text
    assert ("What happened:" if language == "en" else "O que aconteceu:") in screen


def test_merged_findings_keep_each_different_mistake_and_name_only_its_program():
    group = Group(requests_per_second=3).work(2)
    for client, op in (("ana", "history"), ("bia", "history"), ("bia", "join")):
        raw = msgpack.packb({"op": op, "user": client})
        group.wire.connect(ADDRESSES[client], "REQ", ADDRESSES["broker"], "ROUTER")[0].send(b"", raw)
        group._workers["s1"][1].send(op.encode(), b"", raw)
        group.work(4)
    summary = summary_of(group)
    with speaking("en"):
        text = " ".join(conclusion_lines(summary, 80))
    assert "More of this kind: 2 (bia)." in text
    assert (text.count("“history” request"), text.count("“join” request")) == (1, 1)
    nameless = [replace(finding, names=()) for finding in summary.findings]
    with speaking("en"):
        assert "More of this kind: 2." in " ".join(conclusion_lines(replace(summary, findings=nameless), 80))


@pytest.mark.processes
@pytest.mark.skipif(not hasattr(os, "fork"), reason="only a forked process inherits sockets")
def test_socket_that_a_forked_helper_inherits_belongs_to_its_parent():
    program = (
        "import os, socket, sys; held = socket.create_connection(('127.0.0.1', int(sys.argv[1])))\n"
        "if os.fork(): held.send(b'!')\n"
        "sys.stdin.read()"
    )
    with socket.create_server((HERE, 0)) as listener:
        port = listener.getsockname()[1]
        with subprocess.Popen([sys.executable, "-c", program, str(port)], stdin=subprocess.PIPE, env={}) as parent:
            connection, far_end = listener.accept()
            with connection:
                connection.recv(1)
                assert Processes().owner(far_end, (HERE, port), time.time(), listens=False).pid == parent.pid


@pytest.mark.parametrize(("is_paused", "expected"), [(True, []), (False, ["two_coordinators"])])
def test_coordinator_may_take_its_role_back_long_after_a_pause(is_paused, expected):
    group = PatientGroup().work(5)
    group.coordinators = {name: name for name in group.coordinators}
    if is_paused:
        group.freeze("s1")
    group.work(2).announce("s2")
    group.work(3)
    if is_paused:
        group.thaw("s1")
    group.work(9).announce("s1")
    assert codes(summary_of(group.work(6))) == expected


class UnreferencedGroup(PatientGroup):
    """While its reference is paused, connections to it are accepted, and get no greeting."""

    is_paused = False

    def ask_reference(self, name, op):
        if not self.is_paused:
            super().ask_reference(name, op)
            return
        near, _far = self.wire.tcp(ADDRESSES[name], ADDRESSES["reference"], 5559)
        near.write(handshake("REQ")[:10])
        self.wire.wait(1.2)
        near.close()


def test_paused_reference_is_an_outage_although_no_request_reaches_it():
    group = UnreferencedGroup().work(4)
    group.is_paused = True
    start = group.wire.now
    group.work(2).is_paused = False
    summary = summary_of(group.work(4))
    assert (happened(summary), codes(summary)) == ([("unresponsive", "reference", "resumed")], [])
    assert summary.episodes[0].start == pytest.approx(start + 2, abs=1, rel=0)


@pytest.mark.parametrize(("is_paused", "expected"), [(True, []), (False, ["unanswered"])])
def test_request_that_queues_up_behind_a_paused_reference_is_no_finding(is_paused, expected):
    group = UnreferencedGroup().work(4)
    group.is_paused = is_paused
    group.ask_reference("s1", "heartbeat")
    near, _far = group.wire.connect("10.0.0.29", "REQ", ADDRESSES["broker"], "ROUTER", 5555)
    near.send(b"", msgpack.packb({"op": "list_rooms", "user": "caio"}))
    group.work(4).is_paused = False
    near.close()
    assert codes(summary_of(group.work(4))) == expected


def test_reference_that_is_down_excuses_no_request_that_is_never_answered():
    group = PatientGroup()
    near, far = group.wire.connect(ADDRESSES["s1"], "REQ", ADDRESSES["reference"], "REP", 5559)
    group.work(4).mistakes.add("no heartbeats")
    far.close()
    near.close()
    group.work(12)
    asking, _far = group.wire.connect("10.0.0.29", "REQ", ADDRESSES["broker"], "ROUTER", 5555)
    asking.send(b"", msgpack.packb({"op": "list_rooms", "user": "caio"}))
    summary = summary_of(group.work(12))
    assert (happened(summary), "unanswered" in codes(summary)) == ([("down", "reference", "")], True)


def summary_on_loopback(group, folder):
    (folder / "run.pcap").write_bytes(pcap(moved(group.wire.packets, HERE, HERE, ADDRESSES.values())))
    return read_capture(folder / "run.pcap").summary()


@pytest.mark.parametrize(("is_copy", "expected"), [(False, []), (True, ["keeps_refusing"])])
def test_server_may_refuse_to_tell_an_unknown_program_its_state(is_copy, expected, tmp_path):
    group = PatientGroup().work(3)
    for _second in range(13):
        text = group.work(1).texts[-1]
        request = {"op": "state", "room": "geral", "text": text} if is_copy else {"op": "state"}
        near, far = group.wire.connect(HERE, "REQ", ADDRESSES["s2"], "REP", 6002)
        near.send(b"", msgpack.packb(request))
        far.send(b"", msgpack.packb({"status": "erro"}))
        near.close()
    assert codes(summary_on_loopback(group, tmp_path)) == expected


def test_server_that_lists_the_others_before_it_registers_gets_its_name():
    class Curious(PatientGroup):
        def register(self, name):
            self.ask(name, "reference", {"op": "list"}, {"servers": []})
            return super().register(name)

    hosts = summary_of(Curious().work(2)).hosts
    assert [host.alias for host in hosts if host.role == "server"] == ["s1", "s2", "s3"]
