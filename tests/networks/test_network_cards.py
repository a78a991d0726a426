"""Which of its addresses a laptop shows in invitations after a restart."""

import subprocess

import pytest

pytestmark = pytest.mark.timeout(300)


def add_card(machine, name, address):
    lines = f"link add {name} type veth peer name {name}p\naddr add {address}/24 dev {name}\n"
    lines += f"link set {name} up\nlink set {name}p up\n"
    subprocess.run([*machine.hosts.command(machine.name), "ip", "-batch", "-"], input=lines, text=True, check=True)


def invited_host(room, choice=""):
    teacher = room.start_teacher("--listen", "0.0.0.0")
    teacher.shows("You are in geral")
    host = teacher.type(f"/invite terminal {choice}", r"coreto chat --host ([\d.]+)\s")[1]
    teacher.end()
    return host


@pytest.mark.nightly("what a laptop remembers shows only over four starts, each with other network cards")
def test_chosen_card_is_remembered_but_not_a_virtual_one_that_was_used_offline(room):
    laptop = room.first
    add_card(laptop, "vboxnet0", "192.168.56.1")
    laptop.hosts.unplug(laptop.name)
    assert invited_host(room) == "192.168.56.1"
    laptop.hosts.plug(laptop.name)
    assert invited_host(room) == laptop.address
    add_card(laptop, "eth7", "10.88.0.5")
    assert invited_host(room, "10.88.0.5") == "10.88.0.5"
    assert invited_host(room) == "10.88.0.5"
