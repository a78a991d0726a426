"""The commands that wall a project in, given to an engine that only notes them."""

import pytest

from coreto.projects.compose.engine import ComposeError
from coreto.projects.compose.engine_traits import EngineTraits
from coreto.projects.compose.network import Networks
from coreto.projects.compose.plan import ProjectLimits, RunPlan


class Noting:
    def __init__(self, traits, failing=""):
        self.traits, self.failing, self.commands = traits, failing, []

    def run(self, *arguments):
        self.commands.append(" ".join(arguments))
        if arguments[0] == self.failing:
            raise ComposeError("failed")

    def inspect(self, _container):
        return [{"NetworkSettings": {"Networks": {"run-own": {"IPAddress": "172.28.255.254"}}}}]


def created(engine, folder):
    model = {
        "name": "group",
        "services": {"a": {"image": "any", "networks": {"own": {"ipv4_address": "172.28.0.2"}}}},
        "networks": {"own": {"ipam": {"config": [{"subnet": "172.28.0.0/16", "ip_range": "172.28.5.0/24"}]}}},
    }
    Networks(engine, RunPlan(model, folder, "run", folder, ProjectLimits()), "run").create()
    return engine.commands


def test_docker_bridge_has_no_external_route_or_address(tmp_path):
    network, _visitor = created(Noting(EngineTraits()), tmp_path)
    wanted = {"--internal", "--opt=com.docker.network.bridge.inhibit_ipv4=true", "--ip-range=172.28.5.0/24"}
    assert wanted <= set(network.split())


def test_rootful_podman_runs_only_behind_a_firewall(tmp_path):
    network, _visitor, wall, _look = created(Noting(EngineTraits(name="Podman")), tmp_path)
    assert ("--internal" in network, "inhibit_ipv4" in network) == (True, False)
    assert ("flags owner" in wall, 'iifname "corun-0" drop' in wall) == (True, True)
    with pytest.raises(ComposeError, match="cannot isolate the project"):
        created(Noting(EngineTraits(name="Podman"), failing="exec"), tmp_path)
