"""Captures from one computer, in which only the brief sockets and the port of each server can be matched to it."""

import pytest

from coreto.projects.tap.files import read_capture
from tests.projects.tap.group import ADDRESSES, Group
from tests.projects.tap.summaries import values, verdicts
from tests.projects.tap.systems import HERE, moved
from tests.support.captures import ACK, RST, SYN, pcap


class ThreadedGroup(Group):
    """Its Lamport clocks jump between two messages, as they do with several threads, so they join no sockets. Its
    copies don't name their sender."""

    def _pack(self, sender, /, **fields):
        self.clocks[sender] += 10
        fields.pop("source", None)
        if "name" in fields:
            fields["address"] = f"tcp://{HERE}:{6000 + int(sender[1:])}"
        return super()._pack(sender, **fields)

    def refuse(self, asker, port):
        near, far = self.wire.ends(ADDRESSES[asker], ADDRESSES[asker], port)
        near.write(flags=SYN)
        far.write(flags=RST | ACK)
        return self


@pytest.fixture
def read(tmp_path):
    def summary_of(group):
        (tmp_path / "run.pcap").write_bytes(pcap(moved(group.wire.packets, HERE, HERE, ADDRESSES.values())))
        summary = read_capture(tmp_path / "run.pcap").summary()
        assert not any({"PUB", "REP"} & {*host.sockets} for host in summary.hosts if host.role == "server")
        return summary

    return summary_of


def happenings(summary):
    return [(one.kind, *one.names, one.ended_by) for one in summary.episodes]


def test_server_whose_port_refuses_after_a_loose_socket_has_closed_is_down(read):
    group = ThreadedGroup(3).work(6)
    killed_at = group.wire.now
    elect, group._elect = group._elect, lambda: None
    group.kill("s1").refuse("s2", 6001)
    group._elect = elect
    elect()
    summary = read(group.work(14).start("s1").work(6))
    assert happenings(summary) == [("down", "s1", "returned"), ("no_coordinator", "s1", "elected")]
    assert summary.episodes[0].start == pytest.approx(killed_at, abs=0.1)
    assert summary.findings == []


@pytest.mark.parametrize("returns", [True, False])
def test_nobody_is_blamed_for_a_server_that_may_have_ended(read, returns):
    group = ThreadedGroup(3).work(6).kill("s3").work(20)
    summary = read(group.start("s3").work(14) if returns else group)
    assert (summary.episodes, summary.findings) == ([], [])
    assert values(summary, "listed") == {"s1": True, "s2": True, "s3": True if returns else None}


def test_rank_of_a_server_that_may_have_ended_can_go_to_another(read):
    group = ThreadedGroup(3).work(4).kill("s2")
    group.ranks["s3"] = group.ranks["s2"]
    group.ask_reference("s3", "rank")
    summary = read(group.work(14))
    assert (summary.episodes, summary.findings) == ([], [])


def test_running_server_is_not_down_because_its_port_refuses(read):
    assert read(ThreadedGroup(3).work(6).refuse("s2", 6001).work(6)).episodes == []


@pytest.mark.parametrize("is_end_known", [True, False])
def test_reference_is_blamed_for_dropping_a_running_server_but_not_a_dead_one(read, is_end_known):
    group = ThreadedGroup(3).work(4)
    group.unlisted.add("s2")
    group.work(4).kill("s1")
    if is_end_known:
        group.refuse("s3", 6001)
    summary = read(group.work(18))
    assert [(finding.code, *finding.names) for finding in summary.findings] == [("wrongly_listed", "s2")]
    assert {one.names for one in summary.episodes if one.kind == "differed"} == {("s2",)}


@pytest.mark.parametrize("stopped", [["s3"], ["s3", "s2", "s1"]])
def test_missing_copies_stay_reported_when_servers_are_stopped(read, stopped):
    group = ThreadedGroup(3)
    group.unsubscribe("s2", b"replica")
    group.unsubscribe("s3", b"replica")
    group.work(20)._elect = lambda: None
    for name in stopped:
        group.kill(name)
    summary = read(group.work(10) if len(stopped) == 1 else group)
    assert [finding.code for finding in summary.findings] == ["not_copied"]


@pytest.mark.parametrize(("is_rank_shared", "verdict"), [(False, "agree"), (True, "unseen")])
def test_row_agrees_without_a_server_that_may_have_ended_only_if_it_agreed_before(read, is_rank_shared, verdict):
    group = ThreadedGroup(3).work(6)
    if is_rank_shared:
        group.ranks["s3"] = group.ranks["s2"]
        group.ask_reference("s3", "rank")
    assert verdicts(read(group.kill("s3").work(12)))["rank"] == verdict
