"""The programs for Windows, built and used on Linux with Wine (scripts/build --windows)."""

import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import archive
import windows
from coreto.net.system_blocks import APP_CONTROL_KEY, FIREWALL_RULES_KEY
from tests.networks.hosts import Hosts, NoNamespacesError
from tests.packaging.exercise_trial import try_exercises
from tests.support.own_network import machine_network
from tests.support.pages import ShownCluster
from tests.support.ports import free_base_port
from tests.support.program import COMMAND, environment
from tests.support.tools import needs
from tests.support.waiting import wait_until

pytestmark = [
    pytest.mark.release("builds the Windows programs under Wine, which takes too long"),
    pytest.mark.timeout(2400),
    needs("wine", "micromamba", "ld"),
]

SECONDS = 120
"""Maximum time of one command; Wine needs seconds for each start."""
CONSOLE = Path(__file__).with_name("windows_console_driver.py")
CTRL_C, WINDOW_CLOSED = 0, 2
"""What Windows reports to the programs in a console."""
REPORT = """
import ctypes, subprocess, sys
event, *command = sys.argv[1:]
program = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
program.stdout.readline()
begin_thread = ctypes.windll.kernel32.CreateRemoteThread
begin_thread.argtypes = [ctypes.c_void_p] * 7
routine = ctypes.cast(ctypes.windll.kernelbase.CtrlRoutine, ctypes.c_void_p)
begin_thread(int(program._handle), None, None, routine, int(event), None, None)
program.communicate()
print("status", program.returncode)
"""
"""Starts a cluster, and reports something to it like Windows does: in a new thread of the program."""


class Person:
    """Somebody with a Windows of their own, on a host of their own or on this one."""

    def __init__(self, folder, name, program, host=()):
        self.home = folder / name / "drive_c" / "users" / name / "AppData" / "Local"
        self._settings = {**environment(), **windows.settings(folder / name), "USER": name, "HOME": str(folder)}
        self._program = [*host, "wine", program]

    def start(self, *arguments, program=None):
        """Start the program with pipes, because Wine gives it no files."""
        command = [*self._program[:-1], program or self._program[-1], *arguments]
        pipe = subprocess.PIPE
        return subprocess.Popen(
            command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, env=self._settings, encoding="utf-8"
        )

    def run(self, *arguments, commands="", program=None):
        """Run the program to its end, and return what it wrote."""
        with self.start(*arguments, program=program) as process:
            written, _ = process.communicate(commands, SECONDS)
        assert process.returncode == 0, written
        return written


@pytest.fixture(scope="module")
@machine_network()
def programs(tmp_path_factory):
    """Both programs for Windows, which their build has tried. WINDOWS_DIST=FOLDER takes those of an earlier build."""
    dist = Path(os.environ.get("WINDOWS_DIST") or tmp_path_factory.mktemp("dist"))
    if not any(dist.iterdir()):
        command = [Path(__file__).parents[2] / "scripts" / "build", "--windows", "--into", dist]
        built = subprocess.run(command, env=environment(), capture_output=True, check=False)
        assert built.returncode == 0, (built.stdout + built.stderr).decode(errors="replace")  # partly in a code page
    home = tmp_path_factory.mktemp("programs")
    (zipped,), (single,) = dist.glob("*-windows-*.zip"), dist.glob("*.exe")
    archive.unpack(zipped, home)
    return {"folder": home / "coreto" / "coreto.exe", "file": Path(shutil.copy(single, home))}


@pytest.fixture(scope="module")
def program(programs):
    return programs["folder"]


@pytest.fixture
def hosts():
    """Three machines."""
    try:
        with Hosts(3) as made:
            yield made
    except NoNamespacesError as error:
        pytest.skip(f"this kernel makes no network namespaces for us: {error}")


def read_ready(process):
    """Return the addresses of a cluster that has started."""
    line = next(line for line in process.stdout if line.startswith("{"))
    return json.loads(line)


def test_windows_build_grades_and_debugs_exercise_submissions(program, tmp_path, monkeypatch):
    student = Person(tmp_path, "Zoë", program)
    student.run("--version")  # Wine prepares the user's folder

    def run(*arguments, commands=""):
        with student.start(*arguments) as process:
            return process.communicate(commands, SECONDS)[0]

    monkeypatch.chdir(tmp_path)
    try_exercises(run, tmp_path)


@pytest.fixture(scope="module")
def ana(tmp_path_factory):
    """Somebody whose own program is a Python for Windows."""
    return Person(tmp_path_factory.mktemp("ana"), "ana", windows.python_of())


@pytest.mark.parametrize("kind", ["folder", "file"])
@pytest.mark.parametrize("start", ["double-click", "shell"])
def test_only_a_double_click_waits_for_a_key_after_an_error(programs, ana, kind, start):
    written = ana.run(CONSOLE, start, programs[kind], "up", "--servers", "99", "--lang", "en")
    assert "status 2" in written
    assert ("Press any key" in written) == (start == "double-click")


@pytest.mark.parametrize("kind", ["folder", "file"])
@pytest.mark.parametrize("start", ["double-click", "shell"])
def test_only_a_double_click_opens_the_browser(programs, ana, kind, start):
    up = ("up", "--ephemeral", "--plain", "--user", "ana", "--lang", "en", "--base-port", str(free_base_port()))
    written = ana.run(CONSOLE, start, programs[kind], *up)
    assert "status 0" in written
    assert ("the browser was opened" in written) == (start == "double-click")


def test_renamed_program_restarts_a_server_and_quits(programs, ana, tmp_path):
    copy = Path(shutil.copy(programs["file"], tmp_path))
    up = ("up", "--ephemeral", "--plain", "--lang", "en", "--base-port", str(free_base_port()))
    with ana.start(*up, program=copy) as process:
        assert any("http://" in line for line in process.stdout)
        ana.run("-c", "import os, sys; os.rename(*sys.argv[1:])", copy, tmp_path / "renamed.exe")
        written, _ = process.communicate("/kill s3\n/restart s3\n/quit\n", SECONDS)
    assert "running again" in written


def test_doctor_reads_a_block_rule_and_smart_app_control_from_the_registry(program, tmp_path):
    person = Person(tmp_path, "ana", program)
    path = "z:" + str(program).replace("/", "\\")
    rule = f"v2.10|Action=Block|Active=TRUE|Dir=In|Protocol=6|Profile=Public|App={path}|Name=coreto|"
    person.run("add", f"HKLM\\{FIREWALL_RULES_KEY}", "/v", "query", "/d", rule, "/f", program="reg")
    state = ("/v", "VerifiedAndReputablePolicyState", "/t", "REG_DWORD", "/d", "1", "/f")
    person.run("add", f"HKLM\\{APP_CONTROL_KEY}", *state, program="reg")
    written = person.run("doctor", "--json", "--lang", "en", "--base-port", str(free_base_port()))
    assert "delete rule name=all" in written
    assert "Smart App Control is on" in written


def test_second_machine_joins_and_two_users_chat(program, hosts, tmp_path):
    teacher = Person(tmp_path, "João da Silva", program, hosts.command("h1"))
    student = Person(tmp_path, "Zoë", program, hosts.command("h2"))
    cluster = teacher.start("up", "--no-repl", "--ready-json", "--listen", hosts.address("h1"))
    read_ready(cluster)
    assert (teacher.home / "coreto" / "servers" / "s1").is_dir()
    code = (teacher.home / "coreto" / "cluster.key").read_text().strip()

    there = ("--host", hosts.address("h1"))
    joined = student.start("server", *there, "--join", code, "--name", "lab-02")
    members = [*hosts.command("h1"), *COMMAND, "members", "--json", *there]
    wait_until(
        lambda: b"lab-02" in subprocess.run(members, capture_output=True, check=False).stdout, "the server", SECONDS
    )
    student.run("chat", *there, commands="/login zoë\n/join geral\nolá, João 👋\n")
    assert "olá, João 👋" in teacher.run("chat", *there, commands="/login joão\n/join geral\n/history\n")
    for process in (joined, cluster):
        process.kill()
        process.communicate()


def test_windows_cluster_can_add_machines_and_then_replace_its_first_machine(program, hosts, tmp_path):
    first, second, third = (Person(tmp_path, name, program, hosts.command(name)) for name in hosts.names)
    with contextlib.ExitStack() as stack:

        def start(person, sign, *arguments):
            process = stack.enter_context(person.start(*arguments, "--lang", "en"))
            stack.callback(process.kill)
            written = ""
            while sign not in written:
                line = process.stdout.readline()
                assert line, written
                written += line

        start(first, "{", "up", "--servers", "1", "--no-repl", "--ready-json")
        invitation = re.search(r"(?s)--host (\S+).*?\b([a-z2-7]{32})\b", first.run("exec", "invite server"))
        joining = ["--host", invitation[1], "--join", invitation[2]]
        for name, person in {"lab-02": second, "lab-03": third}.items():
            start(person, "is a learner", "server", *joining, "--name", name)
            first.run("promote", name)
        join_code, teacher_code = re.findall(r"\b[a-z2-7]{32}\b", first.run("exec", "invite teacher"))
        codes = ["--join", join_code, "--teacher", teacher_code]
        third.run("chat", "--host", hosts.address("h1"), commands="/login ana\n/join geral\nantes da queda\n")

        hosts.unplug("h1")
        third.run("chat", "--host", hosts.address("h3"), commands="/login ana\n")
        start(second, "{", "up", "--take-over", hosts.address("h3"), *codes, "--no-repl", "--ready-json")
        second.run("exec", "class slow 0")  # only the teacher may
        history = third.run("chat", "--host", hosts.address("h2"), commands="/login bia\n/history geral\n")
        assert history.count("antes da queda") == 1


def test_cluster_opens_while_a_chat_is_connected(program, hosts, tmp_path):
    teacher, student = (Person(tmp_path, name, program, hosts.command(name)) for name in hosts.names[:2])
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(teacher.start("up", "--no-repl", "--ready-json"))
        stack.callback(cluster.kill)
        read_ready(cluster)
        chat = stack.enter_context(teacher.start("chat", "--plain", "--lang", "en", "--user", "ana"))
        stack.callback(chat.kill)
        print("/join geral\nantes do convite", file=chat.stdin, flush=True)
        assert any("Published" in line for line in chat.stdout)

        assert f"coreto chat --host {hosts.address('h1')}" in teacher.run("exec", "invite terminal")
        chat.communicate("depois do convite\n", SECONDS)
        history = student.run("chat", "--host", hosts.address("h1"), commands="/login bia\n/history geral\n")
        assert (history.count("antes do convite"), history.count("depois do convite")) == (1, 1)


@pytest.mark.parametrize(("event", "kind"), [(CTRL_C, "--processes"), (WINDOW_CLOSED, "--no-page")])
def test_cluster_stops_normally_after_ctrl_c_or_a_closed_window(program, tmp_path, event, kind):
    person = Person(tmp_path, "ana", program)
    up = ("up", "--no-repl", "--ready-json", kind, "--base-port", str(free_base_port()))
    written = person.run("-c", REPORT, str(event), program, *up, program=windows.python_of())
    assert "status 0" in written
    assert sorted(entry.name for entry in (person.home / "coreto").iterdir()) == ["lock", "reference", "servers"]


def test_web_interface_restarts_after_its_process_is_killed(program, tmp_path):
    person = Person(tmp_path, "ana", program)
    cluster = person.start("up", "--plain", "--ephemeral", "--lang", "en", "--base-port", str(free_base_port()))
    address = next(found[0] for line in cluster.stdout if (found := re.search(r"http://\S+", line)))
    page = ShownCluster(address, "", tmp_path, cluster.pid)
    try:
        assert "done" in page.run("/login ana")
        os.kill(_page_process(program), signal.SIGKILL)
        wait_until(lambda: _answers(page), "the page is back", SECONDS)
    finally:
        cluster.communicate("/quit\n", SECONDS)
    assert cluster.returncode == 0


def _page_process(program):
    """Return the id of the process that serves the web interface of this program."""
    for command in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):  # it has ended
            words = command.read_bytes()
            if b"--steered" in words and program.parent.parent.name.encode() in words:
                return int(command.parent.name)
    raise AssertionError("no process serves the page")


def _answers(page):
    try:
        return "rows" in page.run("/users")
    except OSError, http.client.HTTPException:
        return False


def test_other_users_cannot_read_a_key_saved_in_an_existing_folder(program, tmp_path):
    folder = tmp_path / "shared"
    folder.mkdir(mode=0o777)
    Person(tmp_path, "ana", program).run("key", "--data", folder)
    assert not (folder / "cluster.key").stat().st_mode & 0o007
