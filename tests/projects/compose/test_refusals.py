"""Each setting that is refused, and its harmless neighbour. The projects are written as Compose prints them."""

import os

import pytest

from coreto.projects.compose.safety_checks import RefusedError, check_settings, is_inside

IN, OUT = "{folder}/data", "{folder}/../beside"


def bind(source):
    return {"volumes": [{"type": "bind", "source": source, "target": "/data"}]}


def build(**settings):
    return {"build": {"context": "{folder}", **settings}}


REFUSED = [
    *(({key: True}, f"`{key}`") for key in (
        "privileged", "devices", "device_cgroup_rules", "cgroup_parent", "userns_mode", "uts", "runtime", "post_start",
        "oom_kill_disable", "external_links", "use_api_socket", "provider", "gpus", "of_next_year",
    )),
    *(({key: "host"}, f"`{key}: host`") for key in ("network_mode", "pid", "ipc", "cgroup")),
    *(({key: "container:b"}, f"`{key}: container:b`") for key in ("network_mode", "pid", "ipc")),
    ({"cap_add": ["CHOWN", "SYS_ADMIN"]}, "`cap_add: SYS_ADMIN`"),
    ({"cap_add": ["all"]}, "`cap_add: all`"),
    ({"image": "oci-archive:/beside.tar"}, "`image: oci-archive:"),
    ({"security_opt": ["no-new-privileges", "seccomp=unconfined"]}, "`security_opt: seccomp=unconfined`"),
    ({"volumes_from": ["b", "container:other"]}, "`volumes_from: container:other`"),
    ({"volumes": [{"type": "npipe"}]}, "`volumes.type: npipe`"),
    ({"deploy": {"resources": {"reservations": {"devices": [{}]}}}}, "reservations.devices`"),
    (bind(OUT), "`volumes` points outside the project folder, to ../beside."),
    (bind("{folder}-twin"), "`volumes` points outside"),
    (bind("/etc/localtime/.."), "`volumes` points outside"),
    (bind("{folder}/a\0b"), "`volumes` points outside"),
    (build(context=OUT), "`build.context` points outside"),
    (build(context="https://project.invalid/a.git"), "`build.context` points outside"),
    (build(dockerfile="../Dockerfile"), "`build.dockerfile` points outside"),
    (build(additional_contexts={"more": OUT}), "`build.additional_contexts` points outside"),
    (build(additional_contexts={"more": "oci-layout:///beside"}), "`build.additional_contexts` points outside"),
    (build(additional_contexts={"more=/beside": IN}), "`build.additional_contexts: more=/beside`"),
    (build(secrets=[{"source": "s", "target": "s,env=MARK"}]), "`build.secrets: s,env=MARK`"),
    (build(secrets=[{"source": "s,env=MARK"}]), "`build.secrets: s,env=MARK`"),
    (build(network="host"), "`build.network: host`"),
    *((build(**{key: True}), f"`build.{key}`") for key in ("ssh", "privileged", "entitlements")),
]  # fmt: skip
REFUSED_BESIDE = [
    ("volumes", {"external": True}, "`volumes.external`"),
    ("volumes", {"driver": "other"}, "`volumes.driver`"),
    ("volumes", {"driver_opts": {"o": "bind"}}, "`volumes.driver_opts`"),
    ("networks", {"driver": "macvlan"}, "`networks.driver: macvlan`"),
    *((kind, {key: "x"}, f"`{kind}.{key}`") for kind in ("secrets", "configs") for key in ("environment", "external")),
    *((kind, {"file": OUT}, f"`{kind}` points outside") for kind in ("secrets", "configs")),
]
HARMLESS = [
    {"privileged": False, "x-note": 1, "cap_add": ["cap_net_bind_service"], "image": "docker:dind"},
    {"network_mode": "bridge", "ipc": "private", "cgroup": "private"},
    {"network_mode": "service:b", "ipc": "service:b", "pid": "service:b"},
    bind(IN),
    bind("/etc/localtime"),
    build(network="none", no_cache_filter=["a"], secrets=[{"source": "s", "target": "/run/secrets/s"}]),
    build(additional_contexts={"a": IN, "b": "service:b", "python:3.11": "docker-image://python:3.12"}),
]


def placed(value, folder):
    if isinstance(value, dict):
        return {key: placed(inner, folder) for key, inner in value.items()}
    if isinstance(value, list):
        return [placed(inner, folder) for inner in value]
    return value.replace("{folder}", str(folder)) if isinstance(value, str) else value


@pytest.fixture
def folder(tmp_path):
    return tmp_path.resolve() / "project"


@pytest.mark.parametrize(
    ("model", "named"),
    [
        *(({"services": {"a": service}}, named) for service, named in REFUSED),
        *(({"services": {}, kind: {"own": item}}, named) for kind, item, named in REFUSED_BESIDE),
    ],
)
def test_setting_that_exposes_the_host_is_refused_by_name(folder, model, named):
    with pytest.raises(RefusedError) as refusal:
        check_settings(placed(model, folder), folder)
    assert [named in sentence.replace(os.sep, "/") for sentence in refusal.value.sentences] == [True]


@pytest.mark.parametrize("service", HARMLESS)
def test_harmless_setting_is_accepted(folder, service):
    beside = {"volumes": {"own": {"driver": "local"}}, "networks": {"own": {}}, "secrets": {"s": {"file": IN}}}
    assert check_settings(placed({"services": {"a": service}, **beside}, folder), folder) is None


@pytest.mark.skipif(os.name != "posix", reason="links need special rights on Windows")
def test_path_must_stay_inside_both_lexically_and_after_resolving_links(folder, monkeypatch):
    (folder / "a/b/c").mkdir(parents=True)
    (folder / "deep").symlink_to("a/b/c")
    (folder / "a/b/top").symlink_to("../..")
    assert is_inside(folder / "deep/../data", folder)
    assert not is_inside(folder / "deep/../../beside", folder)
    assert not is_inside(folder / "a/b/top/../beside", folder)
    monkeypatch.chdir(folder)
    assert not is_inside((folder / "a").relative_to(folder), folder)
