"""The commands about who votes and who learns, and what other commands show of that."""

import pytest

from coreto.client.cluster_state import ClusterStatus, SurveyedServer
from coreto.client.errors import RefusedError
from coreto.client.membership import Members
from coreto.client.reference_list import ListedServer
from coreto.output.json_data import data_of
from coreto.prompt.cluster.state import view_of
from coreto.prompt.cluster.tables import member_rows, removal_result, risk_of, server_rows, status_facts
from coreto.prompt.interpreter.execute import execute


def report(name, role, **status):
    return SurveyedServer(
        name, int(name[1:]), {"role": role, "last": 9, "epoch": 4, "commit": 9, **status}, 0.0, 0.001, 1.0
    )


def test_members_are_listed_as_voters_or_learners(session):
    rows = data_of(execute(session, "/members"))["rows"]
    assert [(row["name"], row["part"]) for row in rows] == [
        ("s1", "voter"),
        ("s2", "voter"),
        ("s3", "coordinator"),
        ("s4", "learner"),
    ]
    assert "cannot reach the reference" in rows[3]["error"]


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
        ({"s1": "lab-01", "s2": "lab-02", "s3": "lab-03"}, "may be off at the same time: 1."),
        ({"s1": "lab-01", "s2": "lab-02", "a": "bag", "b": "bag", "c": "bag"}, "off or disconnected: bag (a, b, c)."),
        (
            {"s1": "lab-01", "s2": "lab-02", "s3": "lab-03", "s4": "lab-04", "s5": "lab-05"},
            "may be off at the same time: 2.",
        ),
    ],
)
def test_warning_about_a_promotion_counts_machines_and_not_servers(hosts, risk):
    sentence = risk_of(tuple(hosts), members(**hosts))
    assert risk in sentence if risk else not sentence


def test_message_about_a_removal_names_the_machines_now_needed_for_writing():
    assert "lab-01 (s1); lab-02 (s2)" in removal_result("s4", members(s1="lab-01", s2="lab-02", s4="lab-04")).text
    assert removal_result("s3", members(s1="lab-01", s2="lab-01", s3="lab-03")).text.endswith("Voters: s1, s2.")


def test_promotion_of_a_server_on_another_machine_requires_confirmation(session, chat, monkeypatch):
    monkeypatch.setattr(chat, "members", lambda: members(s1="lab-01", s4="lab-04"))
    session.interactive = True
    assert "Type yes" in data_of(execute(session, "/promote s4"))["done"]
    assert "s4 is a voter now" in data_of(execute(session, "yes"))["done"]
    execute(session, "/promote s4")
    execute(session, "/members")
    assert not session.pending_command, "another command is no answer"
    (notice,) = session.notices.take_news()
    assert notice.startswith("/promote was not carried out")
    execute(session, "/promote s4")
    assert "s4 is a voter now" in data_of(execute(session, "/promote s4 now"))["done"]
    assert not session.notices.take_news()


def test_voter_that_came_back_with_another_folder_is_listed_once():
    listed = (ListedServer("s2", 2, "tcp://127.0.0.1:5602", coordinator=False),)
    (row,) = member_rows(Members("c", "", ("s2",), ("s2",), listed))
    assert row["part"] == "learner"
    assert "data folder" in row["error"]


def test_servers_that_are_all_blank_are_named_as_the_cause():
    names = ["s1", "s2", "s3"]
    status = {"voters": names, "lost_disks": names, "last": 0, "quorum": False, "no_quorum": True}
    view = view_of(ClusterStatus(status, [{"name": name} for name in names], None))
    assert "s1, s2, s3 came back without their data" in view.problem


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
    servers = [{"name": name} for name in ("s1", "s2", "s4")]
    view = view_of(ClusterStatus({"voters": ["s1", "s2", "s3"], "learners": learners}, servers, None))
    assert (view.alive, view.total) == (2, 3)
    assert view.servers == ("s1", "s2", "s3", "s4")


def test_server_with_two_voting_replicas_is_counted_once():
    servers = [{"name": name} for name in ("s1", "s2", "s3")]
    view = view_of(ClusterStatus({"voters": ["s1", "s2", "s3", "s1"]}, servers, None))
    assert (view.alive, view.total) == (3, 3)
