"""The chat and its teaching aids run without the tools for other people's systems (architecture.md §2)."""

import subprocess
import sys

import pytest

from tests.support.ports import free_base_port
from tests.support.program import END_SECONDS, environment

pytestmark = pytest.mark.processes

WITHOUT_TOOLS = """
import sys
sys.modules.update({"coreto.projects": None})
import coreto.cli.teaching.campaigns, coreto.cli.teaching.scenario, coreto.cli.teaching.simulate
import coreto.web.hosting.server_process, coreto.web.teaching.votes
from coreto.__main__ import program
program()
"""


def test_chat_works_without_importing_the_optional_tool_packages(tmp_path):
    finished = subprocess.run(
        [sys.executable, "-c", WITHOUT_TOOLS, "up", "--ephemeral", "--base-port", str(free_base_port())],
        input="/login ana\n/channel sala\n/kill s3\n/publish sala oi\n/export sala.csv sala\n",
        capture_output=True,
        encoding="utf-8",
        env=environment(),
        cwd=tmp_path,
        timeout=END_SECONDS,
        check=False,
    )
    assert finished.returncode == 0, finished.stdout + finished.stderr
    assert ",ana,oi\n" in (tmp_path / "sala.csv").read_text("utf-8")
