"""What a user is told who has no working Docker. The client is a script that answers as the real one does."""

import os

import pytest

from coreto.cli.doctor import check_docker
from coreto.compose.engine import Engine, EngineError

pytestmark = pytest.mark.skipif(os.name != "posix", reason="the stand-in is a shell script")

CLIENTS = {
    "missing": None,
    "permission": "echo 'permission denied while trying to connect to the Docker daemon socket' >&2; exit 1",
    "stopped": "echo 'Cannot connect to the Docker daemon. Is the docker daemon running?' >&2; exit 1",
    "windows": "echo windows 28.2.2",
    "no_compose": "[ $1 = version ] && echo linux 28.2.2",
}


@pytest.mark.parametrize("code", CLIENTS)
def test_each_lack_has_its_own_sentence(code, tmp_path, monkeypatch):
    if CLIENTS[code]:
        (tmp_path / "docker").write_text(f"#!/bin/sh\n{CLIENTS[code]}\n")
        (tmp_path / "docker").chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(EngineError) as error:
        Engine.find()
    assert error.value.code == code
    assert "Docker" in str(error.value)
    (finding,) = check_docker()
    assert str(error.value) in finding.found + finding.advice
    assert finding.level == ("ok" if code == "missing" else "warn")
