"""What a user is told who has no working Docker. The client is a script that answers as the real one does."""

import json
import os

import pytest

from coreto.cli.about.doctor import check_docker
from coreto.projects.compose.engine import Engine, EngineError
from coreto.projects.compose.workspace import Workspace

pytestmark = [pytest.mark.processes, pytest.mark.skipif(os.name != "posix", reason="the stand-in is a shell script")]

CLIENTS = {
    "missing": None,
    "permission": "echo 'permission denied while trying to connect to the Docker daemon socket' >&2; exit 1",
    "stopped": "echo 'Cannot connect to the Docker daemon. Is the docker daemon running?' >&2; exit 1",
    "windows": """echo '{"Server": {"Os": "windows"}}'""",
    "no_compose": "[ $1 != compose ] && echo {}",
}
# What `version` and `info` print, in one.
DOCKER = {
    "Server": {"Version": "28.5.2"}, "MemoryLimit": True, "PidsLimit": True, "CgroupDriver": "systemd",
    "CgroupVersion": "2", "ClientInfo": {"Plugins": [{"Name": "buildx"}]},
}  # fmt: skip
ROOTLESS = {"SecurityOptions": ["name=rootless"]}
PODMAN = {"cgroupManager": "systemd", "cgroupVersion": "v2", "cgroupControllers": ["memory", "pids"]}


@pytest.fixture
def install(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("DOCKER_BUILDKIT", raising=False)

    def install(name, script):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o700)

    return install


@pytest.mark.parametrize("code", CLIENTS)
def test_each_missing_engine_feature_has_its_own_message(code, install):
    if CLIENTS[code]:
        install("docker", CLIENTS[code])
    with pytest.raises(EngineError) as error:
        Engine.find()
    assert error.value.code == code
    assert "Docker" in str(error.value)
    (finding,) = check_docker()
    assert str(error.value) in finding.found + finding.advice
    assert finding.level == ("ok" if code == "missing" else "warn")


@pytest.mark.parametrize(
    ("program", "answer", "lacks"),
    [
        ("docker", DOCKER, []),
        ("docker", DOCKER | ROOTLESS, []),
        ("docker", DOCKER | {"ClientInfo": {}}, ["without BuildKit"]),
        ("docker", DOCKER | ROOTLESS | {"Server": {"Version": "29.5.0"}}, ["DETACH_NETNS"]),
        ("docker", DOCKER | ROOTLESS | {"CgroupVersion": "1"}, ["cannot limit", "cannot pause"]),
        ("docker", DOCKER | {"Server": {"Components": [{"Name": "Podman Engine"}]}}, ["podman-docker"]),
        ("podman", {"host": PODMAN | {"security": {"rootless": True}}}, []),
        ("podman", {"host": PODMAN | {"cgroupManager": "cgroupfs"}}, ["health checks"]),
    ],
)
def test_doctor_lists_the_features_that_the_container_engine_lacks(install, program, answer, lacks):
    install(program, f"echo '{json.dumps(answer)}'")
    install("docker-compose", "echo 2.40.3")
    (finding,) = check_docker()
    every = ["without BuildKit", "DETACH_NETNS", "cannot limit", "cannot pause", "podman-docker", "health checks"]
    assert [lack for lack in every if lack in finding.found + finding.advice] == lacks
    assert finding.level == ("warn" if lacks else "ok")
    assert finding.found.startswith("Podman" if "podman" in f"{program}{answer}".lower() else "Docker 2")


@pytest.mark.parametrize(
    ("compose", "socket", "cure"),
    [("exit 1", 0, "or newer"), ("echo 1.29", 0, "or newer"), ("echo 5", 1, "socket")],
)
def test_podman_without_a_working_compose_says_which_part_is_missing(install, compose, socket, cure):
    install("podman", f"[ $1 = compose ] && exit {socket}; echo '{json.dumps({'host': PODMAN})}'")
    install("docker-compose", compose)
    with pytest.raises(EngineError, match=cure):
        Engine.find()


def test_engine_client_gets_only_the_variables_it_needs(install, monkeypatch):
    install("docker", f"""[ $1 = show ] && echo "$MARK/$COMPOSE_FILE/$DOCKER_CONTEXT" || echo '{json.dumps(DOCKER)}'""")
    for name in ("MARK", "COMPOSE_FILE", "DOCKER_CONTEXT"):
        monkeypatch.setenv(name, "set")
    assert Engine.find().run("show") == "//set\n"


def test_docker_from_snap_gets_a_folder_that_is_not_hidden(install, tmp_path, monkeypatch):
    install("snap", "case $1 in version | info) echo {}; esac")
    (tmp_path / "docker").symlink_to("snap")
    monkeypatch.setenv("HOME", str(tmp_path))
    space = Workspace.open(Engine.find())
    space.remove()
    assert space.path.parent == tmp_path.resolve() / "coreto-tap"
