"""The firewall rules in each container, on an engine that only keeps them."""

from coreto.faults.links import Partition
from coreto.projects.compose.link_faults import Firewalls
from tests.projects.compose.planning import planned


class KeepingRules:
    def __init__(self):
        self.scripts = {}
        """The latest script for `nft`, by the name of the container."""

    def run(self, *arguments, feed):
        (network,) = (argument for argument in arguments if argument.startswith("--network="))
        self.scripts[network.removeprefix("--network=container:")] = feed.decode()


def test_partition_still_holds_after_a_container_restarts(tmp_path):
    engine, plan = KeepingRules(), planned(tmp_path, alfa={}, beta={})
    firewalls = Firewalls(engine, plan, "run")
    faults = Partition.read("alfa | beta")
    addresses = {"alfa": ["10.0.0.3"], "beta": ["10.0.0.4"]}
    firewalls.apply(faults, addresses)
    del engine.scripts[plan.docker_name("beta")]  # a container starts without rules
    firewalls.forget("beta")
    firewalls.apply(faults, addresses)
    assert "ip daddr 10.0.0.3 drop" in engine.scripts.get(plan.docker_name("beta"), "")
