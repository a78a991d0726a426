"""The compose file that really runs."""

import json
import os

import pytest

from coreto.projects.compose.engine import ComposeError
from coreto.projects.compose.engine_traits import EngineTraits
from coreto.projects.compose.plan import ProjectLimits, RunPlan
from tests.projects.compose.planning import bind, planned, written


def test_unsupported_compose_settings_are_replaced_with_safe_values(tmp_path):
    theirs = {
        "command": ["serve"], "restart": "always", "pull_policy": "always", "ports": [{"target": 80}],
        "logging": {"driver": "syslog"}, "labels": {"coreto.run": "other"}, "pids_limit": -1, "dns": ["192.0.2.1"],
        "container_name": "theirs", "ulimits": {"nproc": -1}, "env_file": ["a"], "memswap_limit": -1, "user": None,
        "environment": {"OWN": "1", "OF_THE_USER": None}, "networks": {"default": {"driver_opts": {"a": "b"}}},
    }  # fmt: skip
    assert written(planned(tmp_path, a=theirs))["services"]["theirs"] == {
        "command": ["serve"], "image": "any", "container_name": "run-theirs", "restart": "no", "pull_policy": "never",
        "labels": {"coreto.run": "run"}, "environment": {"PYTHONUNBUFFERED": "1", "OWN": "1"},
        "logging": {"driver": "json-file", "options": {"max-size": "20m", "max-file": "2"}},
        "mem_limit": 100 << 20, "memswap_limit": 100 << 20, "pids_limit": 50, "stop_grace_period": "0s",
        "volumes": [], "volumes_from": [], "depends_on": {}, "dns": ["10.0.0.2"], "dns_search": ["."],
        "networks": {"default": {"aliases": ["a", "group-a-1", "theirs"]}},
    }  # fmt: skip


@pytest.mark.parametrize(("asked", "mib"), [(10 << 20, 10), (10 << 30, 100), (-1, 100), (0, 100)])
def test_project_may_lower_its_memory_but_not_raise_it(tmp_path, asked, mib):
    deploy = {"resources": {"limits": {"memory": str(asked)}}}
    services = written(planned(tmp_path, a={"mem_limit": str(asked)}, b={"deploy": deploy}))["services"]
    assert [service["mem_limit"] for service in services.values()] == [mib << 20] * 2


def test_networks_volumes_and_secrets_are_private_to_the_run(tmp_path):
    top = {
        "networks": {"default": {"name": "of-the-user", "external": True}},
        "volumes": {"data": {"name": "of-the-user"}},
        "configs": {"text": {"name": "of-the-user", "content": "a"}},
    }
    file = written(planned(tmp_path, top=top, a={}))
    assert file["networks"] == {"default": {"name": "run-default", "external": True}}
    assert file["volumes"] == {"data": {"labels": {"coreto.run": "run"}}}
    assert file["configs"] == {"text": {"content": "a"}}


def test_plan_leaves_no_variables_for_compose_to_interpolate(tmp_path):
    assert written(planned(tmp_path, a={"command": "echo ${MARK}"}))["services"]["a"]["command"] == "echo $${MARK}"


def test_built_image_never_overwrites_a_users_image(tmp_path):
    built = {"image": "python:3.12", "build": {"context": str(tmp_path.resolve())}}
    plan = planned(tmp_path, a=built, b={"image": "python:3.12"})
    ((image, services),) = plan.builds.items()
    assert (image[:11], services, {one.image for one in plan.containers.values()}) == ("coreto-tap:", ["a"], {image})
    other = RunPlan({"services": {"a": built}}, tmp_path.resolve(), "run", tmp_path / "other", ProjectLimits())
    assert (other.builds.keys() & {image}, other.owner == plan.owner) == (set(), False)


def test_compose_bridge_network_mode_and_host_time_zone_mount_are_dropped(tmp_path):
    theirs = {"network_mode": "bridge", "volumes": [bind("/etc/localtime", "/etc/localtime")]}
    service = written(planned(tmp_path, a=theirs))["services"]["a"]
    assert ("network_mode" in service, list(service["networks"]), service["volumes"]) == (False, ["default"], [])


def test_compose_reference_to_a_scaled_service_resolves_to_its_first_container(tmp_path):
    sharing = {"network_mode": "service:b", "ipc": "service:b", "pid": "service:b", "volumes_from": ["b:ro"]}
    service = written(planned(tmp_path, a=sharing, b={"scale": 2}))["services"]["a"]
    assert [service[key] for key in sharing] == [*["service:b-1"] * 3, ["b-1:ro"]]
    with pytest.raises(ComposeError, match="no service named b"):
        written(planned(tmp_path, a=sharing))


def test_every_directory_leading_to_a_nested_bind_mount_gets_its_own_mount(tmp_path):
    top = tmp_path.resolve()
    plan = planned(
        top,
        top={"secrets": {"key": {"file": str(top / "key")}}},
        outer={"volumes": [bind(top, "/all", bind={"propagation": "rshared"})]},
        reader={"volumes": [bind(top, "/all", read_only=True)]},
        covered={"volumes": [bind(top, "/all"), {"type": "volume", "target": "/all/deep"}]},
        inner={"volumes": [bind(top / "deep/data", "/data")]},
    )
    mounts = {name: service["volumes"] for name, service in written(plan)["services"].items()}
    assert mounts["outer"] == [
        bind(top / path, f"/all/{path}".rstrip("/"), bind={"selinux": "z"}) for path in ("", "deep", "deep/data", "key")
    ]
    assert [mount["target"] for mount in mounts["reader"]] == ["/all"]
    assert [mount["target"] for mount in mounts["covered"]] == ["/all", "/all/deep", "/all/key"]


@pytest.mark.skipif(os.name != "posix", reason="links need special rights on Windows")
def test_links_are_resolved_once_before_a_container_can_change_them(tmp_path):
    top = tmp_path.resolve()
    (top / "link").symlink_to("data")
    plan = planned(top, top={"secrets": {"s": {"file": str(top / "link")}}}, a={"volumes": [bind(top / "link", "/d")]})
    (top / "link").unlink()
    (top / "link").symlink_to("..")
    file = written(plan)
    assert file["services"]["a"]["volumes"][0]["source"] == file["secrets"]["s"]["file"] == str(top / "data")


def test_container_count_is_limited_and_names_are_unique(tmp_path):
    for count in (0, 26):
        with pytest.raises(ComposeError, match=f"has {count} containers"):
            planned(tmp_path, a={"scale": count})
    with pytest.raises(ComposeError, match="has 26 containers"):
        planned(tmp_path, a={"scale": 26}, b={"scale": -5})
    plan = planned(tmp_path, a={"scale": 23}, b={"container_name": "a-1"}, coreto={})
    assert list(plan.containers)[-2:] == ["a-1-1", "coreto-1"]
    with pytest.raises(ComposeError, match="no service named c"):
        plan.add("c")
    assert [plan.add("a").number for _more in range(10)] == list(range(24, 34))
    with pytest.raises(ComposeError, match="No more containers"):
        plan.add("a")


def test_compose_network_with_a_static_address_keeps_its_configured_ip_range(tmp_path):
    pool = {"subnet": "172.28.0.0/16", "ip_range": "172.28.5.0/24"}
    top = {"networks": {"default": {"ipam": {"config": [pool | {"internal": "false"}, {"subnet": "fd00::/64"}]}}}}
    plan = planned(tmp_path, top=top, a={"networks": {"default": {"ipv4_address": "172.28.0.2"}}})
    assert plan.networks() == {"default": [pool]}


def test_plan_uses_only_features_that_the_engine_supports(tmp_path):
    services = {"a": {"depends_on": {"b": {"condition": "service_healthy"}}}, "b": {}}
    assert written(planned(tmp_path, **services))["services"]["a"]["depends_on"]["b"]["condition"] == "service_healthy"
    assert written(planned(tmp_path, **services), held=["b"])["services"]["a"]["depends_on"] == {}
    service = written(planned(tmp_path, EngineTraits(can_limit=False, checks_health=False), **services))["services"][
        "a"
    ]
    assert (service["depends_on"]["b"]["condition"], "mem_limit" in service) == ("service_started", False)


@pytest.mark.parametrize(
    ("own", "timeout", "start_period"),
    [({"timeout": "2s"}, "1m", "1m"), ({"timeout": "500ms", "start_period": "2m30s"}, "1m", "2m30s")],
)
def test_health_check_gets_at_least_a_minute(tmp_path, own, timeout, start_period):
    check = {"test": ["CMD", "true"], "retries": 5}
    service = {"image": "any", "networks": {"default": None}, "healthcheck": check | own}
    plan = RunPlan({"name": "group", "services": {"a": service}}, tmp_path, "run", tmp_path, ProjectLimits())
    written = json.loads(plan.run_file({"default": "10.0.0.2"}))["services"]["a"]
    assert written["healthcheck"] == check | {"timeout": timeout, "start_period": start_period}
