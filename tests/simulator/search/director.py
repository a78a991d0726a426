"""Picks the order of events in one run of the search.

A run is a series of *scenes*. In each, one server leads a small group, whose messages and syncs happen in random order
while everything else waits. A scene tends to end right after a role, a log or a commit index has changed. Elections
need no timeout, so a run has many half-finished epochs.
"""

import random

from coreto.core.consensus.replica import Role
from coreto.simulator.scripts.stage import Selector
from tests.simulator.search.trial import RECOVER, Trial

SCENE_EVENTS_MAX = 150
UNLIMITED = SCENE_EVENTS_MAX


def run_seed(seed):
    with Trial().catching_failure() as trial:
        Director(seed, trial).play()
    return trial


class Director:
    """A seed also picks the kinds of faults and their rates: many bugs need one fault often and others never."""

    def __init__(self, seed, trial):
        self.random = random.Random(seed)
        self.trial = trial
        self.do = trial.do
        pick = self.pick = self.random.choice
        self.interrupt_chance = pick([0.03, 0.1, 0.3])
        self.crash_chance = pick([0, 0.1, 0.4])
        self.drop_chance = pick([0, 0.5, 1])
        self.reorder_chance = pick([0, 0.1, 0.5])
        self.late_hello_chance = pick([0, 0, 0, 0.5])
        self.timeout_chance = pick([0, 0, 0, 0.15])
        self.straggler_chance = pick([0, 0, 0.3])
        self.same_lead_chance = pick([0, 0.4])
        self.slow_disk_chance = pick([0.2, 0.7])
        self.append_limits = pick([[UNLIMITED], [0, 1, 2, UNLIMITED, UNLIMITED], [0, 0, 2, 3, UNLIMITED]])
        self.disk_fault = pick(["", "", "tail", "erase", "damage", "damage", "fail", "copy"])
        self.requests = ["write"] + ["burst"] * pick([0, 1]) + ["read"] * pick([0, 1]) + ["change"] * pick([0, 0, 1, 4])

        changes_voters = "change" in self.requests
        voter_count = pick([1, 2, 3, 3, 4, 4] if changes_voters else [3, 3, 4, 5])
        self.do(f"stage {voter_count} strict {pick(['', 'small', 'small'])}")
        self.servers = trial.stage.servers
        self.links = trial.stage.links
        for _ in range(pick([0, 1, 1, 2]) if changes_voters else 0):
            self.do(f"add s{len(self.servers) + 1}")
        if self.chance(0.2):
            self.do("run 0.25")  # begin with a coordinator that knows the learners

    def chance(self, probability):
        return self.random.random() < probability

    def any_server(self):
        return self.pick(list(self.servers.values()))

    def play(self):
        lead = self.any_server()
        for _ in range(self.pick([4, 6, 10, 20])):
            # Without any pause, the noops of two epochs could have the same bytes.
            self.do("tick 1.1" if self.chance(self.timeout_chance) else "tick 0.001")
            if not self.chance(self.same_lead_chance):
                lead = self.any_server()
            self.scene(lead)
            for name in self.trial.stage.coordinators():  # including deposed ones that haven't noticed
                if self.chance(0.5):
                    self.request(self.servers[name])
            if self.chance(self.straggler_chance):  # a server catches up, and its replies are delayed
                name = self.any_server().name
                for step in (f"deliver {lead.name} {name}", f"sync {name}", f"sync {name}"):
                    self.do(step)
            if self.chance(self.drop_chance):
                self.do("drop")
            if self.disk_fault == "tail":
                self.damage_last_committed_entry()
            elif self.disk_fault and self.chance(0.2):
                self.break_disk(self.any_server())
            if self.trial.stage.disk_copies and self.chance(0.5):
                break
        self.finish()

    def finish(self):
        if copies := list(self.trial.stage.disk_copies):
            # A restored folder is outside the fault model, so the run ends once the peers have answered its HELLO.
            name = self.pick(copies)
            for verb in ("crash", "put back", "restart"):
                self.do(f"{verb} {name}")
            return
        for name in self.servers:  # no peer may mistake an intact disk for an old copy (D6)
            if self.chance(0.5):
                self.reboot(name)
        if self.chance(0.15):
            self.do(RECOVER)

    def scene(self, lead):
        group = self.pick_group(lead)
        slow_disk = self.pick([lead.name, self.pick(group)]) if self.chance(self.slow_disk_chance) else None
        nudges_left = self.pick([2, 3, 5])
        self.appends_left = self.pick(self.append_limits)
        for _ in range(SCENE_EVENTS_MAX):
            if events := self.possible_events(group, slow_disk):
                changed = self.perform(self.pick(events))
                if changed is lead:
                    self.disturb(lead, group)
                if changed and self.chance(self.interrupt_chance if changed is lead else self.interrupt_chance / 4):
                    if self.chance(0.7):
                        break
                    group = self.pick_group(lead)
            elif nudges_left and (self.appends_left or not is_coordinating(lead)):
                nudges_left -= 1
                self.nudge(lead, group)
            else:
                break
        for name in group:
            if self.chance(self.crash_chance) or not self.servers[name].is_up:
                self.reboot(name)

    def disturb(self, lead, group):
        """Right after its state has changed, a server may get a request, or old messages from outside its group."""
        if self.chance(0.3):
            self.request(lead)
        outsiders = [name for name in self.servers if name not in group]
        if outsiders and self.chance(self.straggler_chance):
            self.do(f"deliver {self.pick(outsiders)} {lead.name}")

    def pick_group(self, lead):
        """Return the names of `lead` and some others: usually as many as a bare majority of its voters."""
        others = [name for name in self.servers if name != lead.name]
        config = lead.node.log.config if lead.node else lead.disk.config()
        count = len(config.voters) // 2 + self.pick([0, 0, 0, 1])
        return [lead.name, *self.random.sample(others, min(count, len(others)))]

    def possible_events(self, group, slow_disk):
        """Return the messages that may arrive, and the names of the servers that may sync."""
        withheld_kinds = ("call",) if self.appends_left else ("call", "append")
        messages = [
            message
            for message in self.links.select(Selector())
            if message.source in group and message.target in group
            if not message.quiet and message.kind not in withheld_kinds
        ]
        disks = [name for name in group if self.servers[name].has_unsynced]
        events = messages + [name for name in disks if name != slow_disk]
        return events or (disks if self.chance(0.6) else [])

    def perform(self, event):
        """Return the server whose role, log or commit index the event has changed, if any."""
        is_sync = isinstance(event, str)
        server = self.servers[event if is_sync else event.target]
        before = progress_of(server)
        if is_sync:
            self.do(f"sync {event}")
        else:
            self.deliver(event)
        return server if progress_of(server) != before else None

    def deliver(self, message):
        self.appends_left -= message.kind == "append"
        selector = Selector(message.source, message.target, message.kind)
        nth = self.links.select(selector).index(message) + 1 if self.chance(self.reorder_chance) else 1
        verb = self.pick(["drop", "duplicate"]) if self.chance(self.reorder_chance / 5) else "deliver"
        self.do(f"{verb} {' '.join(selector)} {nth}")

    def nudge(self, lead, group):
        """Give an idle group work: a request, an expired timer or an election."""
        replica = lead.node and lead.node.replica
        if replica and replica.is_established and self.chance(0.8):
            self.request(lead)
        elif not replica or not replica.is_voter or (replica.is_coordinating and self.chance(0.7)):
            self.do("tick 0.101")
        else:
            self.elect(lead, group)

    def elect(self, lead, group):
        for name in group:  # a server that hears a coordinator doesn't vote (P2)
            node = self.servers[name].node
            if node and (node.replica.is_established or (name == lead.name and node.replica.role is not Role.FOLLOWER)):
                self.reboot(name)
            elif node and node.replica.coordinator:
                self.do(f"disconnect {name} {node.replica.coordinator.split('-')[1]}")
        self.do(f"elect {lead.name}")

    def request(self, server):
        if not is_coordinating(server):
            return
        kind = self.pick(self.requests)
        client = f"c{len(self.trial.steps)}"
        learners = server.node.membership.learner_names()
        if kind == "write":
            self.do(f"propose {server.name} {client}")
        elif kind == "burst":  # leaves a long uncommitted tail if the scene ends soon
            self.do(f"fill {server.name} 3")
        elif kind == "read":
            receiver = self.any_server() if self.chance(0.2) else server
            self.do(f"read {client} geral level linear at {receiver.name}")
        elif learners and self.chance(0.7):
            self.do(f"promote {self.pick(learners)} at {server.name}")
        else:
            self.do(f"remove {self.pick(server.node.log.config.voters).name} at {server.name}")

    def reboot(self, name):
        self.do(f"crash {name} keep {self.pick([0, 1])}")
        if self.late_hello_chance:
            holds = [f"hold {name} all hello", f"hold all {name} hello_answer"]
            self.do(self.pick(holds) if self.chance(self.late_hello_chance) else "release")
        self.do(f"restart {name}")

    def break_disk(self, server):
        if self.disk_fault == "fail":
            self.do(f"fail {server.name}")
        elif self.disk_fault == "copy":
            self.do(f"copy {server.name}")
            for name in self.trial.stage.coordinators():
                self.request(self.servers[name])
            self.do("run 0.001")
        elif server.disk.batches and not self.trial.has_lost_disk:
            place = f"{self.pick(server.disk.batches[-3:]).first} {self.pick(['', 'header'])}"
            self.do(f"crash {server.name}")
            self.do(f"damage {server.name} {place}" if self.disk_fault == "damage" else f"erase {server.name}")
            self.do(f"restart {server.name}")

    def damage_last_committed_entry(self):
        """Do it on a server that has stored more, and let it repair while those later entries are still undecided."""
        running = [server for server in self.servers.values() if server.node]
        source = max(running, key=lambda server: server.node.replica.commit_index, default=None)
        commit = source.node.replica.commit_index if source else 0
        victims = [server.name for server in running if server is not source and server.disk.last.index > commit > 0]
        if not victims or self.trial.has_lost_disk:
            return
        name = self.pick(victims)
        for step in (f"crash {name}", f"damage {name} {commit}", f"restart {name}"):
            self.do(step)
        for _ in range(2):  # the first reply may only shorten the range
            for step in (f"deliver {name} {source.name}", f"deliver {source.name} {name}", f"sync {name}"):
                self.do(step)


def is_coordinating(server):
    return server.node is not None and server.node.replica.is_coordinating


def progress_of(server):
    node = server.node
    return node and (node.replica.role, node.log.last, node.replica.commit_index)
