"""What is asked of the cluster by commands that break it."""

from contextlib import suppress

import pytest

from coreto.commands.errors import ChatError, UsageError
from coreto.commands.interpreter.completion import suggest
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession, Mode
from coreto.faults.active import FaultsInForce, RoleState
from coreto.faults.links import Drop, Duplicate, Heal, Inject, Partition, Reorder
from coreto.faults.roles import Drift, FillDisk, Kill, Pause, Restart, Resume, Skew, SlowDisk
from coreto.launcher.admin.requests import ShowPage
from coreto.output.json_data import data_of
from coreto.output.render import render
from coreto.output.results import Done, Rows


@pytest.mark.parametrize(
    ("line", "request_"),
    [
        ("/kill s3", Kill("s3")),
        ("/kill s3 --at mid-batch", Kill("s3", "mid-batch")),
        ("/kill s3 --at=before-persist", Kill("s3", "before-persist")),
        ("/restart s3", Restart("s3")),
        ("/restart s3 --blank-disk", Restart("s3", blank_disk=True)),
        ("/pause broker", Pause("broker")),
        ("/resume broker", Resume("broker")),
        ("/heal", Heal()),
        ("/skew s1 -4s", Skew("s1", -4.0)),
        ("/drift s1 -300ppm", Drift("s1", -300.0)),
        ("/slow-disk s1 50ms", SlowDisk("s1", 0.05)),
        ("/slow-disk s1 0", SlowDisk("s1", 0.0)),
        ("/fill-disk s1", FillDisk("s1")),
    ],
)
def test_each_fault_command_sends_the_right_request(session, control, line, request_):
    result = execute(session, line)
    assert isinstance(result, Done)
    assert control.asked == [request_]


@pytest.mark.parametrize(
    ("cure", "is_ended"), [("/restart s1", True), ("/restart s1 --blank-disk", True), ("/restart s1 --blnk", False)]
)
def test_pending_pause_is_reported_as_cancelled_only_if_a_later_command_resumed_the_server(
    session, control, monkeypatch, cure, is_ended
):
    def ask(request):
        if isinstance(request, Pause):  # the cure is typed while the pause waits for its confirmation
            with suppress(UsageError):
                execute(session, cure)
        return {}

    monkeypatch.setattr(control, "ask", ask)
    answer = "A later command ended the pause on s1." if is_ended else Pause("s1").reply()
    assert execute(session, "/pause s1") == Done(answer)


def test_fault_between_roles_is_requested_and_active_faults_are_shown(session, control):
    control.telling = FaultsInForce((), (Partition("s1", "s2"),))
    result = execute(session, "/partition s1 -> s2")
    assert control.asked == [Inject((Partition("s1", "s2"),))]
    assert isinstance(result, Rows)
    assert data_of(result)["rows"] == [{"where": "s1 → s2", "what": "no messages get through"}]


def test_network_faults_between_two_roles_can_be_ended(session, control):
    assert isinstance(execute(session, "/heal s1 s2"), Rows)
    assert control.asked == [Heal((("s1", "s2"), ("s2", "s1")))]
    with pytest.raises(UsageError, match="Give two names"):
        execute(session, "/heal s1")


def test_help_for_heal_names_only_the_arguments_that_it_takes(session):
    shown = "\n".join(render(execute(session, "/help heal"), 0))
    assert "/heal [A B]" in shown
    assert "KIND" not in shown


@pytest.mark.parametrize("fault", [Drop, Duplicate, Reorder])
def test_fault_can_affect_a_percentage_of_one_kind_of_message(session, control, fault):
    execute(session, f"/{fault.code()} s1 -> s2 30% --kind append")
    (asked,) = control.asked
    assert asked.faults == (fault("s1", "s2", share=0.3, kind="append"),)


def test_faults_command_reports_that_no_fault_is_active(session):
    assert data_of(execute(session, "/faults")) == {"title": "No faults are active.", "rows": []}


@pytest.mark.parametrize(
    "line",
    [
        "/kill",
        "/kill s1 now",
        "/kill s1 --at noon",
        "/restart s1 --blank",
        "/partition s1",
        "/delay s1 s2",
        "/drop s1 s2 300%",
        "/skew s1 soon",
        "/drift s1 fast",
        "/slow-disk s1 -1s",
        "/heal s1",
    ],
)
def test_wrong_arguments_are_explained_and_no_request_is_sent(session, control, line):
    with pytest.raises(UsageError):
        execute(session, line)
    assert control.asked == []


def test_prompt_without_a_control_file_cannot_inject_faults(chat):
    with pytest.raises(ChatError, match="coreto exec"):
        execute(ChatSession(chat), "/kill s1")


@pytest.mark.parametrize(
    ("typed", "found"),
    [
        ("/kill s", ["s1", "s2", "s3"]),
        ("/pause b", ["broker"]),
        ("/partition s1 | s", ["s1", "s2", "s3"]),
        ("/partition s1 | s2,s3,b", ["broker"]),
        ("/delay s1 s2", ["s2"]),
        ("/kill s1 ", ["--at"]),
    ],
)
def test_completion_offers_role_names(session, typed, found):
    assert [suggestion.insert for suggestion in suggest(typed, session.known_names)] == found


def test_role_names_are_requested_from_the_cluster(chat, control):
    control.telling = FaultsInForce((RoleState("lonely"),), ())
    session = ChatSession(chat)
    session.attach(control)
    assert session.known_names.roles == ("lonely",)


def test_page_command_requests_the_url_of_the_web_interface(session, control):
    execute(session, "/page")
    assert control.asked == [ShowPage()]


@pytest.mark.parametrize(("answer", "requests"), [("yes", [Restart("s1", blank_disk=True)]), ("no", [])])
def test_blanking_a_disk_that_the_majority_needs_asks_for_confirmation(session, control, answer, requests):
    session.mode = Mode.LINE_MODE
    session.chat.alive = ["s1", "s3"]
    assert "may have the only copy" in execute(session, "/restart s1 --blank-disk").text
    assert control.asked == []
    execute(session, answer)
    assert control.asked == requests


@pytest.mark.parametrize(("mode", "alive"), [(Mode.LINE_MODE, ["s1", "s2", "s3"]), (Mode.SCRIPT, ["s1"])])
def test_wiping_a_disk_needs_no_confirmation_in_a_script_or_if_a_majority_remains(session, control, mode, alive):
    session.mode = mode
    session.chat.alive = alive
    execute(session, "/restart s1 --blank-disk")
    assert control.asked == [Restart("s1", blank_disk=True)]
