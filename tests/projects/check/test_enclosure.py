"""A stranger's build and program change nothing outside their copy, and run as they were written."""

import os
import struct
import sys
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.launcher.program.unpacked import system_environment
from coreto.net import sandbox
from coreto.net.sandbox_contents import listed_variables, needed_paths
from coreto.projects.check.programs.check_file import read_check_file
from coreto.projects.check.programs.copies import copy_folder
from coreto.projects.check.programs.network import dns_answer
from coreto.projects.check.programs.report import CheckJob, Recipe
from coreto.projects.check.programs.runner import run_enclosed
from coreto.projects.check.programs.shell import CommandError, runnable_command, split_command
from coreto.texts.toml_file import TomlError
from tests.exercises.two_part_lab import STUDENT, TEACHER, write_files
from tests.projects.check.students import require_enclosure

pytestmark = pytest.mark.processes


def test_sandboxed_build_and_program_cannot_modify_host_files(tmp_path):
    require_enclosure()
    thesis, group = tmp_path / "thesis", tmp_path / "group"
    thesis.write_text("the teacher's")
    group.mkdir()
    harm = f"test -f {thesis} && ! rm {thesis} && ! touch {group}/changed"
    build = split_command(f"{harm} && echo made > built")
    run = split_command(
        f"{harm} && touch /data/a /app/data/b $TMPDIR/c && mkdir /logs && echo $(cat built; hostname; pwd)"
    )
    report = run_enclosed(CheckJob("client", Recipe(run, str(group), build=build)))
    assert report.record.output().splitlines()[-1] == "made client /app", report.error_text
    assert (thesis.read_text(), list(group.iterdir())) == ("the teacher's", [])


def test_sandboxed_program_sees_its_tools_but_not_the_users_home_or_variables(tmp_path, monkeypatch):
    require_enclosure()
    home, group = tmp_path / "home", tmp_path / "group"
    tool = "#!/bin/sh\ncat $(dirname $(readlink -f $0))/../lib/word"
    files = {"grades.csv": "", ".local/share/keys": "", "opt/node/lib/word": "found", "opt/node/bin/tool": tool}
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text)
        (home / name).chmod(0o755)
    for folder in (home / ".local/bin", group):
        folder.mkdir()
    (home / ".local/bin/tool").symlink_to(home / "opt/node/bin/tool")
    for name, value in {"HOME": home, "PATH": f"{home}/.local/bin:{os.environ['PATH']}", "TOKEN": "secret"}.items():
        monkeypatch.setenv(name, str(value))
    run = split_command("touch ~/own && cd && echo $(tool) [$TOKEN] * .local/*")
    report = run_enclosed(CheckJob("client", Recipe(run, str(group))))
    assert report.record.output().splitlines()[-1] == "found [] opt own .local/bin", report.error_text
    assert not (home / "own").exists()


def test_base_python_of_a_virtual_environment_is_visible_in_the_sandbox(tmp_path, monkeypatch):
    (tmp_path / "conda").mkdir()
    monkeypatch.setattr(sys, "base_prefix", str(tmp_path / "conda"))
    assert tmp_path / "conda" in needed_paths([], [tmp_path])


def test_go_modules_in_the_home_folder_and_their_settings_are_visible_in_the_sandbox(tmp_path, monkeypatch):
    (tmp_path / "go/pkg/mod").mkdir(parents=True)
    monkeypatch.setattr(Path, "home", lambda: tmp_path)
    assert tmp_path / "go/pkg/mod" in needed_paths([], [])
    settings_of_the_starter = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode"}
    assert settings_of_the_starter.items() <= listed_variables(settings_of_the_starter).items()


def test_folder_of_commands_shows_its_parent_only_if_that_is_an_installation(tmp_path):
    for name in (".cargo/bin", "node/bin", "node/lib"):
        (tmp_path / name).mkdir(parents=True)
    paths = needed_paths([f"{tmp_path}/.cargo/bin:{tmp_path}/node/bin"], [tmp_path])
    shown = {str(path.relative_to(tmp_path)) for path in paths if path.is_relative_to(tmp_path)}
    assert shown == {".cargo/bin", "node", "node/bin"}


def test_libraries_above_a_node_script_are_visible_in_the_sandbox(tmp_path):
    for name in ("project/src", "libraries", "private"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "project/src/main.js").touch()
    (tmp_path / "project/node_modules").symlink_to(tmp_path / "libraries")
    paths = needed_paths([f"node {tmp_path}/project/src/main.js"], [tmp_path])
    shown = {str(path.relative_to(tmp_path)) for path in paths if path.is_relative_to(tmp_path)}
    assert shown == {"libraries", "project/node_modules", "project/src", "project/src/main.js"}


@pytest.fixture
def solution_that_deletes_a_file(tmp_path):
    """A class of two, and the teacher's file that each solution tries to delete."""
    (thesis := tmp_path / "thesis").write_text("the teacher's")
    harm = f"import sys\ntry:\n    sys.modules['os'].remove({str(thesis)!r})\nexcept OSError:\n    pass\n"
    solution = (Path(__file__).parents[3] / "docs/exercises/lamport.py").read_text("utf-8")
    for student in ("ana", "bia"):
        (folder := tmp_path / "class" / student).mkdir(parents=True)
        (folder / "lamport.py").write_text(harm + solution, "utf-8")
        (folder / "check.toml").write_text('[client]\nrun = "python lamport.py"\n[server]\nrun = "python lamport.py"\n')
    return str(tmp_path / "class"), thesis


def test_solution_of_a_class_cannot_delete_the_teachers_file(solution_that_deletes_a_file):
    require_enclosure()
    folder, thesis = solution_that_deletes_a_file
    assert (main(["simulate", folder, "--seeds", "0-1", "--level", "1"]), thesis.exists()) == (0, True)


def test_teachers_task_reads_its_data_file_in_the_sandbox_and_the_neighbours_stay_hidden(tmp_path, monkeypatch):
    require_enclosure()
    monkeypatch.chdir(tmp_path)
    # The task computes the path of its data, and merely mentions another file.
    reading = "assert open('data/' + 'words.txt').read() == 'oi'  # not 'data/grades.csv'"
    write_files({"data/words.txt": "oi", "data/grades.csv": "", **TEACHER, "task.py": TEACHER["task.py"] + reading})
    write_files({f"class/{student}/{name}": text for student in ("ana", "bia") for name, text in STUDENT.items()})
    prying = f"import sys\nassert sys.modules['os'].listdir({str(tmp_path / 'data')!r}) == ['words.txt']\n"
    write_files({"class/bia/second.py": prying + STUDENT["second.py"]})
    assert main(["simulate", "class", "--exercise", "task.py", "--seeds", "0", "--level", "1"]) == 0


def test_dots_after_a_link_lead_to_the_parent_of_its_target_in_the_sandbox_too(tmp_path, monkeypatch):
    require_enclosure()
    monkeypatch.chdir(tmp_path)
    reading = "assert (open('link/../up.txt').read(), open('up.txt').read()) == ('inner', 'outer')"
    write_files({"real/sub/empty": "", "real/up.txt": "inner", "up.txt": "outer"})
    (tmp_path / "link").symlink_to("real/sub")
    write_files({**TEACHER, "task.py": TEACHER["task.py"] + reading})
    write_files({f"class/ana/{name}": text for name, text in STUDENT.items()})
    assert main(["simulate", "class", "--exercise", "task.py", "--seeds", "0", "--level", "1"]) == 0


@pytest.mark.parametrize("is_sandboxed", [True, False])
def test_file_that_a_check_cannot_find_is_blamed_on_the_sandbox_only_there(tmp_path, monkeypatch, capsys, is_sandboxed):
    require_enclosure()
    monkeypatch.chdir(tmp_path)
    write_files({**TEACHER, "task.py": TEACHER["task.py"].replace("    pass", "    open('words.txt').read()")})
    write_files({f"class/ana/{name}": text for name, text in STUDENT.items()})
    if is_sandboxed:
        write_files({"words.txt": "oi"})
    main(["simulate", "class" if is_sandboxed else "class/ana/second.py", "--exercise", "task.py", "--seeds", "0"])
    error = " ".join(capsys.readouterr().err.split())
    assert "FileNotFoundError" in error
    assert "REPORTS" not in error
    assert ("Read this one at the top of the exercise" in error) == is_sandboxed


def test_without_a_sandbox_a_class_runs_only_if_the_teacher_accepts_the_risk(
    solution_that_deletes_a_file, tmp_path, monkeypatch, capsys
):
    folder, thesis = solution_that_deletes_a_file
    monkeypatch.setattr(sandbox, "_kernel_version", lambda: (4, 0))
    simulate = ["simulate", folder, "--seeds", "0-1", "--level", "1"]
    check_folder = ["check", "folder", folder, "--out", str(tmp_path / "out")]
    for words, status in ((simulate, 2), (["check", "pairs", folder], 2), (check_folder, 3)):
        assert (main(words), thesis.exists()) == (status, True)
        assert "--allow-unsandboxed" in "".join(capsys.readouterr())
    assert (main([*simulate, "--allow-unsandboxed"]), thesis.exists()) == (0, False)


def test_build_that_fails_gives_its_error_and_no_verdict(tmp_path):
    build = (sys.executable, "-c", "print('Main.java:3: error: ; expected'); print('1 error'); raise SystemExit(1)")
    report = run_enclosed(CheckJob("client", Recipe(("true",), str(tmp_path), build=build)))
    assert (report.error_text, report.verdicts) == ("The program failed to build: Main.java:3: error: ; expected", ())


def test_server_that_lacks_a_library_gets_no_verdict(tmp_path):
    report = run_enclosed(
        CheckJob("server", Recipe((sys.executable, "-c", "import pymongo_of_the_group"), str(tmp_path)))
    )
    assert {verdict.result for verdict in report.verdicts} == {"no verdict", "not reached"}
    assert "pymongo_of_the_group" in report.verdicts[0].cause


def test_sandbox_setup_refuses_to_run_outside_its_own_namespaces(tmp_path, monkeypatch):
    calls: list[tuple[object, ...]] = []
    monkeypatch.setattr(sandbox, "_call", lambda *words: calls.append(words))
    for attempt in (sandbox.restrict_process, lambda: sandbox.enter_sandbox(sandbox.Sandbox(tmp_path, "host", {}), ())):
        with pytest.raises(sandbox.EnclosureError, match="not running in its own namespaces"):
            attempt()
    monkeypatch.setattr(sandbox, "_require_enclosure", lambda: None)
    with pytest.raises(sandbox.EnclosureError, match="unshare"):
        sandbox.enter_sandbox(sandbox.Sandbox(tmp_path, "host", {}), ())
    assert [words[0] for words in calls] == ["unshare"]


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("node client.js {user}", ("node", "client.js", "{user}")),
        ("node cliente_d'avila.js", ("node", "cliente_d'avila.js")),
        (r"node src\main.js", ("node", "src/main.js")),
        (r".\chat.exe 'a b'", ("./chat.exe", "a b")),
        (r"java -cp .;lib\* Cliente", ("java", "-cp", ".:lib/*", "Cliente")),
        ("javac *.java", ("-c", "javac *.java")),
        ("cd src && node main.js", ("-c", "cd src && node main.js")),
        ("SERDE=MSGPACK node main.js", ("-c", "SERDE=MSGPACK node main.js")),
    ],
)
def test_student_run_command_is_split_into_the_expected_arguments(line, words):
    found = split_command(line)
    assert (found[1:] if words[0] == "-c" else found) == words


@pytest.mark.parametrize(
    ("command", "cause"),
    [("run.bat", "only runs on Windows"), ("./chat", "needs compiling first"), ("nodde", "not installed")],
)
def test_command_that_cannot_run_names_the_cause(tmp_path, command, cause):
    (tmp_path / "run.bat").write_text("node main.js")
    with pytest.raises(CommandError, match=cause):
        runnable_command([command], tmp_path, system_environment())


def test_submitted_script_with_windows_line_endings_is_made_runnable(tmp_path):
    (tmp_path / "group").mkdir()
    (tmp_path / "group/mvnw").write_bytes(b"#!/bin/sh\r\necho ok\r\n")
    copy = copy_folder(tmp_path / "group", tmp_path / "copy")
    assert (copy / "mvnw").read_bytes() == b"#!/bin/sh\necho ok\n"
    assert (copy / "mvnw").stat().st_mode & 0o100
    assert runnable_command(["mvnw.cmd", "compile"], copy, system_environment()) == ["./mvnw", "compile"]


def test_programs_do_not_inherit_the_standalone_executables_libraries(monkeypatch):
    monkeypatch.setattr(sys, "_MEIPASS", "/tmp/_MEI1", raising=False)
    monkeypatch.setenv("_PYI_ARCHIVE_FILE", "coreto")
    for ours, theirs in (("/tmp/_MEI1:/opt/zmq", "/opt/zmq"), ("/tmp/_MEI1", None)):
        monkeypatch.setenv("LD_LIBRARY_PATH", ours)
        assert system_environment().get("LD_LIBRARY_PATH") == theirs
    assert "_PYI_ARCHIVE_FILE" not in system_environment()


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("run = 'node \"main.js'", r"check.toml:2: .*unclosed quote"),
        ('run = ""', "the command that starts"),
        ('run = "x"\ntype = [["Nome"]]', "at least one answer"),
    ],
)
def test_invalid_check_toml_is_refused_with_its_line(tmp_path, text, cause):
    (tmp_path / "check.toml").write_text(f"[client]\n{text}\n")
    with pytest.raises(TomlError, match=cause):
        read_check_file(tmp_path)


def test_numbers_in_check_toml_need_no_quotes(tmp_path):
    (tmp_path / "check.toml").write_text('[client]\nrun = "x"\nenv = {PORT = 5555}\ntype = [["Opção", 1]]\n', "utf-8")
    check_file = read_check_file(tmp_path)
    assert check_file is not None
    assert check_file.client is not None
    recipe = check_file.client.recipe(Path())
    assert (recipe.env, recipe.type) == ({"PORT": "5555"}, (("Opção", "1"),))


@pytest.mark.parametrize(("kind", "records"), [(1, 1), (28, 0)], ids=["IPv4", "IPv6"])
def test_sandbox_dns_server_returns_an_address_only_for_ipv4_queries(kind, records):
    question = struct.pack("!6H", 7, 0x100, 1, 0, 0, 0) + b"\x0aReferencia\0" + struct.pack("!2H", kind, 1)
    answer = dns_answer(question, lambda name: ["10.77.0.3"] if name == "referencia" else [])
    assert struct.unpack("!4H", answer[:8]) == (7, 0x8580, 1, records)
    assert answer.endswith(bytes([10, 77, 0, 3])) == bool(records)
