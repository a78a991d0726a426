"""Steps for what real lab machines have: host names, bad name servers, late networks, clones and network homes."""

import shutil
import signal
import subprocess
import time
from contextlib import contextmanager

from tests.networks.mishaps.machines import eventually, require
from tests.networks.mishaps.model import SETTLE_SECONDS, votes
from tests.networks.mishaps.steps import step

UNHARMED = "a newcomer never harms a running instance"
NO_DELAY = "a name lookup never delays the chat"
WRITES = 5
WRITE_SECONDS = 25.0
"""Time for a failover and `WRITES` messages on a busy machine. One blocked lookup alone takes 10 s."""
SFTP_FOLDERS = "/usr/lib/openssh:/usr/libexec/openssh:/usr/lib/ssh"


def _is_sound(lab):
    """Whether every voter runs and votes, so that whatever fails next is this step's doing."""
    statuses = lab.statuses()
    has_trouble = any(machine.is_full or machine.is_slow or machine.has_delays for machine in lab.members)
    return not has_trouble and all(votes(statuses.get(name, {})) for name in lab.voters)


def require_writes(lab, promise, evidence):
    deadline = time.monotonic() + WRITE_SECONDS
    for _ in range(WRITES):
        require(eventually(lab.write, deadline - time.monotonic()) and time.monotonic() < deadline, promise, evidence)


def _name_server_states(lab):
    has_majority_elsewhere = lab.has_teacher and lab.keeps_majority(lab.servers_on(lab.first))
    return ["slow", "dead"] if has_majority_elsewhere and _is_sound(lab) else []


@step(3, _name_server_states)
def bad_names(lab, state):
    """The other machines name the first one in --host. It stops, and the name server turns bad at the same time."""
    first = lab.first
    for machine in lab.members:
        if machine.runs and not machine.has_prompt:
            machine.command = ("server", "--host", first.name, "--name", machine.name)
            machine.start()
    if not eventually(lambda: _is_sound(lab), 2 * SETTLE_SECONDS):
        return
    lab.names.state = state
    first.note(f": the name server is {state}")
    first.stop(kills=True)
    require_writes(lab, NO_DELAY, f"a majority is running, and the name server is {state}")
    lab.names.state = "healthy"
    lab.start(first)


def _sound_members(lab):
    return [machine.name for machine in lab.members if machine.runs] if lab.has_teacher and _is_sound(lab) else []


@step(2, _sound_members)
def late_network(lab, name):
    """A machine starts before its network is up, and the router never answers a question about a name."""
    machine = lab.machines[name]
    machine.stop()
    lab.names.state = "dead"
    with machine.offline():
        lab.start(machine)
        require(machine.runs, "starting offline works", machine.unread)
    require_writes(lab, NO_DELAY, f"{name} started before its network")
    lab.names.state = "healthy"


def _spare_machine(lab):
    return next((machine for machine in lab.machines.values() if not machine.command and not machine.is_full), None)


def _originals(lab):
    """The machines with a voter, in a lab that needs more than that machine."""
    if _spare_machine(lab) is None or not _is_sound(lab):
        return []
    return [one.name for one in lab.members if lab.servers_on(one) & lab.voters and lab.voters - lab.servers_on(one)]


@step(3, _originals)
def clone(lab, name):
    original, spare = lab.machines[name], _spare_machine(lab)
    folder = lab.new_folder("clone")
    spare.note(f": {folder} is an image of {original.data} on {name}")
    original.signal(signal.SIGSTOP)  # an image is taken in an instant
    shutil.copytree(original.home / original.data, spare.home / folder)
    original.signal(signal.SIGCONT)
    _start_newcomer(lab, original, spare, folder)
    shutil.rmtree(spare.home / folder)


def _homes(lab):
    return [f"{name} {command}" for name in _originals(lab) for command in ("start", "backup")]


@step(3, _homes)
def shared_home(lab, name, command):
    """Another machine has the folder through sshfs, where it doesn't see this machine's locks."""
    original, spare = lab.machines[name], _spare_machine(lab)
    folder = lab.new_folder("shared")
    spare.note(f": {folder} is {original.data} of {name}, through sshfs")
    with mounted(original.home / original.data, spare.home / folder):
        if command == "start":
            _start_newcomer(lab, original, spare, folder)
        else:
            is_done, said = spare.run("backup", lab.new_folder("copy"), "--data", folder, checks_files=False)
            require(not is_done, UNHARMED, f"the backup of a running folder was not refused: {said}")
            _require_unharmed(lab, original)


def _start_newcomer(lab, original, spare, folder):
    former_data = spare.data
    spare.command, spare.data = original.command, folder
    spare.start()
    is_refused = eventually(lambda: not spare.runs, SETTLE_SECONDS)
    said = spare.unread
    spare.stop()
    spare.mark_read()
    spare.command, spare.data = (), former_data
    require(is_refused, UNHARMED, f"a second {original.name} was not refused: {said}")
    _require_unharmed(lab, original)


def _require_unharmed(lab, original):
    require_writes(lab, UNHARMED, "nobody can write")
    require(eventually(lambda: _is_sound(lab), SETTLE_SECONDS), UNHARMED, original.unread)


@contextmanager
def mounted(source, target):
    target.mkdir()
    pipe = target.with_suffix(".sh")  # in place of ssh, so that no network is used
    pipe.write_text(f"#!/bin/sh\nexec {shutil.which('sftp-server', path=SFTP_FOLDERS)}\n")
    pipe.chmod(0o755)
    with subprocess.Popen(["sshfs", "-f", "-o", f"ssh_command={pipe}", f"127.0.0.1:{source}", target]) as sshfs:
        try:
            assert eventually(target.is_mount, SETTLE_SECONDS), "sshfs does not mount"
            yield
        finally:
            subprocess.run(["umount", "--lazy", target], check=False)
            sshfs.terminate()
    target.rmdir()
    pipe.unlink()
