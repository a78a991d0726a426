"""Which projects are read, and which are refused. Compose itself reads each file; nothing is started."""

import os

import pytest

from coreto.projects.compose.engine import ComposeError
from coreto.projects.compose.folders import copy_project, find_compose_file
from coreto.projects.compose.plan import ProjectLimits, RunPlan
from coreto.projects.compose.project import read_project
from coreto.projects.compose.safety_checks import RefusedError

REFUSED = {
    "privileged: true": "`privileged`",
    "cap_add: [SYS_ADMIN]": "`cap_add: SYS_ADMIN`",
    "devices: ['/dev/null:/dev/other']": "`devices`",
    "device_cgroup_rules: ['c 1:3 mr']": "`device_cgroup_rules`",
    "deploy: {resources: {reservations: {devices: [{capabilities: [gpu]}]}}}": "reservations.devices`",
    "network_mode: host": "`network_mode: host`",
    "network_mode: 'container:other'": "`network_mode: container:other`",
    "pid: host": "`pid: host`",
    "ipc: host": "`ipc: host`",
    "uts: host": "`uts`",
    "cgroup: host": "`cgroup: host`",
    "cgroup_parent: other": "`cgroup_parent`",
    "userns_mode: host": "`userns_mode`",
    "runtime: other": "`runtime`",
    "oom_kill_disable: true": "`oom_kill_disable`",
    "security_opt: ['seccomp=unconfined']": "`security_opt: seccomp=unconfined`",
    "external_links: [other]": "`external_links`",
    "volumes_from: ['container:other']": "`volumes_from: container:other`",
    "post_start: [{command: id, privileged: true}]": "`post_start`",
    "use_api_socket: true": "`use_api_socket`",
    "provider: {type: other}": "`provider`",
    "volumes: ['/var/run/docker.sock:/engine']": "outside the project folder, to /var/run/docker.sock",
    "volumes: ['../beside:/data']": "`volumes` points outside the project folder, to ../beside",
    "volumes: [{type: npipe, source: engine, target: /engine}]": "`volumes.type: npipe`",
    "build: ..": "`build.context` points outside",
    "build: 'https://project.invalid/other.git'": "`build.context` points outside",
    "build: {context: ., dockerfile: ../Dockerfile}": "`build.dockerfile` points outside",
    "build: {context: ., additional_contexts: {more: ..}}": "`build.additional_contexts` points outside",
    "build: {context: ., network: host}": "`build.network: host`",
    "build: {context: ., ssh: [default]}": "`build.ssh`",
    "build: {context: ., privileged: true}": "`build.privileged`",
    "build: {context: ., entitlements: [network.host]}": "`build.entitlements`",
}
REFUSED_BESIDE = {
    ("volumes: ['own:/data']", "volumes: {own: {external: true}}"): "`volumes.external`",
    ("volumes: ['own:/data']", "volumes: {own: {driver: other}}"): "`volumes.driver`",
    ("volumes: ['own:/data']", "volumes: {own: {driver_opts: {o: bind, device: /srv}}}"): "`volumes.driver_opts`",
    ("networks: [own]", "networks: {own: {driver: macvlan}}"): "`networks.driver: macvlan`",
    ("secrets: [own]", "secrets: {own: {file: ../beside}}"): "`secrets` points outside",
    ("secrets: [own]", "secrets: {own: {environment: TOKEN}}"): "`secrets.environment`",
    ("configs: [own]", "configs: {own: {file: ../beside}}"): "`configs` points outside",
    ("env_file: ../beside", ""): "env_file must name a file in the project's folder",
    ("env_file: [{path: /srv/beside, required: false}]", ""): "not /srv/beside",
    ("env_file: '${UP}/beside'", ""): "not ${UP}/beside",
    ("label_file: ../beside", ""): "label_file must",
    ("extends: {file: ../beside, service: a}", ""): "extends must",
    ("extends: {file: sub/inner.yml, service: a}", ""): "inner.yml: env_file must",
    ("<<: *hidden", ""): "not ../beside",
    ("tty: true", "include: [../beside]"): "include must",
    ("tty: true", "include: [sub/inner.yml]"): "inner.yml: env_file must",
    ("tty: true", "include: ['oci://project.invalid/other']"): "include must",
    ("tty: true", "include: [{path: sub/inner.yml, project_directory: sub}]"): "project_directory",
}
PLAIN = "services:\n  a:\n    image: one\n    environment:\n      - WORD=ação\n"


@pytest.fixture
def read(engine, tmp_path):
    folder = tmp_path.resolve() / "project"
    (folder / "sub").mkdir(parents=True)
    (folder / "sub/inner.yml").write_text("services: {a: {image: one, env_file: ../../beside}}")

    def read(text, profiles=()):
        (folder / "compose.yaml").write_bytes(text if isinstance(text, bytes) else text.encode())
        return read_project(engine, folder, folder / "compose.yaml", profiles)

    read.folder = folder
    return read


@pytest.mark.parametrize(
    ("setting", "top", "named"),
    [*((one, "", named) for one, named in REFUSED.items()), *((*two, named) for two, named in REFUSED_BESIDE.items())],
)
def test_setting_that_exposes_the_host_is_refused_by_name(read, setting, top, named):
    anchor = "x-hidden: &hidden {env_file: ../beside}\n" if "*hidden" in setting else ""
    with pytest.raises(RefusedError) as refusal:
        read(f"{anchor}services:\n  web:\n    image: one\n    {setting}\n{top}\n")
    assert [named in sentence for sentence in refusal.value.sentences] == [True]


def test_override_file_is_read_and_validated(read):
    (read.folder / "compose.override.yml").write_text("services: {a: {ports: !reset [], privileged: true}}")
    with pytest.raises(RefusedError, match="a: `privileged`"):
        read(PLAIN)


def test_harmless_compose_settings_and_files_inside_the_project_are_accepted(read):
    (read.folder / "sub/own.env").write_text("\ufeffFROM_FILE=yes\r\n", "utf-8")
    (read.folder / "sub/base.yml").write_text("services: {base: {image: one, env_file: own.env}}")
    model = read("""
services:
  a: {extends: {file: sub/base.yml, service: base}, privileged: false, x-note: 1, security_opt: [no-new-privileges]}
  b: {image: one, network_mode: "service:a", volumes: ["./sub/..:/all"], logging: {driver: syslog}}
  c: {image: one, env_file: "${PLACE:-sub}/own.env", environment: {ENV_FILE: /a}, ipc: private}
""")
    assert model["services"]["c"]["environment"] == {"FROM_FILE": "yes", "ENV_FILE": "/a"}
    assert model["services"]["a"]["environment"] == {"FROM_FILE": "yes"}


@pytest.mark.parametrize(
    "saved",
    [
        PLAIN.encode("utf-8-sig"),
        f"# ação\n{PLAIN}".encode("cp1252"),
        PLAIN.replace("\n", "\r\n").encode("utf-16"),
        PLAIN.replace(" ", "\u00a0").encode(),
        PLAIN.replace(": one", ":\tone\t").encode(),
    ],
    ids=["bom", "windows-1252", "utf-16", "no-break spaces", "tabs between words"],
)
def test_file_saved_by_common_editors_parses_like_a_clean_one(read, saved):
    assert read(saved)["services"]["a"]["environment"] == {"WORD": "ação"}


BILLIONS = "x-0: &a0 [1, 1]\n" + "".join(f"x-{n}: &a{n} [*a{n - 1}, *a{n - 1}]\n" for n in range(1, 40))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("services:\n  a: [\n", "compose.yaml is not valid: line 3"),
        ("services:\n  a: {imagem: one}\n", "not valid: .*imagem"),
        ("services:\n  a: {image: one, depends_on: [b]}\n", "not valid: .*undefined service"),
        ("", "not valid: .*empty"),
        ("services: {a: {image: one, profiles: [x]}}", "add --profile"),
        ("[" * 5000, "nested too deeply"),
        (BILLIONS, "more than 100000 values"),
        ("? !!binary aW5jbHVkZQ==\n: [../beside]", "line 1: .*binary"),
        ("# ação".encode("utf-16-le"), "save it again as UTF-8"),
    ],
    ids=range(9),
)
def test_invalid_file_gives_a_one_sentence_error(read, text, reason):
    with pytest.raises(ComposeError, match=reason) as error:
        read(text)
    assert "\n" not in str(error.value)
    assert str(read.folder) not in str(error.value)


def test_generated_compose_file_keeps_service_names_but_renames_images(read):
    text = """
services:
  server: {build: ., image: "python:3.12", deploy: {replicas: 2}}
  same: {image: "python:3.12", container_name: twin, links: ["server:old"], profiles: [more]}
"""
    plan = RunPlan(read(text, ["more"]), read.folder, "run", read.folder, ProjectLimits())
    assert sorted(plan.containers) == ["server-1", "server-2", "twin"]
    assert {container.image for container in plan.containers.values()} == set(plan.builds)
    assert "python:3.12" not in plan.run_file({"default": "10.0.0.2"})
    assert plan.host_names() >= {"server", "project-server-2", "old", "same", "twin"}
    with pytest.raises(ComposeError, match="has 26 containers"):
        RunPlan(read("services: {a: {image: one, scale: 26}}"), read.folder, "run", read.folder, ProjectLimits())


def test_shallowest_compose_file_is_chosen_and_a_tie_is_reported(tmp_path):
    with pytest.raises(ComposeError, match="no compose file"):
        find_compose_file(tmp_path)
    for name in ("node_modules/compose.yml", "src/docker-compose.yml", "src/old/compose.yaml"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    assert find_compose_file(tmp_path).file == tmp_path / "src/docker-compose.yml"
    (tmp_path / "src/old").rename(tmp_path / "old")
    assert find_compose_file(tmp_path).note == "src/docker-compose.yml was used rather than old/compose.yaml."


@pytest.mark.skipif(os.name != "posix", reason="links need special rights on Windows")
def test_copy_keeps_internal_links_and_refuses_external_ones(tmp_path):
    folder = tmp_path.resolve() / "project"
    (folder / "venv/bin").mkdir(parents=True)
    (folder / "venv/pyvenv.cfg").touch()
    (folder / "venv/bin/python").symlink_to(tmp_path)
    (folder / "data").mkdir()
    (folder / "inside").symlink_to(folder / "data")
    os.mkfifo(folder / "pipe")
    copy_project(folder, tmp_path / "copy")
    assert sorted(path.name for path in (tmp_path / "copy").iterdir()) == ["data", "inside"]
    assert (tmp_path / "copy/inside").resolve() == tmp_path.resolve() / "copy/data"
    (folder / "data/out").symlink_to("../..")
    with pytest.raises(RefusedError, match="The link data/out points outside"):
        copy_project(folder, tmp_path / "second")


@pytest.mark.skipif(os.name != "posix", reason="links need special rights on Windows")
def test_link_target_is_copied_if_links_are_unsupported(tmp_path, monkeypatch):
    folder = tmp_path.resolve() / "project"
    (folder / "data").mkdir(parents=True)
    (folder / "data/file").write_text("text")
    for name, end in {"linked": "data", "data/loop": "..", "broken": "nothing"}.items():
        (folder / name).symlink_to(end)
    monkeypatch.setattr(type(folder), "symlink_to", lambda *_link: folder.mkdir())  # it raises OSError
    copy_project(folder, tmp_path / "copy")
    copied = {path.relative_to(tmp_path / "copy").as_posix() for path in (tmp_path / "copy").rglob("*")}
    assert copied == {"data", "data/file", "linked", "linked/file"}
