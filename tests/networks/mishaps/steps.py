"""What can happen to a lab. A step is a line of words: the name of a function here, and its arguments."""

import itertools
import random
import re
import shutil
import time
from collections.abc import Callable
from typing import NamedTuple

from coreto.net.security import make_key
from tests.networks.mishaps.advice import ADVICE, follow_advice, make_whole
from tests.networks.mishaps.machines import BROKER_PORT, SECONDS, eventually, require
from tests.networks.mishaps.model import SETTLE_SECONDS
from tests.networks.mishaps.screens import compare_screens
from tests.networks.mishaps.teacher import DONE, UP

PAGE_BYTES = 4096
REPEATABLE = ("blank_disk", "reset", "damage", "reimage", "promote", "remove")
"""The steps whose work goes on in the cluster after the command has returned."""
POLL_SECONDS = 0.02
PORTS = {
    "all": "1-65535",
    "broker": "5555-5556",
    "proxy": "5557-5558",
    "reference": "5559-5560, 6559-6560",
    "servers": "5601-5649, 6601-6649",
}
FAULT_SECONDS = 12.0
"""A fault that a step ends by itself lasts at least this long: longer than any silence that Coreto overlooks."""
SAME_TARGET = 0.7
"""The probability that a step keeps a target of the previous one, if it can."""
SLOW_STEPS = ("lose_majority", "copy_folder", "repeat", "delay", "firewall", "inject", "bad_names", "late_network")
"""The steps that can take half a minute each. `scripts/mishaps` draws them, and the test of every commit does not."""
OUTAGE_STEPS = ("firewall", "inject", "stop", "kill", "start", "advice", "write", "new_address")


class Kind(NamedTuple):
    weight: float
    choices: Callable
    """Returns the arguments that are possible in a lab now, each as a string of words."""
    perform: Callable


KINDS = {}


def step(weight, choices):
    return lambda perform: KINDS.setdefault(perform.__name__, Kind(weight, choices, perform))


def draw(lab, seed, previous, left_out=()):
    """Choose a step. Each candidate has its own random number, so a seed rarely depends on the timing of a run.

    Faults hide where two mishaps meet, so a step tends to hit a machine or server that the `previous` one has named.
    """
    kinds = {name: kind for name, kind in KINDS.items() if name not in left_out}
    possible = {name: choices for name, kind in kinds.items() if (choices := kind.choices(lab))}
    name = min(possible, key=lambda name: random.Random(f"{seed} {name}").expovariate(KINDS[name].weight))
    choices = [choice.split() for choice in possible[name]]
    if random.Random(seed).random() < SAME_TARGET:
        targets = (lab.machines.keys() | lab.places.keys()) & set(previous.split())
        choices = [words for words in choices if targets.intersection(words)] or choices
    return " ".join([name, *min(choices, key=lambda words: _lots(seed, words))])


def _lots(seed, words):
    """Return a random number for each word, so that a step with many variants is repeated no more than the others."""
    return [random.Random(f"{seed} {words[: end + 1]}").random() for end in range(len(words))]


def perform(lab, line):
    """Carry out a step. In a shortened sequence it may be impossible, and is then skipped."""
    name, _space, words = line.partition(" ")
    if words in KINDS[name].choices(lab):
        lab.counts[name] += 1
        KINDS[name].perform(lab, *words.split())
        lab.check()
        compare_screens(lab)


def _members(test=lambda lab, machine: True):
    return lambda lab: [machine.name for machine in lab.members if test(lab, machine)]


def _when(test):
    return lambda lab: [""] if test(lab) else []


def _crossed(choices, *variants):
    return lambda lab: [f"{choice} {variant}" for choice in choices(lab) for variant in variants]


def _expendable(lab):
    """The servers without whose data a majority is left. Only `lose_majority` wipes more."""
    # Exempt by operations.md: "Don't wipe another server until `/status` shows that all have the full log."
    names = [name for name, machine in sorted(lab.places.items()) if machine.server_file(name).exists()]
    return [name for name in names if lab.keeps_majority([name])]


def _without_prompt(lab):
    return [name for name, machine in lab.machines.items() if lab.has_teacher and not machine.has_prompt]


def _may_join(lab):
    return [name for name in _without_prompt(lab) if not lab.machines[name].runs]


# Every day.


@step(1, _when(lambda lab: lab.has_teacher))
def write(lab):
    lab.first.note(": somebody writes ten messages")
    all(lab.write(through_broker=True) for _ in range(10))


@step(1.5, _members(lambda lab, machine: machine.runs))
def stop(lab, name):
    lab.machines[name].stop()


@step(1.5, _members(lambda lab, machine: machine.runs))
def kill(lab, name):
    lab.machines[name].stop(kills=True)


@step(8, _members(lambda lab, machine: not machine.runs and not machine.unread))
def start(lab, name):
    lab.start(lab.machines[name])


def _advice_shown(lab):
    return {(one.name, found[0]) for one in lab.members for found in re.finditer("|".join(ADVICE), one.unread)}


@step(8, _when(lambda lab: _advice_shown(lab) - lab.needless_advice))
def advice(lab):
    lab.needless_advice = set() if follow_advice(lab) else _advice_shown(lab)


# Members.


@step(3, _may_join)
def join(lab, name):
    lab.join(lab.machines[name])


@step(1.5, _crossed(_without_prompt, "mistyped", "foreign"))
def wrong_code(lab, name, how):
    """Afterwards the machine goes on with its usual command, as if nothing had happened."""
    machine, code = lab.machines[name], make_key().code
    machine.stop()
    former_command, former_data, before = machine.command, machine.data, machine.fingerprint()
    if not lab.join(machine, code if how == "foreign" else code[:-1]):
        return
    require(not lab.statuses().get(name, {}).get("quorum"), "only the join code admits a server", name)
    machine.stop()
    if how == "mistyped":
        machine.require_unchanged(before)
    else:
        # A well-formed code is not refused: the server runs, and counts that start in its file. Its keys must stay.
        # Exempt by lab.md: "is cut off: it has had no contact with a coordinator"
        machine.require_same_keys(before)
    machine.command, machine.data = former_command, former_data
    machine.mark_read()


@step(5, lambda lab: sorted(lab.places.keys() - (lab.voters - lab.wiped)) if lab.has_teacher else [])
def promote(lab, name):
    lab.change_vote("promote", name)


@step(1.5, lambda lab: sorted(lab.voters) if lab.has_teacher else [])
def remove(lab, name):
    lab.change_vote("remove", name)


def _may_take_over(lab):
    running = [name for name, machine in lab.places.items() if machine.runs and machine is not lab.first]
    # Exempt by operations.md: "A takeover requires a coordinator."
    if not lab.codes or not lab.is_majority(running):
        return []
    return [name for name, one in lab.machines.items() if not one.runs and (one.has_prompt or not one.command)]


@step(12, lambda lab: [] if lab.has_teacher else _may_take_over(lab))
def take_over(lab, name):
    lab.take_over(lab.machines[name])


@step(2, lambda lab: _may_take_over(lab) if lab.has_teacher else [])
def take_over_from_running(lab, name):
    former = lab.first
    if lab.take_over(lab.machines[name]):
        has_stepped_down = eventually(lambda: not former.listeners([BROKER_PORT]), SECONDS / 3)
        require(has_stepped_down, "a lab has one first machine", f"{former.name} still runs its broker")


# Disks.


@step(1.5, lambda lab: _expendable(lab) if lab.has_teacher else [])
def blank_disk(lab, name):
    # The command is refused for a server on another machine.
    # Exempt by lab.md: "A fault affects only the server, and nothing else on its machine."
    if "done" in lab.first.type(f"/restart {name} --blank-disk") or lab.places[name] is lab.first:
        lab.wiped.add(name)


@step(2, _crossed(_expendable, "overwritten", "truncated", "deleted"))
def damage(lab, name, how):
    machine = lab.places[name]
    machine.stop()
    file = machine.server_file(name)
    machine.note(f": {file.relative_to(machine.home)} is {how}")
    file.with_name("server.db-wal").unlink(missing_ok=True)
    with file.open("r+b") as opened:
        size = file.stat().st_size
        opened.write(b"U" * min(size, 2 * PAGE_BYTES)) if how == "overwritten" else opened.truncate(size // 2)
    if how == "deleted":
        file.unlink()
    lab.wiped.add(name)
    lab.start(machine)


@step(1, _members(lambda lab, machine: not machine.is_full))
def full_disk(lab, name):
    lab.machines[name].set_full(True)


def _forget_machine(lab, machine):
    machine.reimage()
    for server in lab.servers_on(machine):
        lab.wiped.add(server)
        del lab.places[server]


@step(2.5, _crossed(_members(lambda lab, one: lab.keeps_majority(lab.servers_on(one))), "same-address", "new-address"))
def reimage(lab, name, where):
    machine = lab.machines[name]
    _forget_machine(lab, machine)
    if where == "new-address":
        machine.readdress()
    if machine is lab.first:
        lab.first = None
    lab.join(machine)


def _may_lose_majority(lab):
    """Whether the first machine has a voter with its data, and at least half of the voters are joined servers."""
    joined_voters = lab.voters & lab.machines.keys()
    own_voters = (lab.servers_on(lab.first) & lab.voters) - lab.wiped
    return lab.has_teacher and own_voters and 2 * len(joined_voters) >= len(lab.voters)


@step(0.7, _when(_may_lose_majority))
def lose_majority(lab):
    """Reimage all other machines of a whole lab, start them as the manual says, and do what /status advises."""
    make_whole(lab)
    if not _may_lose_majority(lab):
        return
    first = lab.first
    for machine in lab.members:
        if machine is not first:
            _forget_machine(lab, machine)
    for name in sorted(lab.voters & lab.machines.keys()):
        lab.join(lab.machines[name])
    advice_pattern = "came back without (?:its|their) data.*coreto recover"
    is_advised = eventually(lambda: re.search(advice_pattern, str(first.type("/status"))), SECONDS / 3)
    require(is_advised, "a machine that knows why nobody can write says so", "/status names no lost disks")
    require(lab.recover(first), "an advised command works", "recover")


def _machines_for_a_copy(lab):
    if not lab.has_teacher or not lab.codes or not lab.keeps_majority(lab.servers_on(lab.first)):
        return []
    return [name for name, machine in lab.machines.items() if not machine.command and not machine.is_full]


@step(1, _machines_for_a_copy)
def copy_folder(lab, name):
    """Copy the first machine's data folder, and run both. The one that is refused or replaced leaves the lab."""
    make_whole(lab)
    if name not in _machines_for_a_copy(lab):
        return
    original, copy = lab.first, lab.machines[name]
    original.stop()
    copy.command, copy.data = UP, lab.new_folder("first")
    copy.note(f": {copy.data} is a copy of {original.data} on {original.name}")
    shutil.copytree(original.home / original.data, copy.home / copy.data)
    copy.start()
    original.start()

    def replaced_machines():
        pattern = "has replaced this machine|is already running on the machine"
        return [machine for machine in (original, copy) if re.search(pattern, machine.unread)]

    losers = eventually(replaced_machines, SECONDS / 3)
    # Without its own server, the original finds no other server, and so never meets the copy.
    # Exempt by operations.md: "A server with stale files has lost votes and writes that it acknowledged, so it halts"
    if not losers and "This folder is an older copy" in original.unread:
        losers = [original]
    require(len(losers) == 1, "a lab has one first machine", f"replaced: {[machine.name for machine in losers]}")
    copied_servers = lab.servers_on(original)  # either twin may have stopped, and must then be wiped
    lab.wiped |= copied_servers
    losers[0].reimage()
    lab.first = copy if losers[0] is original else original
    lab.places |= dict.fromkeys(copied_servers, lab.first)


# Haste.


def _repeatable_steps(lab):
    return [f"{name} {words}" for name in REPEATABLE for words in KINDS[name].choices(lab)]


@step(3, _repeatable_steps)
def repeat(lab, name, *words):
    """Do a step, and do it again as soon as the coordinator has appended an entry because of it."""
    former_end = lab.log_end()
    KINDS[name].perform(lab, *words)
    deadline = time.monotonic() + 2 * SETTLE_SECONDS
    while lab.log_end() in (None, former_end) and time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)  # the pauses of `eventually` would miss the moment
    if " ".join(words) in KINDS[name].choices(lab):
        KINDS[name].perform(lab, *words)


# The network.


@step(1, _members())
def new_address(lab, name):
    machine = lab.machines[name]
    machine.readdress()
    eventually(lambda: not machine.runs or f"to {machine.address}" in machine.unread, 3.0)


@step(0.7, _when(lambda lab: len(lab.members) > 1))
def new_addresses_overnight(lab):
    lab.stop_all()
    for machine in lab.members:
        machine.readdress()
    for machine in lab.members:
        lab.start(machine)


@step(0.7, _members())
def slow_link(lab, name):
    lab.machines[name].set_slow(not lab.machines[name].is_slow)


def _pairs_of_voters(lab):
    return [" ".join(pair) for pair in itertools.combinations(sorted(lab.voters), 2)] if lab.has_teacher else []


@step(4, _pairs_of_voters)
def delay(lab, source, target):
    """Drawn often: it lets the next steps meet unfinished work, and any restart of the first machine ends it."""
    lab.first.type(f"/delay {source} {target} 1s")
    lab.first.has_delays = True


def _live_through_fault(lab):
    """Compare the screens just after a fault, and when it has stood for a while."""
    lab.is_cut, ends_at = True, time.monotonic() + FAULT_SECONDS
    eventually(lab.write, SETTLE_SECONDS)
    compare_screens(lab)
    time.sleep(max(0.0, ends_at - time.monotonic()))
    compare_screens(lab)
    lab.is_cut = False


@step(6, _crossed(_members(lambda lab, machine: lab.has_teacher and lab.codes and machine.runs), *PORTS))
def firewall(lab, name, ports):
    lab.machines[name].set_firewall(PORTS[ports])
    _live_through_fault(lab)
    lab.machines[name].set_firewall("")


def _running_voters(lab):
    names = lab.voters & lab.places.keys() if lab.has_teacher and len(lab.voters) > 1 else ()
    return sorted(name for name in names if lab.places[name].runs)


@step(4, _crossed(_running_voters, "kill", "pause", "partition"))
def inject(lab, name, fault):
    others = f" | {','.join(sorted(lab.voters - {name}))}" if fault == "partition" else ""
    if "error" not in lab.first.type(f"/{fault} {name}{others}"):
        _live_through_fault(lab)
        lab.first.type({"kill": f"/restart {name}", "pause": f"/resume {name}", "partition": "/heal"}[fault])


# Commands on stopped servers.


@step(1.5, _expendable)
def reset(lab, name):
    machine = lab.places[name]
    if lab.run_offline(machine, "reset", name)[0]:
        require(not lab.texts_in([machine.server_file(name).parent]), DONE, f"{name} still has messages")
        lab.wiped.add(name)
    lab.start(machine)


@step(1.5, _members())
def backup(lab, name):
    machine, folder = lab.machines[name], lab.new_folder("copy")
    is_current = machine is lab.first and machine.runs and "the whole log" in machine.type("/status").get("title", "")
    is_done, said = lab.run_offline(machine, "backup", folder)
    if is_done:
        held = lab.texts_in((machine.home / folder).glob("servers/*"))
        # Exempt by operations.md: "`backup` and `restore` warn that later messages may be missing"
        if is_current or not re.search("may lack|are missing", said):
            require(held == lab.acknowledged, "a backup has what it claims", f"{len(held)} of {len(lab.acknowledged)}")
        lab.backup = machine, folder, held
    lab.start(machine)


@step(1.5, _when(lambda lab: lab.backup and (lab.backup[0].home / lab.backup[1]).exists()))
def restore(lab):
    (machine, folder, held), data = lab.backup, lab.new_folder("restored")
    lab.stop_all()
    is_done, said = machine.run("restore", folder, "--new-cluster", "--data", data)
    # Exempt by lab.md: "its servers stop, and commands on its folder fail"
    require(is_done or machine.is_full, "a backup has what it claims", said)
    if is_done:
        lab.acknowledged, lab.erased = list(held), []
        lab.found_cluster(machine, data)


@step(0.5, _members(lambda lab, machine: lab.servers_on(machine) - lab.wiped))
def recover(lab, name):
    lab.recover(lab.machines[name])


@step(0.8, _when(lambda lab: lab.first and lab.acknowledged))
def erase(lab):
    text = lab.acknowledged[0]
    lab.stop_all()
    is_done, said = lab.run_offline(lab.first, "erase", text)
    # Exempt by data.md: "`erase` first asks you to move all votes to the first machine"
    if changes := re.findall(r"/(promote|remove) ([\w-]+)", said):
        first, voters = lab.first, set(lab.voters)
        make_whole(lab)
        if (first, voters) != (lab.first, lab.voters):
            return  # other advice has outdated this one
        for verb, name in changes:
            lab.insist(verb, name)
        lab.stop_all()
        is_done, said = lab.run_offline(first, "erase", text)
        require(is_done, "an advised command works", said)
    if is_done:
        folders = [file.parent for file in (lab.first.home / lab.first.data).rglob("server.db")]
        require(text not in lab.texts_in(folders), DONE, f"{text} is still in a file")
        lab.erased.append(lab.acknowledged.pop(0))
        lab.found_cluster(lab.first, lab.first.data)
