"""A virtual cluster with faults that stay, and what is true of it. The truth is read from the network and the disks."""

from typing import NamedTuple

from coreto.simulator.cluster.clients import PlainClient
from coreto.simulator.cluster.fault_profile import Profile
from coreto.simulator.random_runs.random_cluster import SeededCluster

ROLES = ("broker", "reference", "proxy")
SAMPLE_SECONDS = 0.05


class Truth(NamedTuple):
    """The cluster at one moment."""

    coordinator: str
    """The server that leads a majority with which it can exchange messages, or an empty string."""
    in_contact: frozenset[str]
    """That server, and the voters that follow it and can exchange messages with it."""
    behind: dict[str, int]
    """How many of its entries each disk lacks."""


class World:
    def __init__(self, seed):
        self.cluster = SeededCluster(seed, 5 if seed % 4 == 3 else 3, profile=_profile(seed))
        self.scheduler = self.cluster.scheduler
        self.random = self.scheduler.stream("screens")
        self.servers = self.cluster.servers
        self.names = tuple(self.servers)
        self.paused = set()
        """The servers that the supervisor knows to be paused. Any other paused one has a stalled disk."""
        self.steps = []
        self._has_wiped = False
        self._writer = PlainClient(self.cluster, "writer")
        self._writer.stopped = True
        self.cluster.start()
        self.wait(1.0)

    def wait(self, seconds):
        self.scheduler.run_until(self.scheduler.now + seconds)

    def write(self):
        """Write through the broker, as a student's client does; return whether that has succeeded."""
        if not self.cluster.broker.is_up:
            return False
        self._writer.ask("login", {"user": f"user{len(self._writer.operations)}"})
        operation = self._writer.operations[-1]
        while not operation.code:
            self.wait(SAMPLE_SECONDS)
        return operation.code == "ok"

    # Faults.

    def step(self, given=""):
        """Break or mend something, at random unless it is given. The coordinator is hit more often than the others."""
        leader = self.truth().coordinator
        name = leader if leader and self.random.random() < 0.35 else self.random.choice(self.names)
        step = self.random.choice(STEPS)
        if given:
            step, name = getattr(World, given.split()[0]), given.split()[1]
        step(self, name)
        self.steps.append(f"{step.__name__} {name}")
        for server in self.servers.values():  # as the driver does, from its socket's monitor
            if server.node is not None and hasattr(server.node, "on_proxy_link"):
                server.node.on_proxy_link(is_connected=self.reaches(server.name, "proxy"))

    def kill(self, name):
        if self.servers[name].is_up:
            self.servers[name].crash()
            self.paused.discard(name)

    def pause(self, name):
        if self.runs(name):
            self.paused.add(name)
            self.servers[name].pause()

    def stall_disk(self, name):
        if self.runs(name):
            self.servers[name].pause()

    def wipe(self, name):
        if not self._has_wiped:
            self._has_wiped = True
            self.kill(name)
            self.cluster.replace_disk(self.servers[name])
            self.servers[name].start()

    def isolate(self, name):
        self._cut([name], self.names)

    def unplug(self, name):
        self._cut([name], (*self.names, *ROLES))

    def split(self, name):
        """Part the servers in two, with the broker on either side or on both."""
        side = {name, *self.random.sample(self.names, len(self.names) // 2 - 1)}
        self._cut(side, [*(set(self.names) - side)])
        self._cut(self.random.choice([(), side, set(self.names) - side]), ["broker"])

    def cut_one_way(self, name):
        other = self.random.choice([other for other in self.names if other != name])
        self.cluster.cut(*self.random.sample([name, other], 2))

    def cut_from_role(self, name):
        self._cut([name], [self.random.choice(ROLES)])

    def cut_from_proxy(self, name):
        self._cut([name], ["proxy"])

    def strand_broker(self, _name):
        self._cut(self.names, ["broker"])

    def stop_reference(self, _name):
        self.cluster.reference.crash(forgets=False)

    def stop_role(self, _name):
        role = self.random.choice(ROLES)
        if role == "proxy":
            self.cluster.set_proxy(is_up=False)
        elif self.runs(role):
            self.cluster.broker.crash() if role == "broker" else self.cluster.reference.crash(forgets=False)

    def restart(self, _name):
        self.cluster.set_proxy(is_up=True)
        for program in (*self.servers.values(), self.cluster.broker, self.cluster.reference):
            if not program.is_up:
                program.start()

    def heal(self, _name):
        self.cluster.heal()
        self.paused.clear()
        for server in self.servers.values():
            if server.paused:
                server.resume()

    def _cut(self, names, others):
        for name in sorted(names):
            for other in sorted(set(others) - {name}):
                self.cluster.cut(name, other)
                self.cluster.cut(other, name)

    # The truth.

    def runs(self, name):
        if name in self.servers:
            return self.servers[name].is_up and not self.servers[name].paused
        return self.cluster.has_proxy if name == "proxy" else getattr(self.cluster, name).is_up

    def reaches(self, name, other):
        is_cut = self.cluster.is_cut(name, other) or self.cluster.is_cut(other, name)
        return self.runs(other) and not is_cut

    def processes(self):
        """Return what the supervisor would report."""
        states = {role: "running" if self.runs(role) else "killed" for role in ROLES}
        for name, server in self.servers.items():
            states[name] = "killed" if not server.is_up else "paused" if name in self.paused else "running"
        return states

    def serving(self):
        """Return the state machine of each server that handles messages."""
        return {name: server.node for name, server in self.servers.items() if server.node and self.runs(name)}

    def could_elect(self):
        """Whether some server can exchange messages with a majority."""
        names = self.serving()
        return any(2 * sum(self.reaches(name, other) for other in names) > len(self.names) for name in names)

    def truth(self):
        nodes = self.serving()
        for name, node in nodes.items():
            if not node.replica.is_established:
                continue
            followers = {
                other
                for other, follower in nodes.items()
                if follower.replica.epoch == node.replica.epoch and self.reaches(name, other)
            }
            if 2 * sum(nodes[other].identity.replica in node.log.voters for other in followers) > len(node.log.voters):
                return Truth(name, frozenset(followers), self._behind(node))
        return Truth("", frozenset(), {})

    def _behind(self, coordinator):
        behind = {}
        for name, server in self.servers.items():
            shared = [batch.last for batch in server.disk.batches if coordinator.log.matches(batch.position)]
            behind[name] = coordinator.log.last.index - max(shared, default=0)
        return behind


STEPS = (
    *(World.kill, World.kill, World.pause, World.stall_disk, World.wipe, World.stop_role),
    *(World.isolate, World.unplug, World.split, World.cut_one_way, World.cut_from_role, World.cut_from_role),
    *(World.restart, World.restart, World.heal),
)


def _profile(seed):
    delay = (0.001, 0.01, 0.03)[seed % 3]
    return Profile(0.0002, delay, sync_low=0.0005, sync_high=0.01, hints=float(seed % 2), looks_up_peers=seed % 5 == 0)
