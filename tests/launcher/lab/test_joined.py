"""Servers that joined a cluster from another process: one journal, and faults that reach them."""

import time
from contextlib import closing, suppress

import pytest

from coreto.cli.launch.role_options import own_routing_id
from coreto.client.chat import NetworkChat
from coreto.client.errors import ClientError, RefusedError
from coreto.faults.links import Heal, Inject, Partition
from coreto.faults.roles import FillDisk, Kill, Pause, Restart, Resume, Skew
from coreto.journal.events import (
    ClockSet,
    FaultChanged,
    Halted,
    PreVoteStarted,
    Received,
    RoleChanged,
    RoleEnded,
    RoleStarted,
)
from coreto.launcher.admin.control_client import ControlClient, RemoteJournalClient
from coreto.launcher.config import addresses as ports
from coreto.launcher.data.key_file import own_key
from tests.support.cluster import Cluster
from tests.support.explanations import why_coordinator
from tests.support.roles import Role
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

LEARNERS = ("away-2", "away-3")
CLOCK_ERROR = 0.1
"""Seconds by which the times of two programs on this machine may differ in the journal."""


class Room:
    """`coreto up` with one server, and two windows with `coreto server`."""

    def __init__(self, cluster, folder):
        self.control = ControlClient(folder / "data" / "control.json")
        self.elsewhere = RemoteJournalClient(f"tcp://127.0.0.1:{cluster.base_port + ports.JOURNAL}")
        key, there = own_key(folder / "data"), {name: cluster.ready[name] for name in ("broker", "proxy", "reference")}
        self.chat = NetworkChat(**there, key=lambda: key, name=own_routing_id)
        flags = ("--base-port", str(cluster.base_port), "--join", key.code, "--lang", "en")
        self.start = lambda name: Role(folder, name, "server", "--name", name, "--data", folder / name, *flags)
        self.roles = {name: self.start(name) for name in LEARNERS}

    def promote(self, name):
        """Turn a learner into a voter, once it has caught up."""

        def is_promoted():
            try:
                return name in self.chat.promote(name)[1].voters
            except ClientError:
                return False

        wait_until(is_promoted, f"{name} votes")

    def states(self):
        """Return the state of each role into which faults can be injected."""
        return {role.name: role.state for role in self.control.in_force().roles}


@pytest.fixture(scope="module")
def room(tmp_path_factory):
    folder = tmp_path_factory.mktemp("room")
    flags = ("--servers", "1", "--listen", "0.0.0.0", "--advertise", "127.0.0.1")
    with Cluster(folder, "--data", folder / "data", "--journal", folder / "journal.jsonl", *flags) as cluster:
        made = Room(cluster, folder)
        with closing(made.chat):
            try:
                wait_until(lambda: set(LEARNERS) <= made.states().keys(), "both servers report")
                yield made
                assert made.roles["away-3"].end() == 0, made.roles["away-3"].errors()
            finally:
                for role in made.roles.values():
                    role.close()
        assert cluster.end() == 0


def last(room, kind, **fields):
    """Return the last event of a kind with these fields, None if there is none."""
    matches = lambda event: all(getattr(event, key) == value for key, value in fields.items())  # noqa: E731
    found = [event for event in room.control.events() if isinstance(event, kind) and matches(event)]
    return found[-1] if found else None


def coordinator(room):
    """Return the event with which the present coordinator was established."""
    return last(room, RoleChanged, state="coordinator")


def test_events_that_explain_an_election_are_the_same_on_both_machines(room):
    for name in LEARNERS:
        room.promote(name)
    room.control.ask(Kill("s1"))
    wait_until(lambda: coordinator(room).name in LEARNERS, "a joined server took over")
    winner, events = coordinator(room), room.control.events()
    sentence, chain = why_coordinator(events)
    assert sentence.startswith(f"{winner.name} is the coordinator, in epoch {winner.epoch}")
    assert {event.lane for event in chain} & set(LEARNERS)
    moment = events[-1].time
    wait_until(
        lambda: room.elsewhere.events(until=moment) == room.control.events(until=moment),
        "every window has the same events",
    )
    room.control.ask(Restart("s1"))


def test_terminal_of_a_joined_server_shows_its_election(room):
    room.roles[coordinator(room).name].wait_said("was elected")


def test_coordinator_on_another_machine_is_killed_and_started_again(room):
    former = coordinator(room)
    room.control.ask(Kill(former.name))
    assert room.states()[former.name] == "killed"
    wait_until(lambda: coordinator(room).name != former.name, "another server took over")
    successor = coordinator(room)
    assert (successor.epoch, successor.epoch_id) > (former.epoch, former.epoch_id)
    assert last(room, RoleEnded, name=former.name).reason == "killed"
    room.control.ask(Restart(former.name))
    assert room.states()[former.name] == "running"
    assert last(room, RoleStarted, name=former.name)
    assert f"/restart {former.name}" in room.roles[former.name].errors()


def test_joined_servers_are_not_among_the_launchers_own_roles(room):
    for journal in (room.control, room.elsewhere):
        assert room.states().keys() - set(journal.in_force().local_names) == set(LEARNERS)


def test_joined_server_can_be_paused(room):
    room.control.ask(Pause("away-2"))
    assert room.states()["away-2"] == "paused"
    room.control.ask(Resume("away-2"))
    assert room.states()["away-2"] == "running"


def test_clock_of_a_joined_server_can_be_made_to_jump(room):
    room.control.ask(Skew("away-2", 5.0))
    wait_until(lambda: last(room, ClockSet, name="away-2"), "the server reports the jump")


def test_joined_servers_can_be_cut_off_from_each_other(room):
    cut = Partition("away-2", "away-3"), Partition("away-3", "away-2")
    room.control.ask(Inject(cut))
    since = time.time() + CLOCK_ERROR

    def heard():
        events = room.control.events(traffic=True, since=since)
        return [event for event in events if isinstance(event, Received) and {event.lane, event.peer} == set(LEARNERS)]

    begun = last(room, FaultChanged, fault="cut").time
    wait_until(lambda: last(room, PreVoteStarted).time > begun, "one of them misses the coordinator")
    assert not heard()
    room.control.ask(Heal())
    wait_until(heard, "they hear each other")


def fill_disk(room, name):
    """Write until a server halts on an injected full disk."""
    former_halt = last(room, Halted, name=name)
    room.control.ask(FillDisk(name))

    def has_halted():
        with suppress(ClientError):
            room.chat.login("ana")
        return last(room, Halted, name=name) != former_halt

    wait_until(has_halted, "it halts")


def test_restart_clears_an_injected_disk_full_fault(room):
    def advice_count():
        return room.roles["away-2"].errors().count("type /restart away-2 there")

    former_count = advice_count()
    fill_disk(room, "away-2")
    wait_until(lambda: advice_count() > former_count, "its program waits for /restart")
    room.control.ask(Restart("away-2"))
    assert room.states()["away-2"] == "running"


def test_journal_records_a_manual_restart_of_a_halted_server(room):
    """The web interface would show it as down for ever."""
    fill_disk(room, "away-2")
    room.roles["away-2"].end()
    wait_until(lambda: "away-2" not in room.states(), "it said goodbye")
    former_start = last(room, RoleStarted, name="away-2")
    room.roles["away-2"] = room.start("away-2")
    wait_until(lambda: last(room, RoleStarted, name="away-2") != former_start, "the journal has its start")


def test_stopped_server_is_no_longer_listed_as_a_role(room):
    assert room.roles["away-2"].end() == 0
    wait_until(lambda: "away-2" not in room.states(), "it said goodbye")


def test_joined_server_cannot_be_restarted_with_a_blank_disk(room):
    with pytest.raises(RefusedError, match="coreto reset"):
        room.control.ask(Restart("away-3", blank_disk=True))
    assert room.states()["away-3"] == "running"
