"""The worked solutions run unchanged on real sockets, with the driver that students copy."""

import json
import subprocess
from contextlib import ExitStack

import msgpack
import pytest
import zmq

from tests.support.exercises import SOLUTIONS
from tests.support.ports import free_port
from tests.support.program import PYTHON
from tests.support.waiting import wait_until

NODES = (1, 2, 3)


class RealNodes:
    """Three processes of the driver."""

    def __init__(self, folder, cleanup):
        self.addresses = [f"tcp://127.0.0.1:{free_port()}" for _node in NODES]
        self._folder = folder
        self._cleanup = cleanup
        self._processes = {}

    def start(self, file, node):
        command = [PYTHON, SOLUTIONS / "zmq_driver.py", SOLUTIONS / file, str(node), *self.addresses]
        with (self._folder / f"{node}.jsonl").open("w") as output:
            process = self._cleanup.enter_context(subprocess.Popen(command, cwd=self._folder, stdout=output))
        self._cleanup.callback(process.kill)
        self._processes[node] = process

    def kill(self, node):
        self._processes[node].kill()
        self._processes[node].wait()

    def reports(self, node):
        complete_lines = (self._folder / f"{node}.jsonl").read_text("utf-8").split("\n")[:-1]
        return [json.loads(line) for line in complete_lines]

    def wait_for_coordinator(self, nodes):
        """Return the report on which these nodes agree, once it names one of them."""
        agreed_reports = []

        def agree():
            last_reports = [self.reports(node)[-1:] for node in nodes]
            agreed_reports[:] = last_reports[0]
            is_unanimous = all(report == agreed_reports for report in last_reports)
            return is_unanimous and agreed_reports and agreed_reports[0]["coordinator"] in nodes

        wait_until(agree, f"a coordinator among {nodes}")
        return agreed_reports[0]


@pytest.fixture
def real_nodes(tmp_path):
    with ExitStack() as cleanup:
        yield RealNodes(tmp_path, cleanup)


def test_killed_winner_of_the_election_is_replaced_in_a_later_epoch(real_nodes):
    for node in NODES:
        real_nodes.start("majority_election.py", node)
    first = real_nodes.wait_for_coordinator(NODES)
    real_nodes.kill(first["coordinator"])
    second = real_nodes.wait_for_coordinator([node for node in NODES if node != first["coordinator"]])
    assert second["epoch"] > first["epoch"]


def test_killed_node_continues_with_the_clock_that_it_stored(real_nodes):
    for clock in (1, 2):
        real_nodes.start("lamport.py", 1)
        with zmq.Context() as context, context.socket(zmq.PUSH) as client:
            client.linger = 0
            client.connect(real_nodes.addresses[0])
            client.send(msgpack.packb([0, {"to": 2, "text": "oi"}]))
            wait_until(lambda: real_nodes.reports(1), "the report of the send")
        assert real_nodes.reports(1) == [{"sent": "oi", "clock": clock}]
        real_nodes.kill(1)
