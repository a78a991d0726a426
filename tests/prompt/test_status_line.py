"""The line at the bottom, in words."""

from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise

import msgspec
import pytest

from coreto.client.cluster_state import SurveyedServer
from coreto.client.errors import UnreachableError
from coreto.commands.cluster.notices import Notices
from coreto.commands.cluster.state import ClusterView, view_of
from coreto.commands.interpreter.execute import execute
from coreto.core.health.assess import assess
from coreto.core.health.state import ClusterState, Voter
from coreto.faults.active import FaultsInForce, RoleState
from coreto.journal.events import AddressChanged, DiskRoom
from coreto.output.control_characters import width
from coreto.output.json_data import data_of
from coreto.output.render import render
from coreto.prompt.status_line import status_line
from tests.support.observations import observed, viewed

VOTERS = ["s1", "s2", "s3"]
STATES = ("alive", "unknown", "down", "unknown", "alive")


def test_status_line_contains_the_channel_and_the_state_of_the_cluster(session):
    assert status_line(session) == "not logged in · no channel"
    session.user, session.open_conversation = "ana", "geral"
    session.refresh()
    assert status_line(session) == ("geral · coordinator s3 · 3/3 alive · epoch 4.s3 · clock +3 ms")
    execute(session, "/publish geral oi")
    session.last_sent = msgspec.structs.replace(session.last_sent, clock=12)
    assert "epoch 4.s3 · Lamport 12 · clock" in status_line(session)


@pytest.mark.parametrize(
    ("offset", "words"),
    [
        (-0.0001, "clock +0 ms"),
        (-0.25, "clock -250 ms"),
        (-4.0, "clock -4 s"),
        (3600.0, "clock 1 h ahead"),
        (-14121.6, "clock 3 h 55 min behind"),
    ],
)
def test_status_line_describes_a_clock_difference(session, offset, words):
    session.watcher.view = msgspec.structs.replace(viewed(), offset=offset)
    assert status_line(session).endswith(words)


@pytest.mark.parametrize(
    ("view", "words"),
    [
        (viewed(["s1"], no_quorum=True), "no quorum: 1 of 3 servers reachable, new messages are refused"),
        (
            viewed(has_coordinator=False, no_quorum=True),
            "no quorum: the servers that can reach each other are not a majority; new messages are refused",
        ),
        (viewed(has_coordinator=False), "no coordinator: the servers are electing one, and new messages are on hold"),
        (viewed(["s1"]), "state unknown: too few servers responded in time to form a majority"),
        (
            view_of(assess(msgspec.structs.replace(observed(), listed=None))),
            "the reference is not responding: no server can join",
        ),
        (
            viewed(conflict="'s9' foi anunciado", announced="s9"),
            "'s9' was announced, but a majority elected 's3': the announcement changes nothing here. "
            "The teacher clears this with /announce s3.",
        ),
        (viewed(), ""),
        (viewed(["s2", "s3"]), ""),
    ],
)
def test_status_line_describes_a_problem(view, words):
    assert view.problem == words


def test_status_line_warns_when_the_broker_is_on_the_minority_side_of_a_partition():
    view = view_of(assess(msgspec.structs.replace(observed(cut_off=["s1"]), broker="refuses")))
    assert view.problem == "messages that go through the broker may fail"


def test_status_line_names_the_dead_server_during_a_partition(session, chat, control):
    control.telling = FaultsInForce(
        tuple(RoleState(name, "killed" if name == "s3" else "running") for name in VOTERS), ()
    )
    chat.quorum, chat.no_quorum = False, True
    session.refresh()
    assert status_line(session, 60).endswith("no quorum · s1 cut off, s2 cut off, s3 down")


def test_status_line_shows_a_cut_off_server_even_if_no_fault_was_injected(session, chat):
    session.refresh()
    chat.hearing = {"s1": False}
    session.refresh()
    assert "coordinator s3 · 2/3 in contact (s1 cut off) · epoch 4" in status_line(session)
    chat.hearing = {}
    session.refresh()
    notices = [notice.text for notice in session.notices.latest(9)]
    assert notices == ["s1 is cut off: it has no contact with the coordinator.", "s1 is no longer cut off."]


def test_status_of_an_external_server_is_not_shown_as_a_problem():
    assert view_of(ClusterState("external")).problem == ""


def test_losing_and_regaining_contact_with_the_proxy_are_both_reported(session, chat, monkeypatch):
    session.refresh()
    told = chat._told()
    for reaches_proxy in (False, False, True):
        monkeypatch.setattr(chat, "_told", lambda reaches=reaches_proxy: told | {"reaches_proxy": reaches})
        session.refresh()
    cut, healed = session.notices.take_news()
    assert cut.startswith("The proxy is cut off from s1, s2, s3")
    assert healed == "The servers can reach the proxy again."


def test_periodic_health_check_does_not_override_a_manual_check_in_progress(session, chat, monkeypatch):
    def check_cluster(*arguments, is_regular, check_cluster=chat.check_cluster):
        result = check_cluster(*arguments, is_regular=is_regular)
        if is_regular:
            return result
        with ThreadPoolExecutor() as other_thread:
            other_thread.submit(session.refresh).result()
        return msgspec.structs.replace(
            result, observations=msgspec.structs.replace(result.observations, has_proxy=False)
        )

    monkeypatch.setattr(chat, "check_cluster", check_cluster)
    assert session.check_cluster().state.has_proxy is False


def news_after(*changes):
    """Return the notices about a healthy cluster whose state takes each of these changes in turn."""
    views = [view_of(msgspec.structs.replace(viewed().state, **change)) for change in ({}, *changes)]
    notices = Notices()
    for before, now in pairwise(views):
        notices.compare(before, now)
    return [notice.split(":")[0] for notice in notices.take_news()]


def test_servers_reconnecting_to_the_proxy_one_by_one_cause_no_extra_notices():
    both, one = {"cut_from_proxy": ("s1", "s2")}, {"cut_from_proxy": ("s2",)}
    assert news_after(one, {}) == []
    cut, healed = news_after(both, both, one, one, {})
    assert (cut, healed) == (
        "The proxy is cut off from s1, s2, but the coordinator can reach it.",
        "The servers can reach the proxy again.",
    )


def test_proxy_reconnection_is_reported_with_a_voter_down_but_not_if_the_proxy_is_down():
    cut = {"cut_from_proxy": ("s2",)}
    assert news_after(cut, cut, {"has_proxy": False}) == [
        "The proxy is cut off from s2, but the coordinator can reach it."
    ]
    without_s1 = {"voters": {**viewed().state.voters, "s1": Voter("killed")}}
    assert "The servers can reach the proxy again." in news_after(cut, cut, without_s1)


def test_new_coordinator_is_reported_while_the_reference_is_silent():
    silent = {"has_reference": False}
    news = news_after(silent, silent, silent | {"coordinator": "s2", "epoch": 5})
    assert news == ["Problem", "s2 is the coordinator now, in epoch 5.s2."]


def test_servers_command_agrees_with_the_status_line_during_a_partition(session, chat, monkeypatch):
    """The coordinator's own port does not answer the survey, and the server that is cut off claims its former role."""
    chat.hearing = {"s1": False}
    s1, s2, s3 = chat.survey()
    s1 = msgspec.structs.replace(s1, status=s1.status | {"role": "coordinator"})
    monkeypatch.setattr(chat, "survey", lambda: [s1, s2, SurveyedServer("s3", s3.rank, error="No answer.")])
    table = execute(session, "/servers")
    assert table.title == "Servers: 3 of 3 alive (s1 cut off)"
    assert "coordinator s3 · 2/3 in contact (s1 cut off)" in status_line(session)
    roles = [(row["name"], row["state"], row["part"], row["coordinator"]) for row in data_of(table)["rows"]]
    assert sorted(roles) == [
        ("s1", "cut off", "voter", False),
        ("s2", "alive", "voter", False),
        ("s3", "alive", "coordinator", True),
    ]


def test_stale_health_check_result_does_not_replace_a_newer_one(session, chat, monkeypatch):
    old_result, check_cluster = chat.check_cluster(), chat.check_cluster

    def slow_check(*_arguments, **_options):
        monkeypatch.setattr(chat, "check_cluster", check_cluster)
        chat.is_class_closed = True
        session.check_cluster()
        return old_result

    monkeypatch.setattr("time.monotonic", lambda: 7.0)  # a coarse clock
    monkeypatch.setattr(chat, "check_cluster", slow_check)
    session.refresh()
    assert "class closed" in status_line(session)
    assert session.notices.take_news() == []


def test_voter_whose_state_was_unknown_for_a_while_is_reported_when_it_is_back():
    views = [ClusterView(ClusterState("working", "s3", 1, voters={"s1": Voter(state)})) for state in STATES]
    notices = Notices()
    for before, now in pairwise(views):
        notices.compare(before, now)
    assert [notice.split(":")[0] for notice in notices.take_news()] == ["s1 is down", "s1 is back"]


def test_server_killed_by_this_user_is_immediately_shown_as_killed(session, control):
    """The reference would go on listing it for some seconds."""
    session.refresh()
    roles = tuple(RoleState(name, "killed" if name == "s1" else "running") for name in ("broker", *VOTERS))
    control.telling = FaultsInForce(roles, ())
    execute(session, "/kill s1")
    assert "coordinator s3 · 2/3 alive (s1 down) · epoch 4" in status_line(session)
    assert session.notices.take_news() == []
    assert [notice.text for notice in session.notices.latest(9)] == ["s1 was killed: 2 of 3 servers are alive."]


def test_killed_coordinator_is_no_longer_shown_as_coordinator(session, control):
    session.refresh()
    control.telling = FaultsInForce(
        tuple(RoleState(name, "killed" if name == "s3" else "running") for name in VOTERS), ()
    )
    execute(session, "/kill s3")
    assert "no coordinator: the servers are electing one" in status_line(session)
    assert "2/3 alive (s3 down)" in status_line(session)


def test_killed_broker_is_given_as_the_reason_for_missing_answers(session, chat, control):
    session.refresh()
    control.telling = FaultsInForce((RoleState("broker", "killed"),), ())
    chat.alive = ()
    session.refresh()
    assert "To restart it, type /restart broker." in status_line(session)


def test_status_line_shows_problems_of_the_machine(session, control):
    room = DiskRoom(role="cluster", folder="data", free=80 * 1024**2, state="full")
    control.telling = FaultsInForce((), (), (room,))
    session.refresh()
    assert "The disk that holds data is almost full (80 MB free)" in status_line(session)


def test_status_reports_a_stopped_server_by_name_and_updates_the_alive_count(session, chat):
    session.control = None
    session.refresh()
    chat.alive = ("s2", "s3")
    session.refresh()
    assert "2/3 alive" in status_line(session)
    chat.alive = ("s1", "s2", "s3")
    session.refresh()
    assert session.notices.take_news() == [
        "s1 is not responding: 2 of 3 servers are alive.",
        "s1 is back: 3 of 3 servers are alive.",
    ]


def test_new_cluster_at_the_same_address_is_reported_and_its_messages_are_shown(session, chat):
    chat.rooms["geral"] = []
    session.enter("geral", 10)
    for text in ("one", "two"):
        chat.publish("bia", "geral", text)
    session.take_received()
    session.refresh()
    chat.cluster, chat.rooms["geral"] = "two", []
    session.refresh()
    chat.publish("bia", "geral", "three")
    assert [spoken.message for spoken in session.take_received()] == ["three"]
    assert "You are now connected to a different cluster" in session.notices.take_news()[0]


def test_removed_server_is_not_reported_as_running_again(session, monkeypatch, chat):
    session.control = None
    chat.alive = ("s2", "s3")
    session.refresh()
    monkeypatch.setattr(chat, "_told", lambda: {"coordinator": "s3", "epoch": 4, "voters": ["s2", "s3"]})
    session.refresh()
    assert session.notices.take_news() == []


def test_number_of_servers_is_reported_after_a_server_was_added(session, monkeypatch, chat):
    session.refresh()
    chat.alive = ("s1", "s2", "s3", "s4")
    monkeypatch.setattr(chat, "_told", lambda: {"coordinator": "s3", "epoch": 4, "voters": [*VOTERS, "s4"]})
    session.refresh()
    assert session.notices.take_news() == ["4 of 4 servers are alive."]


def test_server_down_notice_counts_only_voters_if_the_cluster_has_a_learner():
    states = [assess(observed(alive)) for alive in (VOTERS, VOTERS[1:])]
    notices = Notices()
    notices.compare(*(view_of(msgspec.structs.replace(state, learners={"s4": "alive"})) for state in states))
    assert notices.take_news() == ["s1 is not responding: 2 of 3 voters are alive."]


def test_problem_and_its_end_are_reported_once(session, chat):
    session.refresh()
    chat.failure = UnreachableError("Nobody answers.")
    session.refresh()
    session.refresh()
    assert status_line(session).endswith("Nobody answers.")
    chat.failure = None
    session.refresh()
    assert session.notices.take_news() == ["Problem: Nobody answers.", "The problem has been resolved."]
    assert session.notices.take_news() == []


def test_end_of_a_problem_is_logged_but_not_shown_if_a_command_caused_the_problem():
    fine, cut = ClusterView(), ClusterView(problem="no coordinator")
    notices = Notices()
    notices.compare(fine, cut, is_reported=True)
    notices.compare(cut, cut)
    notices.compare(cut, fine)
    assert notices.take_news() == []
    assert [notice.text for notice in notices.latest(9)] == [
        "Problem: no coordinator",
        "The problem has been resolved.",
    ]


@pytest.mark.parametrize(
    ("found", "reported"),
    [
        (["split", ""], []),
        (["split", "split", "1 of 3", ""], ["Problem: split", "The problem has been resolved."]),
        (["electing", "split", "electing", "split"], ["Problem: split"]),
        (["split", "split", "1 of 3", "1 of 3"], ["Problem: split", "Problem: 1 of 3"]),
    ],
)
def test_problem_is_reported_only_if_a_second_check_finds_it(found, reported):
    notices = Notices()
    for before, now in pairwise(["", *found]):
        notices.compare(ClusterView(problem=before), ClusterView(problem=now))
    assert notices.take_news() == reported


def test_new_coordinator_is_reported(session, monkeypatch, chat):
    session.refresh()
    monkeypatch.setattr(chat, "_told", lambda: {"coordinator": "s2", "epoch": 5, "voters": VOTERS})
    session.refresh()
    assert session.notices.take_news() == ["s2 is the coordinator now, in epoch 5.s2."]


def test_narrow_status_line_keeps_the_most_important_fields(session, chat):
    session.user, session.open_conversation = "ana", "geral"
    session.refresh()
    session.unread_counts.on_message("lab", 5, counts=True, mention=True)
    line = status_line(session, 60)
    assert line == "geral · coordinator s3 · 3/3 alive · unread: lab 1!"
    assert width(line) <= 60
    session.control, chat.no_quorum, chat.alive = None, True, ("s1",)
    session.refresh()
    assert "no quorum · 1/3 alive" in status_line(session, 60)


def test_status_line_names_three_unread_conversations_and_counts_the_others(session):
    for number in range(5):
        session.unread_counts.on_message(f"c{number}", 1, counts=True, mention=False)
    assert status_line(session).endswith("unread: c0 1, c1 1, c2 1, +2")


def test_status_line_shows_waiting_commands_and_progress(session):
    assert "waiting for the servers (2)" in status_line(session, waiting=2)
    told: list[str] = []
    session.on_progress = told.append
    session.progress = "searching: 500 messages"
    assert told == ["searching: 500 messages"]
    assert "searching" in status_line(session, waiting=2)


def test_server_killed_during_a_problem_is_reported_when_the_problem_ends():
    voters = {"s1": Voter("alive"), "s2": Voter("alive"), "s3": Voter("killed")}
    fine = viewed(epoch=1)
    choosing = view_of(ClusterState("electing", "", 1, voters=voters))
    after = view_of(ClusterState("working", "s2", 2, voters=voters))
    notices = Notices()
    notices.compare(fine, choosing)
    notices.compare(choosing, choosing)
    notices.compare(choosing, after)
    assert notices.take_news()[1:] == [
        "The problem has been resolved.",
        "s2 is the coordinator now, in epoch 2.s2.",
        "s3 was killed: 2 of 3 servers are alive.",
    ]


def test_servers_command_shows_that_the_machine_lost_its_address(session, control):
    lost = AddressChanged(role="cluster", former="10.0.0.5", host="", followed=True)
    control.telling = FaultsInForce((), (), (lost,))
    session.refresh()
    assert "lost its address 10.0.0.5" in " ".join(render(execute(session, "/servers")))
