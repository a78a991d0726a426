"""One lab from its first start to the last check. `campaign` runs this module in namespaces of its own, so the kernel
removes its programs, disks and networks however it ends."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

from tests.networks.hosts import NAMESPACES, Hosts
from tests.networks.mishaps.advice import lose_each_machine, make_whole, spread_votes
from tests.networks.mishaps.campaign import ANY_STEP, ONLY_SCREENS, OUTAGE_STEP, QUICK_STEP, WITHOUT_SCREENS
from tests.networks.mishaps.machines import SECONDS, Machine, ViolationError
from tests.networks.mishaps.screens import TRUTH, compare_screens
from tests.networks.mishaps.separate_roles import SeparateRoles
from tests.networks.mishaps.steps import KINDS, OUTAGE_STEPS, SLOW_STEPS, draw, perform
from tests.networks.mishaps.teacher import Teacher
from tests.networks.name_server import NameServer, use_name_server

MACHINES = 4
LEFT_OUT = {ANY_STEP: (), QUICK_STEP: SLOW_STEPS, OUTAGE_STEP: KINDS.keys() - OUTAGE_STEPS}
"""The steps that each placeholder does not draw."""


def run_trial(hosts, folder, plan, seed):
    """`plan`: "laptop", "lab" or a placement of separate roles, and then the steps, or placeholders for them."""
    transcript, steps, violation = [], plan[:1], ("", "")
    lab = Teacher([Machine(hosts, host, folder, transcript) for host in hosts.names])
    use_name_server(folder)
    lab.names = NameServer(hosts, lambda: {name: machine.address for name, machine in lab.machines.items()})
    lab.compares_screens = seed != WITHOUT_SCREENS and QUICK_STEP not in plan
    if seed == ONLY_SCREENS:
        lab.notice_seconds = SECONDS
    for machine in lab.machines.values():
        machine.serves_page = lab.compares_screens
    try:
        run = _run_separate_roles if plan[0].startswith("roles") else _run_lab
        run(lab, plan, seed, steps, transcript)
        if lab.false_statements:
            violation = (TRUTH, "; ".join(dict.fromkeys(lab.false_statements)))
    except ViolationError as error:
        violation = error.args
        transcript += [f"{one.name} shows: {line}" for one in lab.members for line in one.unread.splitlines()[-5:]]
    return [steps, *violation, transcript, lab.counts]


def _run_lab(lab, plan, seed, steps, transcript):
    lab.found_cluster(lab.first, "first")
    if plan[0] == "lab":
        spread_votes(lab)
    for number, line in enumerate(plan[1:]):
        steps.append(draw(lab, f"{seed} {number}", steps[-1], LEFT_OUT[line]) if line in LEFT_OUT else line)
        transcript.append(f"--- {steps[-1]}")
        perform(lab, steps[-1])
    if seed != ONLY_SCREENS:
        transcript.append("--- the end: follow the advice, give each machine one vote, and lose each in turn")
        make_whole(lab)
        compare_screens(lab)
        spread_votes(lab)
        lose_each_machine(lab)


def _run_separate_roles(lab, plan, seed, steps, transcript):
    roles = SeparateRoles(lab, plan[0].split()[1:])
    roles.found()
    for number, line in enumerate(plan[1:]):
        steps.append(roles.draw(f"{seed} {number}") if line in LEFT_OUT else line)
        transcript.append(f"--- {steps[-1]}")
        roles.perform(steps[-1])
    transcript.append("--- the end: start everything, ask for the status, and lose each server in turn")
    roles.finish()
    lose_each_machine(lab)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: os._exit(1))  # the first process of a namespace would ignore it
    NAMESPACES.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", NAMESPACES], check=True)
    with Hosts(MACHINES) as made:
        print(json.dumps(run_trial(made, Path(sys.argv[1]), sys.argv[3:], sys.argv[2])), flush=True)
        os._exit(0)
