"""The worked solutions run unchanged on real sockets, with the driver that students copy."""

import json
import subprocess
import time
from contextlib import ExitStack

import pytest

from tests.support.exercises import SOLUTIONS
from tests.support.ports import accepts, free_port
from tests.support.program import PYTHON
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

NODES = (1, 2, 3)


class RealNodes:
    """Three processes of the driver."""

    def __init__(self, folder, cleanup):
        self.addresses = [f"tcp://127.0.0.1:{free_port()}" for _node in NODES]
        self._folder = folder
        self._cleanup = cleanup
        self._processes = {}

    def start(self, file, node, *flags):
        command = [PYTHON, SOLUTIONS / "zmq_driver.py", SOLUTIONS / file, str(node), *self.addresses, *flags]
        with (self._folder / f"{node}.jsonl").open("w") as output:
            process = self._cleanup.enter_context(subprocess.Popen(command, cwd=self._folder, stdout=output))
        self._cleanup.callback(process.kill)
        self._processes[node] = process

    def kill(self, node):
        self._processes[node].kill()
        self._processes[node].wait()

    def request(self, nodes, *fields):
        """Run the client; return its exit status and its errors."""
        command = [PYTHON, "-B", SOLUTIONS / "zmq_client.py", *fields, *(self.addresses[node - 1] for node in nodes)]
        finished = subprocess.run(command, capture_output=True, text=True, check=False)
        return finished.returncode, finished.stderr

    def wait_until_listening(self, nodes):
        wait_until(lambda: all(accepts(int(self.addresses[node - 1].split(":")[2])) for node in nodes), "they listen")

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
        real_nodes.wait_until_listening([1])
        assert real_nodes.request([1], "to=2", "text=oi") == (0, "")
        wait_until(lambda: real_nodes.reports(1), "the report of the send")
        assert real_nodes.reports(1) == [{"sent": "oi", "clock": clock}]
        real_nodes.kill(1)


def test_message_to_a_node_that_is_down_is_lost(real_nodes):
    real_nodes.start("lamport.py", 1)
    real_nodes.wait_until_listening([1])
    status, errors = real_nodes.request([1, 2], "to=2", "text=early")
    assert (status, errors.strip()) == (1, f"No node listens at {real_nodes.addresses[1]}.")
    wait_until(lambda: real_nodes.reports(1), "the report of the send")
    real_nodes.start("lamport.py", 2)
    real_nodes.wait_until_listening([2])
    wait_until(lambda: real_nodes.request([1], "to=2", "text=late") and real_nodes.reports(2), "a receipt")
    assert real_nodes.reports(2)[0]["received"] == "late"


def test_skewed_clocks_are_brought_together(real_nodes):
    for node, skew in zip(NODES, (0, 3000, 9000), strict=True):
        real_nodes.start("berkeley.py", node, "--skew", str(skew))
    real_nodes.wait_until_listening(NODES)

    def are_together():
        real_nodes.request(NODES, "type=time")
        leads = [report["time"] - time.time() for node in NODES for report in real_nodes.reports(node)[-1:]]
        return len(leads) == len(NODES) and max(leads) - min(leads) < 100 and min(leads) > 1000

    wait_until(are_together, "all clocks show an average")


def test_client_message_appears_in_every_nodes_chat(real_nodes):
    for node in NODES:
        real_nodes.start("replicated_chat.py", node)
    real_nodes.wait_until_listening(NODES)

    def is_confirmed():
        real_nodes.request(NODES, "text=1")
        return any({"confirmed": "1"} in real_nodes.reports(node) for node in NODES)

    wait_until(is_confirmed, "a node confirms the text")
    wait_until(lambda: all({"chat": ["1"]} in real_nodes.reports(node) for node in NODES), "every node shows it")
