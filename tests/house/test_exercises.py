"""The recipes of contributing.md and extending.md work as written. Each section runs in a new copy of the package.

A `diff` block is applied. A `console` block has shell commands after `$ `, and a `text` block lines for the prompt
after `> `. Their other lines must appear in the output, in order; `…` stands for any text.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.support.ports import free_base_port
from tests.support.program import END_SECONDS, environment
from tests.support.tabs import go_to_end, tab
from tests.support.variants import marked

pytestmark = pytest.mark.processes

ROOT = Path(__file__).parents[2]
BLOCK = re.compile(r"^```(diff|console|text)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
SECTIONS = {
    section.partition("\n")[0]: blocks
    for page in ("docs/contributing.md", "docs/extending.md")
    for section in re.split(r"^##+ ", (ROOT / page).read_text("utf-8"), flags=re.MULTILINE)
    if (blocks := BLOCK.findall(section))
}


def apply(diff, folder):
    """Apply hunks without line numbers: each follows `--- FILE` or `@@`, and its old lines occur once in the file."""
    for part in re.split(r"^--- ", diff, flags=re.MULTILINE)[1:]:
        name, _, hunks = part.partition("\n")
        path = folder / name
        text = path.read_text("utf-8") if path.exists() else ""
        for hunk in hunks.split("@@\n"):
            old, new = (
                "".join(f"{line[1:]}\n" for line in hunk.splitlines() if not line.startswith(sign)) for sign in "+-"
            )
            assert text.count(old) == 1, f"{name} does not have these lines once:\n{old}"
            text = text.replace(old, new)
        path.write_text(text, "utf-8")


def output_of(command, folder, typed=""):
    settings = {
        "PYTHONPATH": str(folder / "app"),
        "XDG_DATA_HOME": str(folder / "data"),
        # An English prompt. CORETO_LANG would also switch the servers, which reply in Portuguese by default.
        "LC_ALL": "C.UTF-8",
        "CORETO_BASE_PORT": str(free_base_port()),
    }
    return subprocess.run(
        ["bash", "-c", command], input=typed, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8",
        cwd=folder, env=environment() | settings, timeout=3 * END_SECONDS, check=False,
    ).stdout  # fmt: skip


def assert_shown(expected, output):
    assert "Traceback" not in output, output
    lines = iter(output.splitlines())
    for wanted in expected:
        pattern = ".*".join(map(re.escape, wanted.strip().split("…")))
        assert any(re.fullmatch(pattern, line.strip()) for line in lines), f"{wanted}\nis not in\n{output}"


def work_through(title, folder):
    shutil.copytree(ROOT / "app/coreto", folder / "app/coreto")
    for name, target in {".venv": sys.prefix, "docs": ROOT / "docs", "tests": ROOT / "tests"}.items():
        (folder / name).symlink_to(target)
    for kind, block in SECTIONS[title]:
        if kind == "diff":
            apply(block, folder)
        elif kind == "console":
            for step in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
                command, *expected = step.splitlines()
                assert_shown(expected, output_of(command, folder))
        else:
            typed = "".join(re.findall(r"^> (.*\n)", block, re.MULTILINE))
            expected = [line for line in block.splitlines() if not line.startswith("> ")]
            assert_shown(expected, output_of(".venv/bin/coreto", folder, typed))


@pytest.mark.parametrize(
    "title",
    marked(
        [title for title in SECTIONS if title != "A tab in the web interface"],
        pytest.mark.nightly("starts pytest or a check; CI follows the other recipes"),
        only=["Running the tests", "A checker rule"],
    ),
)
def test_documented_exercise_prints_the_output_shown_in_the_docs(title, tmp_path):
    work_through(title, tmp_path)


def test_documented_example_web_tab_shows_the_state_at_the_playback_position(browser, tmp_path):
    work_through("A tab in the web interface", tmp_path)
    with tab(browser, (tmp_path / "run.html").as_uri()) as page:
        page.get_by_text("Alive", exact=True).click()
        go_to_end(page)
        expect(page.locator("p.alive")).to_have_text("s1 s2")
