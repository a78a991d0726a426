"""The completion scripts for shells, also in a real bash."""

import re
import subprocess

import pytest

from coreto.cli.parser import build
from tests.support.in_process import run_here
from tests.support.program import run
from tests.support.shell_commands import levels
from tests.support.tools import needs

pytestmark = pytest.mark.processes

SHELL = """
source completion
COMP_WORDS=({words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
$(complete -p coreto | sed -E 's/.*-F ([^ ]+).*/\\1/') 2>/dev/null; echo "${{COMPREPLY[*]}}"
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    made = tmp_path_factory.mktemp("completion")
    (made / "completion").write_text(run("completion", "bash").stdout, "utf-8")
    (made / "run.jsonl").touch()
    (made / "runs").mkdir()
    return made


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish", "powershell"])
def test_completion_script_contains_every_command_and_flag_that_is_not_hidden(shell):
    printed = run_here("completion", shell)
    assert (printed.returncode, printed.stderr) == (0, "")
    for level in levels(build()[0]):
        for name in [*level.commands, *(flag.name for flag in level.flags if flag.name)]:
            bare = name.removeprefix("--") if shell == "fish" else name
            assert re.search(rf"(?<![\w-]){re.escape(bare)}(?![\w-])", printed.stdout), name
    assert not re.search(r"(--|-l )steered", printed.stdout)


@needs("bash")
@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("coreto ad", {"admin"}),
        ("coreto admin po", {"poll-clock"}),
        ("coreto up --tr", {"--transport"}),
        ("coreto up --transport ''", {"inproc", "tcp", "both"}),
        ("coreto completion f", {"fish"}),
        ("coreto chat --user ''", set()),
        ("coreto admin --json list --re", {"--reference"}),
        ("coreto diagram ru", {"run.jsonl", "runs"}),
        ("coreto diagram run.jsonl --svg ru", {"run.jsonl", "runs"}),
        ("coreto scenario run ru", {"run.jsonl", "runs"}),
        ("coreto up --data ru", {"runs"}),
        ("coreto restore ru", {"runs"}),
    ],
)
def test_bash_completes_commands_flags_and_files(folder, typed, offered):
    command = ["bash", "--norc", "-c", SHELL.format(words=typed)]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True)
    assert (set(done.stdout.split()), done.stderr) == (offered, "")


@needs("zsh")
@pytest.mark.parametrize("language", ["en", "pt"])
def test_zsh_completion_script_loads_without_errors(language, tmp_path):
    (tmp_path / "completion").write_text(run_here("completion", "zsh", "--lang", language).stdout, "utf-8")
    script = 'autoload -U compinit; compinit -u -D; eval "$(cat completion)"; $precmd_functions; print $_comps[coreto]'
    done = subprocess.run(["zsh", "-fc", script], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert (done.stdout.strip(), done.stderr) == ("_shtab_coreto", "")


def test_an_unknown_shell_is_a_usage_error():
    done = run_here("completion", "tcsh")
    assert done.returncode == 2
    assert "bash" in done.stderr
