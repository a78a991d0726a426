"""A lab without `coreto up`: each role is a program of its own, on a machine that the plan names.

The plan begins with a placement such as `roles 1 2 2`: the machines of the reference, the broker and the proxy. The
servers know those machines by name.
"""

import random

from coreto.net.security import make_key
from tests.networks.mishaps.imperfect_machines import NO_DELAY, require_writes
from tests.networks.mishaps.machines import SECONDS, eventually, require
from tests.networks.mishaps.steps import KINDS

ROLES = ("reference", "broker", "proxy")
SHARED_STEPS = ("stop", "kill", "clone", "shared_home")
"""The steps of other labs that need no prompt."""
TRUE_STATUS = "`coreto status` tells the truth from any machine"


class SeparateRoles:
    def __init__(self, lab, placement):
        self._lab = lab
        machines = list(lab.machines.values())
        self._servers, self._visitor = machines[:3], machines[3]
        self._places = {role: machines[int(number) - 1] for role, number in zip(ROLES, placement, strict=True)}
        self._opened = ("--listen", "0.0.0.0", "--join", make_key().code)
        self._processes = {}

    def found(self):
        lab, (reference, broker, proxy) = self._lab, (self._places[role].name for role in ROLES)
        for role in ROLES:
            self.start_role(role)
        addresses = ["--host", broker, "--reference", f"tcp://{reference}:5560"]
        addresses += ["--proxy", f"tcp://{proxy}:5557", "--proxy-sub", f"tcp://{proxy}:5558"]
        for machine in self._servers:
            machine.command = ("server", "--name", machine.name, "--genesis", "3", *addresses, *self._opened)
            machine.data = "server"
            machine.start()
        lab.first, lab.has_separate_roles, lab.voters = (
            self._places["broker"],
            True,
            {one.name for one in self._servers},
        )
        require(eventually(lab.open_channel), "the manual works", "the separate roles form no cluster")

    def _choices(self):
        lab = self._lab
        lines = [f"{'kill' if self._processes[role].is_alive() else 'start'}_role {role}" for role in ROLES]
        lines += [f"start_server {machine.name}" for machine in self._servers if not machine.runs] * 4
        lines += [f"names {state}" for state in ("healthy", "slow", "dead") if state != lab.names.state]
        return lines + [f"{name} {words}" for name in SHARED_STEPS for words in KINDS[name].choices(lab)[:2]]

    def draw(self, seed):
        return random.Random(seed).choice(self._choices())

    def perform(self, line):
        if line not in self._choices():
            return
        lab, (name, *words) = self._lab, line.split()
        lab.counts[name] += 1
        KINDS[name].perform(lab, *words) if name in SHARED_STEPS else getattr(self, name)(*words)
        lab.check()

    def start_role(self, role):
        self._processes[role] = self._places[role].start_beside(role, *self._opened)

    def kill_role(self, role):
        self._places[role].note(f": kill -9 the {role}")
        self._processes[role].kill()
        self._processes[role].join(SECONDS)
        if self._lab.coordinator() and all(machine.runs for machine in self._servers):
            require_writes(self._lab, NO_DELAY, f"the {role} is down, and the name server is {self._lab.names.state}")

    def start_server(self, name):
        machine = self._lab.machines[name]
        machine.start()
        require(machine.runs, "the manual works", machine.unread)

    def names(self, state):
        self._visitor.note(f": the name server is {state}")
        self._lab.names.state = state

    def finish(self):
        """Start everything again. Then one address must be enough for a visitor."""
        self.names("healthy")
        for role in ROLES:
            if not self._processes[role].is_alive():
                self.start_role(role)
        for machine in self._servers:
            if not machine.runs:
                self.start_server(machine.name)
        require(eventually(lambda: not self._lab.defects()), "the lab recovers by itself", self._lab.defects())
        self._lab.check()
        for machine in self._servers:
            is_healthy = eventually(lambda host=machine.address: self._visitor.query("status", "--host", host)[0] == 0)
            require(is_healthy, TRUE_STATUS, f"--host {machine.address}")
