"""Runs the small system without containers and in no time. The checker gets its packets, as from a real engine."""

from collections import deque
from functools import cache
from pathlib import Path

import msgspec

from coreto.projects.check.editions import Numbers, read_edition
from coreto.projects.check.system.facts import Facts
from coreto.projects.check.system.record import ProjectContainer, Record, Recording
from coreto.projects.check.system.steps import SystemSteps
from coreto.projects.compose.plan import VISITOR
from tests.projects.check.system.measure.seeds import report_of
from tests.projects.check.system.measure.world import overwritten
from tests.projects.check.system.project import programs
from tests.projects.check.system.results import results_by_rule
from tests.support.captures import Wire, pcap

PROJECT = Path(programs.__file__).parent
HEADER = pcap([])
programs.PAUSE, programs.EXPIRY = 2.0, 18.0  # simulated time is free, and messages are not


def small_edition(name="2026", part=None):
    """Return an edition with the numbers of the small system."""
    edition = read_edition(name, part)
    small = {"burst": programs.BURST, "sync_messages": programs.SYNC, "heartbeat_messages": programs.HEARTBEAT,
             "pause_seconds": programs.PAUSE}  # fmt: skip
    numbers = {key: value and small.get(key, value) for key, value in msgspec.structs.asdict(edition.numbers).items()}
    return msgspec.structs.replace(edition, numbers=Numbers(**numbers))


class Net:
    """The world of one program."""

    def __init__(self, world, name):
        self.world, self.name = world, name

    def now(self):
        return self.world.wire.now

    def ask(self, host, port, body):
        return self.world.request(self.name, host, port, body)

    def publish(self, topic, body):
        self.world.publish(self.name, topic, body)

    def subscribe(self, topic):
        self.world.subscribe(self.name, topic)

    def read(self, path):
        return self.world.disk(self.name).get(path, b"")

    def write(self, path, raw):
        self.world.disk(self.name)[path] = raw

    def print(self, text):
        self.world.recording.logged(self.name, text, self.now())


class World:
    """The containers, the broker and the proxy; and the `RunningSystem` of the checker."""

    def __init__(self, habits, edition, servers):
        self.habits, self.wire = habits, Wire()
        self.overwrites = {}
        self.servers = [f"s{number + 1}" for number in range(servers)]
        absent = [name for name in ("proxy", "reference") if f"no-{name}" in habits]
        names = [name for name in ("broker", "proxy", "reference", *self.servers, "b1", "b2") if name not in absent]
        self.is_shared = "one-volume" in habits
        mounts = {name: {"/data": "volume:" + ("all" if self.is_shared else name)} for name in self.servers}
        members = [ProjectContainer(name, name, mounts=mounts.get(name, {})) for name in names]
        self.recording = Recording(Record(edition=edition, members=members))
        self.addresses = {name: f"10.0.0.{place + 2}" for place, name in enumerate([*names, VISITOR])}
        self.ports = (5558, 5557) if "swapped-ports" in habits else (5557, 5558)
        self.running, self.disks, self.links, self.topics, self.bots = {}, {}, {}, {}, {}
        self.turns, self.cut, self.publications = deque(), set(), deque()
        self.recording.feed(HEADER)
        for name, address in self.addresses.items():
            self.recording.name(address, name)
        for name in names:
            self.start(name)

    def start(self, name):
        self.recording.started(name, self.wire.now)
        kind = {"r": programs.Reference, "s": programs.Server}.get(name[0], programs.Bot)
        if name in ("broker", "proxy"):
            return
        program = self.running[name] = kind(name, Net(self, name), self.habits)
        if kind is programs.Bot:
            self.bots[name] = [self.wire.now, program.life()]
            return
        if kind is programs.Server:
            self.link(name, "REP", "broker", "DEALER", 5556)
            self.turns.append(name)
        if kind is programs.Server and "proxy" in self.addresses and "no-publisher" not in self.habits:
            far = self.link(name, "PUB", "proxy", "XSUB", self.ports[0])[1]
            for topic in {topic for topics in self.topics.values() for topic in topics}:
                far.send(b"\1" + topic.encode())
        program.start()

    def disk(self, name):
        return self.disks.setdefault("all" if self.is_shared else name, {})

    def link(self, name, socket, host, its_socket, port):
        if (name, host, port) not in self.links:
            ends = self.wire.connect(self.addresses[name], socket, self.addresses[host], its_socket, port)
            self.links[name, host, port] = ends
        return self.links[name, host, port]

    def request(self, name, host, port, body):
        if host == "broker":
            return self.through_broker(name, body)
        if host not in self.running or self.cut & {name, host}:
            return None
        near, far = self.link(name, "REQ", host, "REP", port)
        near.send(b"", body)
        reply = overwritten(self.running[host].answer(port, body), self.overwrites.get(host, ()))
        far.send(b"", reply)
        return reply

    def through_broker(self, name, body):
        near, far = self.link(name, "REQ", "broker", "ROUTER", 5555)
        near.send(b"", body)
        server = self.turns[0] if self.turns else ""
        self.turns.rotate()
        if server in self.running:
            worker, broker = self.links[server, "broker", 5556]
            broker.send(name.encode(), b"", body)
        if "first-login-lost" in self.habits and name == "b2":
            self.habits = [habit for habit in self.habits if habit != "first-login-lost"]
            server = ""
        if server not in self.running or ("mute-server" in self.habits and server == "s1"):
            self.links.pop((name, "broker", 5555))[0].close()
            return None
        reply = self.running[server].answer(5556, body)
        worker.send(name.encode(), b"", reply)
        far.send(b"", reply)
        self.deliver()
        return reply

    def subscribe(self, name, topic):
        self.topics.setdefault(name, set()).add(topic)
        self.link(name, "SUB", "proxy", "XPUB", self.ports[1])[0].send(b"\1" + topic.encode())
        for (_name, host, port), (_near, far) in self.links.items():
            if (host, port) == ("proxy", self.ports[0]):
                far.send(b"\1" + topic.encode())

    def publish(self, name, topic, body):
        if "no-publisher" in self.habits:
            return
        if name not in self.cut and any(topic.startswith(one) for topics in self.topics.values() for one in topics):
            self.links[name, "proxy", self.ports[0]][0].send(topic.encode(), body)
            self.publications.append((topic, body))

    def deliver(self):
        while self.publications:
            topic, body = self.publications.popleft()
            for name, topics in self.topics.items():
                if name not in self.cut and any(map(topic.startswith, topics)):
                    self.links[name, "proxy", self.ports[1]][1].send(topic.encode(), body)
                    if name in self.running:
                        self.running[name].hear(topic, body)

    def end(self, name, status, *, killed):
        self.flush()
        del self.running[name]
        self.bots.pop(name, None)
        self.topics.pop(name, None)
        for key in [key for key in self.links if name in key[:2]]:
            self.links.pop(key)[0].close()
        if name in self.turns and "broker-keeps-the-dead" not in self.habits:
            self.turns.remove(name)
        self.recording.exited(name, status, self.wire.now, killed=killed)

    def flush(self):
        self.recording.feed(pcap(self.wire.packets)[len(HEADER) :])
        self.wire.packets.clear()
        self.recording.tick(self.wire.now)

    # The stage.

    def now(self):
        return self.wire.now

    def sleep(self, seconds):
        end = self.wire.now + (2.0 if 0.2 < seconds < 2 else seconds)  # fewer readings save processor time
        while self.bots and (due := min(self.bots.items(), key=lambda item: item[1][0]))[1][0] < end:
            name, (time, life) = due
            self.wire.now = max(self.wire.now, time)
            try:
                pause = next(life)
                self.bots[name][0] = self.wire.now + pause
            except (StopIteration, TimeoutError) as error:
                self.end(name, int(isinstance(error, TimeoutError)), killed=False)
        self.wire.now = max(self.wire.now, end)

    def read_facts(self):
        self.flush()
        return Facts(self.recording, self.recording.record.edition)

    def send_request(self, target, frames, seconds):
        is_answered = self.request(VISITOR, target.host, target.port, frames[-1]) is not None
        if not is_answered:
            self.sleep(seconds)
        return is_answered

    def subscribe_to_all(self, host, port):
        self.subscribe(VISITOR, "")

    def perform(self, what, name, others=()):
        if what in ("kill", "stop"):
            if name not in self.running:
                return False
            self.end(name, 137, killed=True)
        elif what == "restart":
            self.turns = deque(one for one in self.turns if one != name)
            self.start(name)
        else:
            self.cut = {name} if what == "cut" else set()
        return True

    def overwrite(self, name, changes):
        self.overwrites[name] = changes
        return "no-nftables" not in self.habits

    def files(self, name):
        self.wire.now += 60 if "busy-engine" in self.habits else 0
        return dict(self.disk(name)), True


@cache
def _checked(habits, edition, part, servers):
    world = World(habits.split(), small_edition(edition, part), servers)
    SystemSteps(world, world.recording, lambda _step: None).run()
    world.flush()
    world.recording.finish()
    return world.recording.record, report_of(world.recording)


def recorded(habits="", edition="2026", part=None, servers=2):
    """Return the record of a check of the small system."""
    return _checked(habits, edition, part, servers)[0]


def reported(habits="", edition="2026", part=None, servers=2):
    """Return the report on that record. Unlike `judge`, this does not read its packets a second time."""
    return _checked(habits, edition, part, servers)[1]


def not_ok(report):
    """Return the result of each rule that is not `ok`."""
    for verdict in report.verdicts:
        print(verdict.rule, verdict.result, verdict.cause)
    return {rule: result for rule, result in results_by_rule(report).items() if result != "ok"}
