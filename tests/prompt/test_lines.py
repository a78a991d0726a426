"""Line mode, as scripts and pipes use it."""

import io
import json
import queue
import subprocess
import sys
import threading
import time
from contextlib import closing
from types import SimpleNamespace

import pytest

from coreto.client.errors import ProtocolError, RefusedError, TimedOutError, UnreachableError
from coreto.commands.chat.saved_users import FileMemory
from coreto.commands.interpreter.execute import execute
from coreto.faults.links import Heal
from coreto.output.control_characters import write_lines
from coreto.prompt.line_mode import LINE_CHARACTERS_MAX, LineMode
from coreto.prompt.run import run_prompt
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

ACCEPTANCE = "/login ana\n/channel geral\n/join geral\n/publish geral oi\n/history geral\n/servers\n/election\n"


@pytest.fixture
def run(chat):
    """Runs a script and returns its exit status, output and errors."""

    def run(script, user=None, welcome=(), *, as_data=False):
        stdout, stderr = io.StringIO(), io.StringIO()
        status = run_prompt(
            chat,
            stdin=io.StringIO(script),
            stdout=stdout,
            stderr=stderr,
            user=user,
            welcome=list(welcome),
            if_empty="Nothing",
            history_file=None,
            no_color=False,
            as_data=as_data,
        )
        return status, stdout.getvalue(), stderr.getvalue()

    return run


def test_text_that_was_not_sent_is_shown_again_with_the_reason(run, chat):
    chat.failure = UnreachableError("Nobody answers.")
    assert run("/help kill\noi\n")[2] == "Not sent: oi\nYou are not logged in: type /login and your name first.\n"


def test_same_chat_script_can_be_run_twice(run, chat):
    chat.rooms.clear()
    for times in (1, 2):
        status, output, errors = run(ACCEPTANCE)
        assert (status, errors) == (0, "")
        assert output.count("geral <ana> oi") == 2 * times - 1  # on joining, then in the history
        assert "The coordinator is s3." in output
    assert chat.closed


def test_line_past_the_limit_ends_the_input_after_the_earlier_commands(run):
    status, output, errors = run(f"/users\n{'x' * (LINE_CHARACTERS_MAX + 1)}\n/election\n")
    assert (status, "bia" in output, "coordinator" in output) == (1, True, False)
    assert errors.startswith(f"A line has more than {LINE_CHARACTERS_MAX} characters")


def test_failed_line_does_not_stop_the_next_ones(run):
    status, output, errors = run("/publish geral oi\n/users\n")
    assert status == 1
    assert "/login" in errors
    assert "bia" in output


@pytest.mark.parametrize(
    ("error", "status"), [(RefusedError, 1), (UnreachableError, 4), (TimedOutError, 5), (ProtocolError, 6)]
)
def test_exit_status_is_that_of_the_first_failure(run, chat, error, status):
    chat.failure = error("It did not work.")
    assert run("/users\n/nothing\n") == (
        status,
        "",
        "It did not work.\nThere is no command /nothing: type /help for the list, "
        "or begin with // to send a message that starts with a slash.\n",
    )


def test_an_unknown_command_is_a_usage_error(run):
    status, _output, errors = run("/joim geral\n")
    assert status == 2
    assert "/join" in errors


def test_piped_line_of_c_is_sent_but_comments_are_not(run, chat):
    script = "#!/bin/coreto\n#setup\n/login ana\n/join geral\n# note\n#/leave\n##\n#=== a\n#include <stdio.h>\n#geral\n"
    assert run(script)[0] == 0
    assert [message.message for message in chat.rooms["geral"]] == ["#include <stdio.h>", "#geral"]


def test_comments_blank_lines_and_lines_after_quit_are_skipped(run):
    assert run("# a comment\n\n   \n  # another\n/quit\n/nothing\n") == (0, "", "")


def test_received_messages_are_shown_after_each_command_and_at_the_end(run, chat, message):
    chat.topics.add("geral")
    chat.before_history = lambda: chat.deliver(message("geral", "bia", "oi", 1))
    status, output, _errors = run("/join geral\n/election\n")
    assert status == 0
    assert output.index("geral <bia> oi") < output.index("The coordinator")


def test_user_given_by_a_flag_is_logged_in_first(run, chat):
    assert run("/publish geral oi\n", user="ana maria")[0] == 0
    assert chat.people == ["bia", "ana maria"]


def test_welcome_is_written_to_standard_error(run):
    assert run("/election", welcome=["Hello"]) == (0, "The coordinator is s3.\n", "Hello\n")


def test_empty_input_prints_an_explanation(run):
    assert run("", welcome=["Hello"]) == (0, "", "Hello\nNothing\n")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_piped_commands_in_a_windows_encoding_can_be_read(chat, encoding):
    raw = io.BufferedReader(io.BytesIO("# começo\r\n/login josé\r\n".encode(encoding)))
    stdout = io.StringIO()
    status = run_prompt(
        chat,
        stdin=io.TextIOWrapper(raw, "utf-8"),
        stdout=stdout,
        stderr=io.StringIO(),
        user=None,
        welcome=[],
        if_empty="Nothing",
        history_file=None,
        no_color=False,
    )
    assert (status, stdout.getvalue()) == (0, "You are logged in as josé.\n")


def test_script_takes_precedence_over_the_standard_input(chat):
    stdout = io.StringIO()
    status = run_prompt(
        chat,
        stdin=io.StringIO("/nothing"),
        stdout=stdout,
        stderr=io.StringIO(),
        user=None,
        script=io.StringIO("/election"),
        welcome=[],
        if_empty="Nothing",
        history_file=None,
        no_color=False,
    )
    assert status == 0
    assert stdout.getvalue() == "The coordinator is s3.\n"


def test_invalid_input_bytes_and_unencodable_output_do_not_crash_the_prompt(chat):
    source = io.TextIOWrapper(io.BytesIO(b"/login \xff\n/login jos\xc3\xa9\n"), "utf-8")
    stdout, stderr = (io.TextIOWrapper(io.BytesIO(), "ascii") for _ in range(2))
    status = run_prompt(
        chat,
        stdin=source,
        stdout=stdout,
        stderr=stderr,
        user=None,
        welcome=["olá"],
        if_empty="Nothing",
        history_file=None,
        no_color=False,
    )
    assert status == 1
    assert stdout.buffer.getvalue() == b"You are logged in as jos\\xe9.\n"
    assert b"invisible" in stderr.buffer.getvalue()


def test_line_mode_does_not_import_prompt_toolkit():
    code = "import coreto.commands, sys; sys.exit('prompt_toolkit' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


def test_every_line_of_output_is_json_if_the_json_flag_is_set(run, chat, message):
    chat.topics.add("geral")
    chat.before_history = lambda: chat.deliver(message("geral", "bia", "oi \u202e", 1))
    status, output, errors = run("/join geral\n/users\noi\n/joim\n/quit\n", user="ana", as_data=True)
    lines = [json.loads(line) for line in output.splitlines()]
    assert (status, errors) == (2, "")
    assert "\u202e" not in output
    assert [set(line) for line in lines] == [
        {"done"},
        {"done"},
        {"message"},
        {"title", "rows"},
        {"done", "message"},
        {"error", "status"},
        {"leave"},
    ]
    assert lines[2]["message"]["user"] == "bia"
    assert lines[3]["rows"] == [{"user": "bia"}, {"user": "ana"}]


def test_characters_missing_from_the_output_encoding_are_replaced():
    stream = io.TextIOWrapper(io.BytesIO(), "cp1252")
    write_lines(stream, ["✓ a → b · c … │ ─ 日"])
    assert stream.buffer.getvalue() == "+ a -> b - c ... | - \\u65e5\n".encode("cp1252")


class Terminal(io.StringIO):
    """A stream that obeys control characters."""

    def isatty(self):
        return True


def test_control_characters_are_replaced_on_a_terminal_but_not_in_a_file():
    line = "\x1b]52;c;eA==\x07 \x9b2J"
    terminal, file = Terminal(), io.StringIO()
    write_lines(terminal, [line], before="\x1b[31m", after="\x1b[0m")
    write_lines(file, [line])
    assert terminal.getvalue() == "\x1b[31m␛]52;c;eA==␇ \\x9b2J\x1b[0m\n"
    assert file.getvalue() == f"{line}\n"


class Typed(io.StringIO):
    """A terminal where a person has not typed yet."""

    def __init__(self):
        super().__init__()
        self.lines: queue.Queue[str] = queue.Queue()

    def isatty(self):
        return True

    def readline(self, _limit=-1):
        return self.lines.get()


class Shown(io.StringIO):
    """A terminal to write to."""

    def isatty(self):
        return True


@pytest.mark.parametrize("resumes_user", [True, False], ids=["up", "chat"])
def test_only_coreto_up_logs_a_returning_user_in_without_typing(chat, tmp_path, resumes_user):
    shown = []
    for typed in (["ana\n", "/quit\n"], ["/quit\n"]):
        keys, stdout, stderr = Typed(), Shown(), Shown()
        for line in typed:
            keys.lines.put(line)
        with closing(FileMemory(tmp_path)) as memory:
            run_prompt(
                chat,
                stdin=keys,
                stdout=stdout,
                stderr=stderr,
                user=None,
                memory=memory,
                resumes_user=resumes_user,
                welcome=[],
                if_empty="",
                history_file=None,
                no_color=False,
                is_plain=True,
            )
        shown.append((stdout.getvalue(), stderr.getvalue()))
        chat.publish("bia", "geral", "oi, ana")
    assert shown[0][0].endswith("You are in geral, where nobody has written yet.\n")
    assert shown[0][1] == "Your name?\n"
    greeting = "Welcome back, ana. While you were away: geral 1 (mentions: 1). You are in geral."
    assert shown[1][0].startswith(greeting) == resumes_user
    assert shown[1][1] == ("" if resumes_user else "Your name?\n")


@pytest.mark.parametrize("is_person", [True, False])
def test_heal_command_is_executed_while_a_message_is_stuck(chat, control, monkeypatch, is_person):
    monkeypatch.setattr("coreto.prompt.line_mode.SCRIPT_WAITING_SECONDS", 0.1)
    gate = chat.gate
    # Time passes only during the partition, or a slow login would count as stuck too.
    clock = SimpleNamespace(monotonic=lambda: 0.0 if gate.is_set() else time.monotonic())
    monkeypatch.setattr("coreto.commands.interpreter.execution_lanes.time", clock)
    monkeypatch.setattr(control, "ask", lambda fault: gate.set() if isinstance(fault, Heal) else gate.clear())
    chat.protect("ana")  # so the prompt does not ask
    lines = ["/partition s1 | s2 | s3\n", "oi\n", "tchau\n", "/heal\n", "/quit\n"]
    keys, stdout, stderr = Typed(), Shown() if is_person else io.StringIO(), io.StringIO()
    for line in lines:
        keys.lines.put(line)
    status = run_prompt(
        chat,
        stdin=keys if is_person else io.StringIO("".join(lines)),
        stdout=stdout,
        stderr=stderr,
        user="ana",
        channel="geral",
        welcome=[],
        if_empty="",
        history_file=None,
        no_color=False,
        is_plain=True,
        control=control,
    )
    shown = stdout.getvalue()
    assert (status, stderr.getvalue()) == (0, "")
    assert (
        shown.index("All programs can reach each other again")
        < shown.index("as message 1")
        < shown.index("as message 2")
    )


def refuse(*_):
    """The error of Windows for a terminal that is not its own console."""
    raise RuntimeError("no console")


@pytest.mark.parametrize("wanted", ["flag", "TERM", "no console"])
def test_plain_terminal_shows_messages_and_problems_without_any_input(chat, message, monkeypatch, wanted):
    monkeypatch.setattr("coreto.prompt.line_mode.LIVE_SECONDS", 0.01)
    monkeypatch.setattr("coreto.prompt.line_mode.REFRESH_SECONDS", 0.01)
    if wanted == "TERM":
        monkeypatch.setenv("TERM", "dumb")
    if wanted == "no console":
        monkeypatch.setattr("prompt_toolkit.input.create_input", lambda *_: None)
        monkeypatch.setattr("prompt_toolkit.output.create_output", refuse)
    keys, stdout, stderr = Typed(), Shown(), Shown()
    options = {
        "user": "ana",
        "welcome": [],
        "if_empty": "",
        "history_file": None,
        "no_color": False,
        "is_plain": wanted == "flag",
    }
    person = threading.Thread(
        target=run_prompt, args=(chat,), kwargs={"stdin": keys, "stdout": stdout, "stderr": stderr, **options}
    )
    person.start()
    keys.lines.put("/join geral\n")
    wait_until(lambda: "You are in geral" in stdout.getvalue(), "the channel is entered")
    chat.deliver(message("geral", "bia", "oi", 1))
    wait_until(lambda: "geral <bia> oi\n" in stdout.getvalue(), "a message is shown")
    chat.no_quorum, chat.alive = True, ("s1",)
    wait_until(lambda: "Problem: no quorum: 1 of 3" in stderr.getvalue(), "trouble is told")
    keys.lines.put("/quit\n")
    person.join(10)
    assert not person.is_alive()
    assert "\x1b" not in stdout.getvalue() + stderr.getvalue()


@pytest.mark.parametrize("encoding", ["ascii", "latin-1"])
def test_json_in_an_output_that_is_not_utf_8_stays_valid(encoding):
    data = {"message": "relógio ✓ 🙂"}
    stream = io.TextIOWrapper(io.BytesIO(), encoding)
    write_lines(stream, [json.dumps(data, ensure_ascii=False)])
    assert json.loads(stream.buffer.getvalue()) == data


def test_script_is_warned_when_a_command_skips_a_stuck_message(chat, session, monkeypatch):
    monkeypatch.setattr("coreto.prompt.line_mode.SCRIPT_WAITING_SECONDS", 0.01)
    for line in ("/login ana", "/join geral"):
        execute(session, line)
    stderr = io.StringIO()

    def script():
        chat.gate.clear()
        yield from ("oi\n", "/show\n")
        chat.gate.set()

    lines = script()
    source = SimpleNamespace(readline=lambda _limit: next(lines, ""))
    assert LineMode(session, io.StringIO(), stderr).run(source) == 0
    assert stderr.getvalue() == "An earlier line is not confirmed yet. The next command won't wait for it.\n"
