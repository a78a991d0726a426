"""The web chat's logic, without a browser. The cases are in the folder web-chat."""

import subprocess
from pathlib import Path

import pytest

from tests.support.program import END_SECONDS
from tests.support.tools import needs, require

FILES = [file for file in Path(__file__).with_name("web-chat").glob("*.js") if file.stem not in ("browser", "server")]


@needs("node")
@pytest.mark.parametrize("file", sorted(FILES), ids=lambda file: file.stem)
def test_web_chat_module_passes_its_cases(file):
    done = subprocess.run(
        [require("node"), file], capture_output=True, encoding="utf-8", timeout=END_SECONDS, check=False
    )
    assert done.returncode == 0, done.stderr
