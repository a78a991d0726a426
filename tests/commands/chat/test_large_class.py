"""On a real server with a large class, the prompt's lists are complete, or say that they are not."""

from contextlib import closing

import pytest

from coreto import LocalCluster
from coreto.client.chat import NetworkChat
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession
from coreto.output.json_data import data_of
from coreto.output.results import for_person
from coreto.prompt.status_line import status_line

pytestmark = pytest.mark.processes
STUDENTS = [f"aluno{number:02}" for number in range(60)]


@pytest.fixture(scope="module")
def cluster():
    """The teacher has an unread message from each student, and 101 in the channel that was joined first."""
    with LocalCluster(1) as cluster, cluster.client() as client:
        client.login("prof")
        client.create_channel("sala")
        client.mark_place("prof", "sala", joined=True)
        for student in STUDENTS:
            client.login(student)
            client.mark_place("prof", f"@{student}", joined=True)
            client.message(student, "prof", "oi")
        for number in range(101):
            client.publish(STUDENTS[0], "sala", str(number))
        yield cluster


@pytest.fixture
def script(cluster):
    with closing(NetworkChat(broker=cluster.broker, proxy=cluster.proxy, reference=cluster.reference)) as chat:
        yield ChatSession(chat)


@pytest.mark.parametrize("is_person", [False, True], ids=["script", "person"])
def test_unread_command_lists_every_conversation_and_marks_capped_counts(script, is_person):
    script.opens_conversations, script.start_channel = is_person, "geral"
    execute(script, "/login prof")
    unread = execute(script, "/unread")
    assert {place: count for place, count, _ in unread.rows} == {"sala": 100} | {f"@{name}": 1 for name in STUDENTS}
    assert data_of(unread)["facts"] == {"lower_bounds": ["sala"]}
    assert ("sala", "100+", "0+") in for_person(unread).rows
    assert for_person(execute(script, "/channels")).rows[-1][-1] == "100+"
    assert status_line(script).endswith("+157+")


def test_who_command_includes_users_who_logged_in_later(script, cluster):
    assert execute(script, "/who").title.endswith(": 0+")
    script.opens_conversations, script.start_channel = True, "geral"
    execute(script, "/login ana")
    cluster.execute("login late")
    who = execute(script, "/who")
    assert {user for user, _age in who.rows} >= {*STUDENTS, "late"}
    assert who.title.endswith(f": {len(who.rows)}")


def test_read_command_in_a_script_marks_messages_as_read_on_the_server(script, cluster):
    cluster.execute("login bia")
    cluster.execute("message bia oi", user="caio")
    execute(script, "/login bia")
    assert execute(script, "/read").text == "Messages marked as read: 1."
    assert cluster.execute("unread", user="bia")["rows"] == []


def test_history_title_says_when_only_the_latest_messages_are_shown(script):
    history = execute(script, "/history sala")
    assert history.title.startswith("The latest 100 messages in sala.")
    assert [row.message for row in history.messages] == [str(number) for number in range(1, 101)]
