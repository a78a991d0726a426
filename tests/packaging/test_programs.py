"""The programs that scripts/build made of this checkout."""

import contextlib
import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from functools import cache
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest

import clean_root
from coreto.exercises.student_code.imports import STANDARD_MODULES
from coreto.launcher.program.unpacked import PREFIX
from coreto.simulator.puzzles.reading import puzzles
from coreto.web.server.bundle import bundle
from tests.packaging.conftest import ROOT, build_sources
from tests.packaging.exercise_trial import EVERY_EXPORT, try_exercises
from tests.packaging.manual_trial import check_manual
from tests.support.cluster import LOGGED
from tests.support.own_network import machine_network
from tests.support.ports import free_base_port
from tests.support.program import environment
from tests.support.puzzles import make_moves, open_puzzle
from tests.support.tabs import tab
from tests.support.variants import marked
from tests.support.waiting import wait_until

pytestmark = [
    pytest.mark.processes,
    pytest.mark.timeout(1200),
    pytest.mark.skipif(sys.platform != "linux", reason="looks at processes the Linux way"),
]

KINDS = ("folder", "file")
SECONDS = 60
FURTHER_STOP = pytest.mark.nightly("CI stops the one file with SIGTERM")
FURTHER_KILL = pytest.mark.nightly("CI kills the boot process of the one file")
every_kind = pytest.mark.parametrize("kind", KINDS)
one_file_in_ci = pytest.mark.parametrize(
    "kind", marked(KINDS, pytest.mark.nightly("the folder has the same inside as the one file"), only=["folder"])
)
FROM_WHEEL = pytest.mark.nightly("the same with the installed wheel, from which the programs are built")
one_file_in_ci_and_wheel = pytest.mark.parametrize(
    "kind", [*one_file_in_ci.args[1], pytest.param("wheel", marks=FROM_WHEEL)]
)


@pytest.fixture(scope="module")
def command_of(request):
    """Returns how a kind of program is started. Only that kind is built."""

    def command_of(kind):
        if kind in KINDS:
            return [request.getfixturevalue("programs")[kind]]
        installed = request.getfixturevalue("installed")
        return {"wheel": [installed / "coreto"], "module": [installed / "python", "-m", "coreto"]}[kind]

    return command_of


def settings_in(folder):
    """Return an environment that keeps temporary files and data in this folder."""
    (folder / "temporary").mkdir()
    places = {"TMPDIR": str(folder / "temporary"), "XDG_DATA_HOME": str(folder)}
    return {**environment(), **places, "CORETO_BASE_PORT": str(free_base_port())}


@pytest.fixture
def settings(tmp_path):
    return settings_in(tmp_path)


def unpacked(settings):
    """Return the folders into which the one-file program has unpacked itself."""
    return list(Path(settings["TMPDIR"]).glob(f"{PREFIX}*"))


def call(program, settings, *arguments, commands=""):
    """Run a program to its end."""
    return subprocess.run(
        [program, *arguments],
        input=commands,
        capture_output=True,
        text=True,
        env=settings,
        timeout=SECONDS,
        check=False,
    )


def test_file_names_contain_the_version_and_the_system_and_a_checksum(dist):
    results = sorted(path for path in dist.iterdir() if path.suffix != ".sha256")
    assert len(results) == 2
    for path in results:
        digest = hashlib.sha256(path.read_bytes()).hexdigest()
        assert re.fullmatch(rf"coreto-\d+\.\d+\.\d+-linux-\w+-{digest[:8]}(\.zip)?", path.name)
        assert path.with_name(f"{path.name}.sha256").read_text() == f"{digest}  {path.name}\n"


@pytest.mark.usefixtures("dist")
def test_installing_writes_nothing_into_the_build_folder(sources_before_build):
    """By default, setuptools would work there."""
    assert build_sources() == sources_before_build


def test_package_contains_licences_and_launchers(programs):
    folder = programs["folder"].parent
    licences = (folder / "LICENCES.txt").read_text("utf-8")
    parts = ("coreto", "pyzmq", "msgpack", "msgspec", "prompt_toolkit", "platformdirs", "pyinstaller", "Python")
    for part in parts:
        assert re.search(rf"^{part}\b", licences, re.MULTILINE), part
    assert os.access(folder / "coreto.sh", os.X_OK)
    assert os.access(folder / "Coreto.desktop", os.X_OK)
    assert (folder / "_internal" / "LICENCES.txt").exists(), "the one file has the same inside"


@every_kind
@pytest.mark.release("first installs a whole Debian")
def test_program_runs_in_a_debian_without_python(programs, kind):
    with machine_network():
        clean_root.prove(programs[kind], ROOT / ".cache/clean-root")  # raises an error if its self-test fails


@one_file_in_ci_and_wheel
def test_packaged_program_contains_the_guide(command_of, settings, kind, tmp_path):
    (program,) = command_of(kind)
    finished = call(program, settings, "guide", "first-chat", "--lang", "en")
    assert finished.stdout.startswith("First chat and"), finished.stderr
    finished = call(program, settings, "guide", "--save", tmp_path / "course")
    assert (tmp_path / "course/protocol/starters/client.py").exists(), finished.stderr


@one_file_in_ci
def test_packaged_program_runs_an_exercise_with_the_debugger_and_the_listed_modules(
    programs, settings, kind, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    assert call(programs[kind], settings, "learn", "lamport").returncode == 0
    starter = Path("lamport.py").read_text("utf-8")
    imports = "".join(f"import {module}\n" for module in STANDARD_MODULES) + EVERY_EXPORT
    Path("lamport.py").write_text(
        imports + starter.replace("self.clock += 1", "breakpoint(); self.clock += 1"), "utf-8"
    )
    flags = ["--seeds", "0", "--page", "failure.html", "--lang", "en"]
    finished = call(programs[kind], settings, "simulate", "lamport.py", *flags, commands="p 6 * 7\nlist\nc\n")
    assert finished.returncode == 1, finished.stderr
    assert "(Pdb) 42" in finished.stdout
    assert "def on_request(self, request):" in finished.stdout
    assert "it arrived before it was sent" in Path("failure.html").read_text("utf-8")


@pytest.mark.nightly(
    "a dozen starts of the one file, and the real limits of time and memory, which it has no option to lower"
)
def test_packaged_program_grades_a_zip_of_exercise_submissions(programs, settings, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    try_exercises(lambda *words, **typed: call(programs["file"], settings, *words, **typed).stdout, tmp_path)


@pytest.mark.parametrize("kind", [*KINDS, *(pytest.param(kind, marks=FROM_WHEEL) for kind in ("wheel", "module"))])
def test_packaged_program_executes_commands_without_a_terminal(command_of, settings, kind, tmp_path):
    commands = "/login ana\n/channel geral\n/publish geral oi\n/history geral\n"
    program, *arguments = command_of(kind)
    finished = call(program, settings, *arguments, commands=commands)
    assert finished.returncode == 0, finished.stderr
    assert "<ana> oi" in finished.stdout
    assert (tmp_path / "coreto").is_dir(), "the data is in the user's folder"


@one_file_in_ci
def test_packaged_program_contains_both_languages(programs, settings, kind):
    for language, words in (("pt", "não é um número"), ("en", "is not a number")):
        finished = call(programs[kind], settings, "up", "--servers", "99", "--lang", language)
        assert finished.returncode == 2
        assert words in finished.stderr
        assert finished.stderr.count("\n") == 1


@pytest.mark.nightly("only two whole seeds start several processes, and a packaged program cannot shorten them")
@one_file_in_ci
def test_packaged_simulator_uses_several_processes(programs, settings, kind):
    finished = call(programs[kind], settings, "simulate", "--seeds", "0-1", "--servers", "3", "--jobs", "2")
    assert finished.returncode == 0, finished.stdout + finished.stderr
    assert unpacked(settings) == []


@pytest.mark.nightly("a stage with a browser would build the programs a second time")
def test_packaged_program_shows_the_source_code_of_a_solved_puzzle(family, browser):
    with tab(browser, family("file").ready["page"]) as page:
        open_puzzle(page, "pizza-twice")
        make_moves(page, puzzles()["pizza-twice"].solution)
        page.keyboard.press("n")
        assert "if earlier is not None" in page.inner_text(".puzzle-code mark")


@one_file_in_ci
def test_browser_does_not_inherit_the_packaged_libraries(programs, settings, tmp_path, kind):
    browser, noted = tmp_path / "browser", tmp_path / "noted"
    browser.write_text(f'#!/bin/sh\necho "$LD_LIBRARY_PATH $1" >{noted}\n')
    browser.chmod(0o755)
    settings |= {"BROWSER": str(browser), "DISPLAY": ":77", "LD_LIBRARY_PATH": "/opt/own"}
    journal = programs["folder"].parent / "docs/pictures/kill-3.jsonl"
    with subprocess.Popen([programs[kind], "open", journal], env=settings, stdin=subprocess.PIPE) as program:
        try:
            wait_until(lambda: noted.exists() and noted.read_text(), "the browser", SECONDS)
        finally:
            program.terminate()
    assert noted.read_text().startswith("/opt/own http://")


@pytest.mark.nightly("installs a desktop before it can take a single picture")
def test_screenshot_script_captures_a_successful_and_a_failed_start(tree, dist, tmp_path):
    checkout = tmp_path / "checkout"
    shutil.copytree(tree / "scripts", checkout / "scripts")
    shutil.copytree(dist, checkout / "dist")
    with machine_network():
        subprocess.run([checkout / "scripts/screenshot", tmp_path], env=environment(), check=True, timeout=900)
    started, error = ((tmp_path / name).read_bytes() for name in ("started.png", "error.png"))
    assert started.startswith(b"\x89PNG")
    assert error.startswith(b"\x89PNG")
    assert started != error


# A program that is moved while it runs.


def move_away(program):
    moved = program.parent if program.name == "coreto" else program
    moved.rename(moved.with_name("elsewhere"))


def replace_by_another(program):
    """As a newer download does, which has its modules at other places."""
    content = program.read_bytes()
    program.unlink()
    program.write_bytes(content[: len(content) // 2])
    program.chmod(0o755)


@pytest.fixture
def prompt(programs, settings, tmp_path):
    """Starts the prompt of a copy of the program. Returns the copy, its process, and a function that types a line and
    returns the first line of the answer that matches a pattern."""
    with contextlib.ExitStack() as stack:

        def start(kind, *flags):
            if kind == "folder":
                program = shutil.copytree(programs[kind].parent, tmp_path / "Downloads", symlinks=True) / "coreto"
            else:
                program = Path(shutil.copy(programs[kind], tmp_path))
            command = [program, "up", "--plain", "--user", "ana", "--lang", "en", *flags]
            streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            process = stack.enter_context(subprocess.Popen(command, env=settings, encoding="utf-8", **streams))
            stack.callback(process.terminate)

            def ask(line, pattern):
                print(line, file=process.stdin, flush=True)
                return next(answer for answer in process.stdout if re.search(f"{pattern}|has a bug|was moved", answer))

            ask("/join geral\nantes", "Published")
            return program, process, ask

        yield start


@pytest.mark.parametrize(
    ("kind", "mishap"),
    [
        ("folder", move_away),
        ("file", move_away),
        pytest.param(
            "file", replace_by_another, marks=pytest.mark.nightly("a further mishap; CI moves both programs away")
        ),
    ],
)
def test_moved_executable_can_restart_a_server_chat_and_quit(prompt, kind, mishap):
    program, process, ask = prompt(kind)
    mishap(program)
    assert "killed" in ask("/kill s3", "killed")
    assert "running again" in ask("/restart s3", "running again")
    assert "depois" in ask("depois\n/history", "<ana> depois")
    needs_files = kind == "folder"
    assert ("moved or replaced" in ask("/learn", "coordinator-killed")) == needs_files
    process.communicate("/quit\n", SECONDS)
    assert process.returncode == needs_files, "a script fails if one of its commands did"


@pytest.mark.parametrize(
    ("kind", "mishap"),
    [("folder", move_away), pytest.param("file", replace_by_another, marks=pytest.mark.nightly("a further mishap"))],
)
def test_moved_executable_explains_a_failed_process_start_and_keeps_chatting(prompt, kind, mishap):
    program, process, ask = prompt(kind, "--processes")
    children = Path("/proc").glob("[0-9]*/cmdline")
    s1 = next(int(file.parent.name) for file in children if is_process_of("s1", program, file))
    mishap(program)
    os.kill(s1, signal.SIGKILL)
    assert "moved or replaced" in ask("/users", "stays down")
    assert "moved or replaced" in ask("/restart s1", "running again")
    assert "depois" in ask("depois\n/history", "<ana> depois")
    process.communicate("/quit\n", SECONDS)


def is_process_of(name, program, command_line_file):
    with contextlib.suppress(OSError):  # it has ended
        return {os.fsencode(program), name.encode()} <= set(command_line_file.read_bytes().split(b"\0"))
    return False


# Abnormal ends.


class Family:
    """A cluster of processes: the boot program, the launcher and the roles."""

    def __init__(self, program, settings, errors):
        self.settings = settings
        self._errors = errors
        command = [program, "up", "--processes", "--no-repl", "--ready-json", "--ephemeral"]
        with errors.open("wb") as file:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=file, env=settings)
        assert self.process.stdout is not None
        self.ready = json.loads(self.process.stdout.readline())
        self.roles = self.ready["processes"]
        self.launcher = parent_of(self.roles["s1"])
        self.boot = self.process.pid

    def everyone(self):
        """The numbers of all processes."""
        return {self.boot, self.launcher, *self.roles.values()}

    def wait_gone(self):
        """Wait until all processes have ended."""
        self.process.wait(SECONDS)
        wait_until(lambda: not any(map(is_running, self.everyone())), "the end of every process", 20.0)

    def errors(self):
        """Return its output on standard error."""
        return self._errors.read_text("utf-8")

    def warnings(self):
        """Return the same without the log of events."""
        return [line for line in self.errors().splitlines() if not LOGGED.match(line)]

    def close(self):
        """End all processes."""
        for number in filter(is_running, self.everyone()):
            os.kill(number, signal.SIGKILL)
        self.process.wait()
        assert self.process.stdout is not None
        self.process.stdout.close()


def stat_of(number):
    """Return the fields of /proc/PID/stat after the program's name: state, parent, …; None if it has ended."""
    try:
        return Path(f"/proc/{number}/stat").read_text("utf-8").rpartition(")")[2].split()
    except FileNotFoundError, ProcessLookupError:
        return None


def parent_of(number):
    """Return the process id of the parent."""
    return int(stat_of(number)[1])


def is_running(number):
    """Whether the process has not ended."""
    found = stat_of(number)
    return found is not None and found[0] != "Z"


@pytest.fixture
def family(programs, settings, tmp_path):
    """Starts a cluster of processes, and ends it after the test."""
    made = []

    def start(kind):
        made.append(Family(programs[kind], settings, tmp_path / "errors"))
        return made[-1]

    yield start
    for one in made:
        one.close()


@pytest.mark.parametrize(
    ("kind", "number"),
    # The boot process of the one-file program must pass each signal on.
    [
        ("file", signal.SIGTERM),
        pytest.param("file", signal.SIGINT, marks=FURTHER_STOP),
        pytest.param("file", signal.SIGHUP, marks=FURTHER_STOP),
        pytest.param("folder", signal.SIGTERM, marks=FURTHER_STOP),
    ],
)
def test_packaged_program_stops_normally_and_leaves_no_files(family, tmp_path, kind, number):
    cluster = family(kind)
    cluster.process.send_signal(number)
    assert cluster.process.wait(SECONDS) == 0
    cluster.wait_gone()
    assert list((tmp_path / "temporary").iterdir()) == []
    assert cluster.warnings() == []


@pytest.mark.parametrize(
    ("kind", "whom"),
    # Only the one-file program has a boot process of its own.
    [
        pytest.param("folder", "launcher", marks=FURTHER_KILL),
        ("file", "boot"),
        pytest.param("file", "launcher", marks=FURTHER_KILL),
        pytest.param("file", "boot launcher", marks=FURTHER_KILL),
    ],
)
def test_child_processes_exit_if_the_program_is_killed(family, programs, settings, kind, whom):
    cluster = family(kind)
    for number in {getattr(cluster, who) for who in whom.split()}:
        os.kill(number, signal.SIGKILL)
    cluster.wait_gone()
    assert call(programs[kind], settings, "up", "--ephemeral", commands="/login ana\n").returncode == 0
    assert unpacked(settings) == []


def test_folder_of_a_program_that_was_killed_while_unpacking_is_deleted_later(programs, settings):
    command = [programs["file"], "up", "--no-repl"]
    with subprocess.Popen(command, env=settings, start_new_session=True) as boot:
        while not any(any(folder.iterdir()) for folder in unpacked(settings)):
            assert boot.poll() is None
        os.killpg(boot.pid, signal.SIGKILL)
    (folder,) = unpacked(settings)
    os.utime(folder, (0, 0))
    assert call(programs["file"], settings, "--version").returncode == 0
    assert unpacked(settings) == []


# A running cluster. These tests come last, because their cluster runs until the end of the file.


@pytest.fixture(scope="module")
def shared_family(command_of, tmp_path_factory):
    """Returns the cluster of processes of a kind of program."""
    with contextlib.ExitStack() as stack:

        @cache
        def start(kind):
            (program,) = command_of(kind)
            folder = tmp_path_factory.mktemp(kind)
            return stack.enter_context(contextlib.closing(Family(program, settings_in(folder), folder / "errors")))

        yield start


@one_file_in_ci_and_wheel
def test_packaged_program_serves_the_web_interface(shared_family, kind):
    address = shared_family(kind).ready["page"].partition("#")[0]
    with build_opener(ProxyHandler({})).open(f"{address}files/main.js", timeout=SECONDS) as answer:
        assert answer.read().decode() == bundle("main.js")
    check_manual(address)


def test_two_running_programs_do_not_affect_each_other(shared_family, programs):
    cluster = shared_family("file")
    (folder,) = unpacked(cluster.settings)
    settings = cluster.settings | {"CORETO_BASE_PORT": str(free_base_port())}
    assert call(programs["file"], settings, "up", "--ephemeral", commands="/login ana\n").returncode == 0
    assert unpacked(settings) == [folder]
    assert all(map(is_running, cluster.everyone()))


@one_file_in_ci
def test_killed_role_process_is_restarted_and_leaves_no_temporary_folder(shared_family, kind):
    cluster = shared_family(kind)
    folders = unpacked(cluster.settings)
    assert len(folders) == (1 if kind == "file" else 0)
    killed = cluster.roles.pop("s1")
    os.kill(killed, signal.SIGKILL)
    wait_until(lambda: not is_running(killed), "the end of s1")
    wait_until(lambda: "s1 crashed (SIGKILL) and is being restarted" in cluster.errors(), "that it crashed")
    assert unpacked(cluster.settings) == folders
