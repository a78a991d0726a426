"""In a terminal of 80 columns, no command of the shell prints a wider line, unless that is a link, path or command."""

import io
import shutil
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from coreto import LocalCluster
from coreto.cli import main, parser
from coreto.texts import LANGUAGES
from tests.cli.fake_terminal import Terminal
from tests.support.shell_commands import EXAMPLES
from tests.support.variants import marked
from tests.support.widths import COLUMNS, too_wide

JOURNAL = Path(__file__).parents[2] / "docs/pictures/kill-3.jsonl"
FOR_PROGRAMS = ("schema", "completion", "export")
SLOW = ("selftest", "bench", "simulate", "bot", "doctor")
FURTHER = (
    "--help", "learn all", "learn pizza-twice", "learn lamport", "simulate lamport.py", "learn nonsense",
    "play figure-8 --to-the-end", "guide", "guide ten-minutes", "check list", "check list C6", "up --nonsense",
)  # fmt: skip

pytestmark = [pytest.mark.processes, pytest.mark.parametrize("language", LANGUAGES)]


def examples(*places):
    return [
        example.typed
        for path, example in EXAMPLES.items()
        if example.where in places and path not in (*FOR_PROGRAMS, *SLOW)
    ]


@pytest.fixture
def shown(language, monkeypatch, tmp_path):
    """Runs a command in a terminal, and returns the lines of both streams."""

    def run(typed, *further):
        terminal = Terminal()
        with monkeypatch.context() as patch, suppress(SystemExit):
            for name, stream in (("stdout", terminal), ("stderr", terminal), ("stdin", io.StringIO())):
                patch.setattr(sys, name, stream)
            main([*typed.split(), *map(str, further)])
        assert terminal.getvalue(), typed
        return terminal.getvalue().replace("\r", "\n").splitlines()

    monkeypatch.chdir(tmp_path)
    settings = {"COLUMNS": COLUMNS, "CORETO_LANG": language, "NO_COLOR": 1, "HOME": tmp_path, "XDG_DATA_HOME": tmp_path}
    for name, value in settings.items():
        monkeypatch.setenv(name, str(value))
    parser._help_formatter.cache_clear()
    yield run
    parser._help_formatter.cache_clear()


def test_every_commands_help_fits_the_terminal_width(shown):
    assert too_wide(line for path in EXAMPLES for line in shown(f"{path} --help")) == []


def test_output_of_commands_that_need_no_cluster_fits_the_terminal_width(shown):
    shutil.copy(JOURNAL, "journal.jsonl")
    assert too_wide(line for typed in (*examples("alone", "journal"), *FURTHER) for line in shown(typed)) == []


def test_output_for_running_and_stopped_clusters_fits_the_terminal_width(shown):
    with LocalCluster(data="data") as cluster:
        port = cluster.broker.rpartition(":")[2]
        lines = [line for typed in examples("folder") for line in shown(typed, "--data", "data")]
        for typed in examples("ports"):
            if not typed.startswith("pub"):
                lines += shown(typed, "--base-port", port)
    lines += [line for typed in examples("stopped") for line in shown(typed, "--data", "data")]
    assert too_wide(lines) == []


@pytest.mark.parametrize(
    "typed",
    marked(
        ["doctor", "selftest", "simulate --seeds 0-1", "tour --fast", "scenario run coordinator-killed"],
        pytest.mark.nightly("each runs a cluster for seconds; CI has `doctor`"),
        but=["doctor"],
    ),
)
def test_output_of_slow_commands_fits_the_terminal_width(shown, typed):
    assert too_wide(shown(typed)) == []


@pytest.mark.parametrize(("command", "further_title"), [("learn", "Raft"), ("guide", "JetStream")])
def test_long_list_shows_one_screen_and_explains_how_to_see_the_rest(shown, command, further_title):
    lines = shown(command)
    assert len(lines) <= 22
    offered = lines[-1].rpartition("coreto ")[2].removesuffix("`.")
    assert not any(further_title in line for line in lines)
    assert any(further_title in line for line in shown(offered))
