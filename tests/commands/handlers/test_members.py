"""The commands about who votes and who learns, and what other commands show of that."""

import re
from pathlib import Path

import msgspec
import pytest

from coreto.client.cluster_state import SurveyedServer
from coreto.client.errors import ClientError, RefusedError
from coreto.client.membership import Members
from coreto.client.reference_list import ListedServer
from coreto.commands.cluster.health import check_health, health_of
from coreto.commands.cluster.state import ClusterView, view_of
from coreto.commands.cluster.tables import member_rows, removal_result, risk_of, server_rows, status_facts
from coreto.commands.errors import ChatError
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import Mode
from coreto.core.health.assess import assess
from coreto.core.health.observations import Processes
from coreto.core.health.state import ClusterState
from coreto.faults.active import FaultsInForce, RoleState
from coreto.journal.events import AddressChanged, DiskRoom
from coreto.launcher.admin.control_client import ControlClient
from coreto.output.json_data import data_of
from coreto.texts import activate
from tests.support.observations import observed, viewed


def report(name, role, **status):
    return SurveyedServer(name, int(name[1:]), {"role": role, "last": 9, "epoch": 4, "commit": 9, **status}, 0.0, 1.0)


def test_members_are_listed_as_voters_or_learners(session):
    rows = data_of(execute(session, "/members"))["rows"]
    assert [(row["name"], row["part"]) for row in rows] == [
        ("s1", "voter"),
        ("s2", "voter"),
        ("s3", "coordinator"),
        ("s4", "learner"),
    ]
    assert "cannot reach the reference" in rows[3]["error"]


def test_members_command_includes_learners_that_the_coordinator_no_longer_lists(session):
    session.watcher.view = ClusterView(ClusterState(learners={"s4": "alive", "s5": "killed"}))
    assert data_of(execute(session, "/members"))["title"].endswith("voters 3, learners 2")


def test_external_servers_are_marked_in_the_list(session):
    told = Members("c", "s1", ("s1",), (), (ListedServer("node", 7, "tcp://127.0.0.1:5700", coordinator=False),))
    parts = {row["name"]: row["part"] for row in member_rows(told)}
    assert parts == {"s1": "coordinator", "node": "foreign"}


@pytest.mark.parametrize(
    ("line", "words"),
    [("/promote s4", "Voters: s1, s2, s3, s4."), ("/remove s2", "Voters: s1, s3.")],
)
def test_membership_change_shows_the_new_voters(session, line, words):
    assert words in data_of(execute(session, line))["done"]


def members(**hosts):
    """Return members whose voters run at these addresses."""
    listed = tuple(ListedServer(name, 1, f"tcp://{host}:5601", coordinator=False) for name, host in hosts.items())
    return Members("c", "s1", tuple(hosts)[:-1], tuple(hosts)[-1:], listed)


@pytest.mark.parametrize(
    ("hosts", "risk"),
    [
        ({"s1": "lab-01", "s2": "lab-01", "s4": "lab-01"}, ""),
        ({"s1": "lab-01", "s2": "lab-02"}, "lab-01 (s1); lab-02 (s2)"),
        ({"s1": "lab-01", "s2": "lab-02", "s3": "lab-03"}, "and no more than 1 of the others are off at once."),
        ({"s1": "lab-01", "s2": "lab-02", "a": "bag", "b": "bag", "c": "bag"}, "off or disconnected: bag (a, b, c)."),
        (
            {"s1": "lab-01", "s2": "lab-02", "s3": "lab-03", "s4": "lab-04", "s5": "lab-05"},
            "and no more than 2 of the others are off at once.",
        ),
    ],
)
def test_promotion_warning_assesses_fault_tolerance_by_machine_not_by_server(hosts, risk):
    sentence = risk_of(tuple(hosts), members(**hosts))
    assert risk in sentence if risk else not sentence


@pytest.mark.parametrize(("host", "has_risk"), [("127.0.0.1", False), ("lab-01", True)])
def test_stopped_voter_is_not_counted_as_remote_on_a_loopback_cluster(host, has_risk):
    assert bool(risk_of(("s1", "s2", "s3", "s4"), members(s2=host, s3=host, s4=host))) == has_risk


def test_removing_a_voter_lists_the_machines_that_are_now_required_for_a_quorum():
    assert "lab-01 (s1); lab-02 (s2)" in removal_result("s4", members(s1="lab-01", s2="lab-02", s4="lab-04")).text
    assert removal_result("s3", members(s1="lab-01", s2="lab-01", s3="lab-03")).text.endswith("Voters: s1, s2.")


def test_promoting_an_existing_voter_needs_no_confirmation(session, chat, monkeypatch):
    monkeypatch.setattr(chat, "members", lambda: members(s1="lab-01", s2="lab-02", s4="lab-04"))
    session.mode = Mode.PAGE
    execute(session, "/promote s1")
    assert not session.question


def test_promotion_of_a_server_on_another_machine_requires_confirmation(session, chat, monkeypatch):
    monkeypatch.setattr(chat, "members", lambda: members(s1="lab-01", s4="lab-04"))
    session.mode = Mode.PAGE
    assert "Type yes" in data_of(execute(session, "/promote s4"))["done"]
    assert "s4 is a voter now" in data_of(execute(session, "yes"))["done"]
    execute(session, "/promote s4")
    execute(session, "/members")
    assert not session.question, "another command is no answer"
    (notice,) = session.notices.take_news()
    assert notice.startswith('/promote "s4" was not run')
    execute(session, "/promote s4")
    assert "s4 is a voter now" in data_of(execute(session, "/promote s4 now"))["done"]
    assert not session.notices.take_news()


def test_voter_restarted_with_a_different_data_folder_is_listed_once_as_a_learner():
    listed = (ListedServer("s2", 2, "tcp://127.0.0.1:5602", coordinator=False),)
    (row,) = member_rows(Members("c", "", ("s2",), ("s2",), listed))
    assert row["part"] == "learner"
    assert "data folder" in row["error"]


def test_status_explains_an_outage_in_which_all_servers_lost_their_data():
    names = ["s1", "s2", "s3"]
    view = viewed(has_coordinator=False, lost_disks=names, last=0, no_quorum=True)
    assert "s1, s2, s3 came back without their data" in view.problem


@pytest.mark.parametrize("has_lost_majority", [True, False])
def test_lost_data_message_uses_the_singular_for_one_server(has_lost_majority):
    told = {"voters": ["s1", "s2"], "lost_disks": ["s1"], "last": 0, "has_lost_majority": has_lost_majority}
    view = viewed(["s1", "s2"], **told)
    assert "s1 came back without its data" in view.problem


def test_status_and_servers_commands_show_an_unreachable_voter_as_not_responding(session, chat):
    session.control, chat.alive = None, ("s1", "s3")
    assert check_health(session).problems == ("s2: not responding",)
    states = {row["name"]: row["state"] for row in data_of(execute(session, "/servers"))["rows"]}
    assert states["s2"] == "not answering"


@pytest.mark.parametrize(("stopped", "may_work"), [((), True), (("s2",), False)])
def test_status_says_an_unreachable_majority_may_still_be_working_unless_it_was_killed(stopped, may_work):
    seen = observed(["s1"], no_quorum=True)
    state = assess(seen, Processes(seen.began_at + 1, dict.fromkeys(stopped, "killed")))
    health = health_of(view_of(state))
    assert health.problems[0].startswith("no quorum: 1 of 3")
    assert ("s2, s3 may still be storing" in health.problems[-1]) == may_work
    assert any("may still be storing" in problem for problem in health.problems) == may_work
    assert ("the others may still be storing" in health.verdict) == may_work  # the table names them


def test_status_uses_the_singular_for_a_single_voter():
    state = assess(observed(["s2"], voters=["s1"], coordinator=""))
    activate("pt")
    health = health_of(view_of(state))
    assert "O único votante não responde. Se a falha for só de rede, os outros servidores podem" in health.verdict
    assert "s1 pode estar" in health.problems[-1]


@pytest.mark.parametrize("path", ["refuses", "unconfirmed"])
def test_status_warns_when_the_coordinator_is_not_responding_to_the_broker(path):
    state = assess(msgspec.structs.replace(observed(), broker=path))
    assert health_of(view_of(state)).problems == (
        "the coordinator s3 is not responding to the broker: messages sent through the broker may fail",
    )


def test_status_runs_a_new_check_even_if_the_prompt_checks_regularly(session, chat, monkeypatch):
    session.mode = Mode.LINE_MODE
    session.refresh()
    monkeypatch.setattr(chat, "_told", lambda: {"coordinator": "s2", "epoch": 5})
    roles = {row["name"]: row["part"] for row in data_of(execute(session, "/status"))["rows"]}
    assert roles == {"s1": "voter", "s2": "coordinator", "s3": "voter"}


def test_why_down_command_reports_a_partitioned_server_as_running_but_cut_off(session, chat):
    chat.hearing = {"s1": False}
    assert execute(session, "/why down s1").title.startswith("s1 is running, but is cut off.")


def test_why_down_command_shows_local_disk_and_address_events_only_for_local_roles(session, control):
    control.telling = FaultsInForce((RoleState("s1"), RoleState("s2")), (), local_names=("s1",))
    control.happened = [
        DiskRoom(role="cluster", folder="data", free=0, state="full", time=1.0),
        AddressChanged(role="cluster", former="10.0.0.5", host="10.0.0.9", time=2.0),
    ]
    row_counts = {name: len(execute(session, f"/why down {name}").rows) for name in ("s1", "s2", "s3")}
    assert row_counts == {"s1": 2, "s2": 0, "s3": 0}
    with pytest.raises(ChatError, match="There is no s9"):
        execute(session, "/why down s9")


def test_why_down_does_not_report_a_silent_broker_as_running(session, chat, monkeypatch):
    result = chat.check_cluster()
    silent = msgspec.structs.replace(result, observations=msgspec.structs.replace(result.observations, broker="silent"))
    monkeypatch.setattr(chat, "check_cluster", lambda *_arguments, **_options: silent)
    assert execute(session, "/why down broker").title.startswith("broker is not responding.")


def test_outage_message_mentions_retrying_only_if_the_prompt_polls_the_cluster(session, chat):
    chat.alive = ()
    assert session.check_cluster().problem == "No server is responding."
    session.refresh()
    assert "This prompt will keep trying" in session.check_cluster().problem


def test_status_reports_that_the_broker_is_up_but_no_server_responds_to_it(session, chat):
    chat.failure = RefusedError("The servers have no coordinator, and nothing was stored.", "no_coordinator")
    assert check_health(session).problems == ("The broker is responding, but no server is responding to it.",)


@pytest.mark.parametrize(
    ("no_quorum", "answer"),
    [(True, "The servers have no coordinator at the moment.$"), (False, "No coordinator was confirmed by a majority")],
)
def test_election_command_ignores_a_coordinator_claimed_by_a_lone_server(session, chat, no_quorum, answer):
    chat.alive, chat.no_quorum = ("s1",), no_quorum
    assert re.match(answer, execute(session, "/election").text)


@pytest.mark.parametrize("before", [{"alive": ("s1",)}, {"quorum": False}], ids=["unconfirmed", "electing"])
def test_kill_coordinator_command_waits_until_a_coordinator_is_confirmed(session, chat, monkeypatch, before):
    healthy = {name: getattr(chat, name) for name in before}
    vars(chat).update(before)
    monkeypatch.setattr("coreto.net.cancellation.sleep", lambda _seconds: vars(chat).update(healthy))
    assert execute(session, "/kill coordinator").text.startswith("s3 was killed")


@pytest.mark.parametrize(
    ("no_quorum", "answer"), [(True, "have no coordinator"), (False, "No coordinator was confirmed by a majority")]
)
def test_kill_coordinator_command_fails_if_no_coordinator_is_confirmed(session, chat, monkeypatch, no_quorum, answer):
    chat.alive, chat.no_quorum = ("s1",), no_quorum
    monkeypatch.setattr("coreto.commands.cluster.coordinator_name.WAIT_SECONDS", 0.0)
    with pytest.raises(ChatError, match=answer):
        execute(session, "/kill coordinator")


def test_error_suggests_the_resume_command_if_all_servers_are_paused(session, chat, control, monkeypatch):
    chat.alive = ()
    control.telling = FaultsInForce(tuple(RoleState(name, "paused") for name in ("s1", "s2", "s3")), ())
    monkeypatch.setattr(control, "info", lambda: {"servers": [{"name": name} for name in ("s1", "s2", "s3")]})
    chat.failure = RefusedError("No coordinator.", "no_coordinator")
    for line in ("/status", "/users"):
        with pytest.raises(ClientError, match="type /resume s1,s2,s3"):
            execute(session, line)


def test_status_says_that_a_wiped_voter_usually_recovers_by_itself(session, chat, monkeypatch):
    monkeypatch.setattr(chat, "_told", lambda: {"learners": ["s1"]})
    (problem,) = check_health(session).problems
    assert problem.endswith("resolves itself within seconds; if not, type /promote s1")


def test_voter_whose_machine_is_down_is_not_reported_as_unknown(session, chat, control, monkeypatch):
    chat.alive = ("s1", "s3")
    control.telling = FaultsInForce((RoleState("s1"), RoleState("s3")), ())
    advice = "s2 is a voter, but is not responding. If it has exited, run `coreto server --host 192.168.0.10 --name s2`"
    assert execute(session, "/why down s2").title.startswith(advice)
    client = ControlClient(Path())
    reply = {"error": "role_unknown", "fields": {"name": "s2", "names": "s1, s3"}}
    monkeypatch.setattr(client, "_exchange", lambda *_arguments: reply)
    monkeypatch.setattr(control, "ask", client.ask)
    for line in ("/restart s2", "/kill s2", "/partition s1 | s2"):
        with pytest.raises(RefusedError, match=advice):
            execute(session, line)


def test_status_explains_how_to_clear_a_false_coordinator_announcement():
    view = view_of(assess(observed(announced="s1", conflict="yes")), FaultsInForce((RoleState("s3"),), ()))
    assert view.problem.endswith("To clear this, type /announce s3.")


def test_error_for_a_refused_promotion_names_the_server(session, chat):
    session.open_conversation = "geral"
    chat.failure = RefusedError("?", "bad_request", "learner_unknown")
    with pytest.raises(RefusedError, match="'s4'"):
        execute(session, "/promote s4")


@pytest.mark.parametrize(
    "reports",
    [
        [report("s1", "coordinator", voters=["s1"], learners=["s4"]), report("s4", "x", voters=["s1"], learners=[])],
        [report("s1", "follower", voters=["s1"], learners=[]), report("s4", "learner", voters=["s1"], learners=[])],
    ],
    ids=["the coordinator says so", "it says so itself"],
)
@pytest.mark.parametrize("order", [1, -1])
def test_top_command_shows_a_learner_regardless_of_the_order_of_reports(session, reports, order):
    parts = {row["name"]: row["part"] for row in server_rows([], reports[::order])}
    assert parts["s4"] == "learner"


@pytest.mark.parametrize(("role", "shown"), [("coordinator", True), ("follower", False), ("learner", False)])
def test_only_the_status_of_the_coordinator_shows_learners(session, role, shown):
    keys = [fact.key for fact in status_facts({"role": role, "voters": ["s1"], "learners": []})]
    assert ("learners" in keys) == shown


def test_status_of_a_server_omits_the_settings_of_the_classroom():
    assert status_facts({"role": "voter", "moderation": {"closed": True}, "copies": []})[1:] == ()


@pytest.mark.parametrize("learners", [[], ["s4"]])
def test_number_of_servers_does_not_depend_on_which_server_answers(learners):
    view = viewed(["s1", "s3", "s4"], learners=learners)
    assert (view.alive, view.total) == (2, 3)
    assert view.servers == ("s1", "s2", "s3", "s4")


def test_server_with_two_voting_replicas_is_counted_once():
    view = viewed(voters=["s1", "s2", "s3", "s1"])
    assert (view.alive, view.total) == (3, 3)
