"""What a lab must hold after the steps so far, and the checks that compare the running programs with that."""

import itertools
import re
from collections import Counter

from tests.networks.mishaps.machines import BROKER_PORT, SERVER_PORTS, eventually, require

USER, CHANNEL = "ana", "geral"
SETTLE_SECONDS = 8.0
"""Maximum wait for a coordinator after a step. A lab may rightly have none, so only the end insists on one."""
NOTICE_SECONDS = 30.0
"""A screen must show a cut, or its end, within this time."""


def votes(status):
    return bool(status.get("quorum")) and status["role"] in ("follower", "coordinator")


def _coordinates(status):
    return votes(status) and status["role"] == "coordinator"


class Model:
    def __init__(self, machines):
        self.machines = {machine.name: machine for machine in machines}
        self.acknowledged = []
        """The texts that the history must have, in this order."""
        self.erased = []
        self.counts = Counter()
        self.compares_screens = True
        self.notice_seconds = NOTICE_SECONDS
        self.false_statements = []
        """What the screens have said wrongly. The lab goes on, so that one such statement hides no other."""
        self.names = None
        """The machines' `NameServer`."""
        self.has_separate_roles = False
        self.is_cut = False
        """Whether a firewall or an injected fault is in force."""
        self._numbers = itertools.count(1)
        self.begin_cluster(machines[0])

    def begin_cluster(self, first):
        self.first = first
        """None while the first machine is lost for good."""
        self.cluster, self._coordinator = "", None
        self.voters = set()
        self.places = {}
        """The machine of each server, by name."""
        self.known_last = {}
        """The last entry of each server, when it last answered the probe of `screens`."""
        self.wiped = set()
        """The servers that have lost their data, and have not voted since."""

    @property
    def members(self):
        return [machine for machine in self.machines.values() if machine.command]

    @property
    def has_teacher(self):
        return self.first is not None and self.first.runs and not self.has_separate_roles

    def servers_on(self, machine):
        return {name for name, place in self.places.items() if place is machine}

    def is_majority(self, names):
        return 2 * len(self.voters.intersection(names) - self.wiped) > len(self.voters)

    def keeps_majority(self, without=()):
        return self.is_majority(self.voters.difference(without))

    # Observations.

    def statuses(self, without=None):
        """Return the status of each server of this cluster that answers, by name."""
        found = {}
        for machine in self.members:
            for address in machine.listeners(SERVER_PORTS) if machine is not without else ():
                status = machine.ask(address, "status")
                if "cluster" in status and self.cluster in ("", status["cluster"]):
                    self.cluster, self.places[status["name"]] = status["cluster"], machine
                    found[status["name"]] = status | {"address": address}
        for status in filter(votes, found.values()):
            self._allow_automatic_votes(status)
        self.wiped -= {name for name, status in found.items() if votes(status)}
        return found

    def _allow_automatic_votes(self, status):
        # Exempt by operations.md: "the coordinator also promotes a new learner automatically"
        if self.voters < set(status["voters"]) <= self.servers_on(self.first):
            self.voters |= self.wiped.intersection(status["voters"])

    def coordinator(self, without=None):
        """Return its status, or None. The previous one is asked first, which saves most requests."""
        if known := self._coordinator:
            machine, address = self.places.get(known["name"]), known["address"]
            is_there = machine not in (None, without) and address in machine.listeners(SERVER_PORTS)
            if is_there and _coordinates(status := machine.ask(address, "status")):
                return status | {"address": address}
        self._coordinator = next(filter(_coordinates, self.statuses(without).values()), None)
        return self._coordinator

    def log_end(self):
        """Return the index of the coordinator's last entry, or None if there is no coordinator."""
        return (self.coordinator() or {}).get("last")

    def _ask(self, service, without=None, **data):
        status = self.coordinator(without)
        return self.places[status["name"]].ask(status["address"], service, **data) if status else {}

    def _ask_broker(self, service, **data):
        brokers = self.first.listeners([BROKER_PORT]) if self.first else []
        return self.first.ask(brokers[0], service, **data) if brokers else {}

    def open_channel(self):
        self._ask("login", user=USER)
        self._ask("channel", channel=CHANNEL)
        return self.write()

    def write(self, without=None, *, through_broker=False):
        """Publish a new text, and return whether it was acknowledged."""
        text = f"text-{next(self._numbers):04}"
        data = {"user": USER, "channel": CHANNEL, "message": text}
        reply = self._ask_broker("publish", **data) if through_broker else self._ask("publish", without, **data)
        if reply.get("status") == "OK":
            self.acknowledged.append(text)
        return reply.get("status") == "OK"

    # Checks.

    def check_history(self):
        """Return False if the history cannot be read now."""
        page = self._ask("history", channel=CHANNEL, limit=500, level="linear")
        if "messages" not in page:
            return False
        stored = [row["message"] for row in page["messages"] if row["message"].startswith("text-")]
        # A write that was not acknowledged may be there too.
        # Exempt by protocol.md: "it may or may not have been stored"
        kept = [text for text in stored if text in self.acknowledged]
        promise = "every acknowledged message is there once"
        require(kept == self.acknowledged and len(set(stored)) == len(stored), promise, (self.acknowledged, stored))
        require(not set(stored) & set(self.erased), "what is reported as done is done", f"not erased: {self.erased}")
        self.counts["(histories checked)"] += 1
        return True

    def check_screens(self):
        for machine in self.machines.values():
            crash = re.search(r"(?s)[^\n]*(Traceback|has a bug|a bug in|crashed|Assertion failed).*", machine.screen)
            require(not crash, "no crash", crash and crash[0])

    def check(self):
        """Check what holds after every step. Also write, so that a server that is off falls behind."""
        # Running voters may have no coordinator either, until somebody follows the advice. `make_whole` insists on one.
        # Exempt by lab.md: "Until a majority of voters is up, the prompt and web interface list the missing ones."
        # Exempt by operations.md: "If those have changed too, start each server with the `--host`"
        if self.is_majority(self.statuses()) and eventually(self.check_history, SETTLE_SECONDS):
            self.write()
            if self.wiped & self.voters:
                eventually(lambda: not self.statuses().keys() & self.wiped & self.voters, SETTLE_SECONDS / 2)
            if status := self.coordinator():
                self._allow_automatic_votes(status)
                require(set(status["voters"]) == self.voters, "only people change the voters", (self.voters, status))
        self.check_screens()

    def defects(self):
        """Return why the lab is not whole."""
        statuses = self.statuses()
        found = [f"{name} does not vote" for name in sorted(self.voters) if not votes(statuses.get(name, {}))]
        found += [f"{name} has no coordinator" for name, status in statuses.items() if not status["quorum"]]
        found += [f"{one.name} runs no server" for one in self.members if not self.servers_on(one) & statuses.keys()]
        if not found and len({(status["applied"], status["digest"]) for status in statuses.values()}) > 1:
            found.append("the logs differ")
        return found or ([] if self.write(through_broker=True) else ["nobody can write through the broker"])
