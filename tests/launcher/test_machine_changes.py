"""Changes of the machine that a cluster reports."""

import time

import pytest

from coreto.journal.events import AddressChanged, ClockJumped, DiskRoom
from coreto.launcher.monitoring.host_monitor import DISK_FULL_BYTES, DISK_LOW_BYTES, HostMonitor
from coreto.launcher.monitoring.notices import notice
from tests.support.addresses import pretend_addresses
from tests.support.plain import PlainClient
from tests.support.running import plan, running
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

HOME, CAFE = "10.0.0.5", "192.168.7.9"


class Machine:
    """A fake machine whose address and disk space the test changes."""

    def __init__(self, tmp_path, monkeypatch, *, host=HOME, follows=True):
        self.hosts = {HOME}
        self.free = 2 * DISK_LOW_BYTES
        pretend_addresses(monkeypatch, lambda: dict.fromkeys(self.hosts, "eth0"))
        self.around = HostMonitor("cluster", tmp_path, host, follows, find_free=lambda _folder: self.free)
        self._now = time.monotonic()

    def poll(self):
        self._now += 1.0
        return self.around.poll(self._now)


@pytest.fixture
def machine(tmp_path, monkeypatch):
    return Machine(tmp_path, monkeypatch)


def test_nothing_is_reported_if_the_machine_has_not_changed(machine):
    assert [machine.poll() for _second in range(5)] == [[]] * 5


def test_sleep_of_the_machine_is_reported_once(machine, monkeypatch):
    awake = time.time
    monkeypatch.setattr("time.time", lambda: awake() + 8 * 3600)
    (event,) = machine.poll()
    assert isinstance(event, ClockJumped)
    assert "jumped forward by 8 h" in notice(event)
    assert machine.poll() == []


def test_new_address_of_the_machine_is_reported_once_and_replaces_the_old_one(machine):
    machine.hosts = {CAFE}
    assert machine.poll() == [AddressChanged(role="cluster", former=HOME, host=CAFE)]
    assert machine.poll() == []
    assert machine.around.warnings == {}
    machine.hosts = {HOME}
    assert machine.poll() == [AddressChanged(role="cluster", former=CAFE, host=HOME)]


def test_warning_about_a_lost_network_lasts_until_the_network_returns(machine):
    machine.hosts = set()
    assert machine.poll() == [AddressChanged(role="cluster", former=HOME, host="")]
    assert "address" in machine.around.warnings
    assert machine.poll() == []
    machine.hosts = {HOME}
    (event,) = machine.poll()
    assert notice(event) == f"Other machines can reach this one at {HOME} again."
    assert machine.around.warnings == {}


def test_address_is_found_after_a_start_without_a_network(tmp_path, monkeypatch):
    machine = Machine(tmp_path, monkeypatch, host="laptop")
    machine.hosts = set()
    assert machine.poll() == []
    machine.hosts = {CAFE}
    assert machine.poll() == [AddressChanged(role="cluster", former="laptop", host=CAFE)]
    assert machine.poll() == []


def test_address_change_warns_if_the_cluster_still_listens_on_the_old_address(tmp_path, monkeypatch):
    machine = Machine(tmp_path, monkeypatch, follows=False)
    machine.hosts = {CAFE}
    (event,) = machine.poll()
    assert "--listen 0.0.0.0" in notice(event)
    assert machine.around.warnings == {"address": event}
    assert machine.poll() == []


def test_disk_that_is_filling_up_is_reported_early_and_again_when_almost_full(machine):
    states = []
    for free in (DISK_LOW_BYTES - 1, DISK_LOW_BYTES + 1, DISK_FULL_BYTES - 1, DISK_FULL_BYTES + 1, DISK_LOW_BYTES * 2):
        machine.free = free
        states += [event.state for event in machine.poll() if isinstance(event, DiskRoom)]
    assert states == ["low", "full", "fine"]
    assert machine.around.warnings == {}


def test_warning_about_a_full_disk_names_the_folder_and_the_remedy(machine, tmp_path):
    machine.free = 80 * 1024**2
    (event,) = machine.poll()
    almost_full = f"The disk that holds {tmp_path} is almost full (80 MB free)"
    assert notice(event) == f"{almost_full}: free some space now, or the servers will stop."


def test_running_cluster_adopts_the_current_time_after_the_machine_slept(monkeypatch):
    awake = time.time
    with running(plan("inproc")) as cluster, PlainClient(cluster.context, cluster.broker) as client:
        client.write("login", user="ana")
        monkeypatch.setattr("time.time", lambda: awake() + 8 * 3600)

        def is_stored_with_the_current_time():
            client.write("message", src="ana", dst="ana", message="bom dia")
            stored = client.ask("history", user="ana")["messages"][-1]
            return abs(stored["timestamp"] - time.time()) < 60

        wait_until(is_stored_with_the_current_time, "a new message has the current time")
