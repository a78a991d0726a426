"""The chat needs no more of a beginner's server than the assignment asks for."""

import contextlib
import re
import shlex
import subprocess
import sys

import pytest

from coreto.launcher.config.addresses import BASE_PORT, FOREIGN_BACKEND
from tests.projects.check.students import require_enclosure
from tests.support.advice import advised
from tests.support.first_server import BROKER, CHAT, CODE, SERVER
from tests.support.program import END_SECONDS, environment

pytestmark = pytest.mark.namespaces  # the server uses the default ports


def words_of(command):
    program, *words = shlex.split(command)
    words = [sys.executable if word == "python" else word for word in words]
    return [sys.executable, *(["-m", "coreto"] if program == "coreto" else ["-u"]), *words]


def options_in(folder):
    variables = {**environment(), "HOME": str(folder), "CORETO_LANG": "en"}
    return {"cwd": folder, "env": variables, "text": True, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}


def run(command, folder, typed=""):
    return subprocess.run(words_of(command), input=typed, timeout=2 * END_SECONDS, check=False, **options_in(folder))


@contextlib.contextmanager
def running_server(folder, code):
    (folder / "server.py").write_text(code, "utf-8")
    with contextlib.ExitStack() as exits:
        for command in (BROKER, SERVER):
            process = exits.enter_context(subprocess.Popen(words_of(command), **options_in(folder)))
            exits.callback(process.kill)
            if command == BROKER:
                assert any("listening" in line for line in process.stdout)
        yield process


def test_chat_creates_channels_with_only_the_assignments_services(tmp_path):
    assert str(BASE_PORT + FOREIGN_BACKEND) in CODE
    with running_server(tmp_path, CODE) as server:
        chat = run(CHAT, tmp_path, "/join sala\n/channel aula\n/join @ana\n/channels\n")
        server.kill()
        services = {line.split()[0] for line in server.stdout}
    assert chat.returncode == 0, chat.stdout
    assert "You are in sala, a new channel." in chat.stdout
    assert '"sala", "aula"' in (tmp_path / "chat.json").read_text("utf-8")
    assert services == {"login", "users", "channel", "channels"}


def test_up_names_the_command_whose_chat_reaches_the_students_server(tmp_path):
    started = run("coreto up --foreign-servers --ephemeral --no-page", tmp_path)
    *_chat, broker = advised(started.stdout, "To chat with your own server")
    assert ["coreto", *broker] == BROKER.split()  # the test above chats through it


def test_chat_enters_a_new_channel_that_the_next_server_does_not_list_yet(tmp_path):
    lagging = CODE.replace("{service: stored[service]}", "{service: []}")
    assert lagging != CODE
    with running_server(tmp_path, lagging):
        chat = run(CHAT, tmp_path, "/join sala\n")
    assert "You are in sala, a new channel." in chat.stdout


def test_silence_of_a_json_server_names_the_flag(tmp_path):
    with running_server(tmp_path, CODE.replace("except Exception", "except KeyError")):
        chat = run("coreto chat --user ana", tmp_path, "/users\n")
    assert "--encoding json" in chat.stdout


def test_check_without_a_part_blames_the_later_part_and_names_the_flag(tmp_path):
    require_enclosure()
    (tmp_path / "server.py").write_text(CODE, "utf-8")
    check = run("coreto check server --patience 0.2 -- python server.py", tmp_path)
    assert re.findall(r"(?m)^✗ .* part (\d)", check.stdout) == ["2", "4"]
    assert "add --part 1." in check.stdout
