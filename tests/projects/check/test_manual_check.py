"""`--by-hand`: a person uses the client, and is told what to do."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from coreto.net.tcp_ports import is_free
from tests.projects.check.specimens import STARTERS

pytestmark = pytest.mark.processes

DO = re.compile(r"^→ (Write this in the channel|Send this as a direct message to any user): (.*)$")
CREATE = re.compile(r"^→ Create a channel with this name: (.*)$")


def _start(folder: Path, *words: object, **pipes: Any) -> Any:
    """Start a Python program that we type for."""
    environment = {**os.environ, "PYTHONUNBUFFERED": "1", "CORETO_LANG": "en"}
    command = [sys.executable, *map(str, words)]
    return subprocess.Popen(
        command, stdin=subprocess.PIPE, text=True, encoding="utf-8", env=environment, cwd=folder, **pipes
    )


def test_user_who_follows_the_instructions_gets_a_verdict(tmp_path):
    assert is_free("127.0.0.1", 5555), "stop the cluster at the usual ports"
    asked = ["check", "client", "--by-hand", "--only", "C5,C10,C12"]
    addresses = ["tcp://127.0.0.1:5555", "tcp://127.0.0.1:5558"]
    with _start(tmp_path, "-m", "coreto", *asked, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as checker:
        client: Any = None
        for line in checker.stderr:
            if line.startswith("→ Start your client"):
                words = [STARTERS / "client.py", "ana", "geral", *addresses]
                client = _start(tmp_path, *words, stdout=subprocess.DEVNULL)
            elif wish := DO.match(line):
                client.stdin.write(f"{'@bia ' if 'direct' in wish[1] else ''}{wish[2]}\n")
                client.stdin.flush()
            elif wish := CREATE.match(line):  # the starter creates only the channel that it is started with
                with _start(tmp_path, STARTERS / "client.py", "ana", wish[1], *addresses) as another:
                    another.stdin.close()
            elif "How many times" in line or "Did your client" in line:
                checker.stdin.write("1\n" if "How many times" in line else "y\n")
                checker.stdin.flush()
        with client:
            client.kill()
        assert checker.stdout.read().splitlines()[-1].startswith("3 ok.")
    assert checker.returncode == 0
