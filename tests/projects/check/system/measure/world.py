"""Containers, broker, proxy and network, in no time. The checker gets packets, logs and files as from a real engine."""

import heapq
import re
import struct
from collections import deque
from itertools import count

from coreto.projects.check.system.facts import Facts
from coreto.projects.check.system.record import ProjectContainer, Record, Recording
from coreto.projects.check.system.time_shift import SHIFT_SECONDS
from coreto.projects.compose.plan import VISITOR

BEGAN, PACKET_SECONDS, TIMEOUT_SECONDS = 1_800_000_000.0, 0.0005, 1.0
LATE_COUNT = 7
"""A late removal begins when a program has answered or sent this many requests."""
POLL_SECONDS = 4.0
"""The checker's pauses between two readings last at least this long, as on a busy computer. That saves CPU time."""

_HEADER = struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 1 << 18, 101)
_RECORD, _PACKET = struct.Struct("<IIII"), struct.Struct("!BBHHHBBH4s4sHHIIBBHI")
_SYN, _ACK, _FIN = 2, 16, 1


def overwritten(frame, changes):
    for _port, before, new, after, _reach in changes:
        for found in re.finditer(re.escape(before) + b"." * len(new) + re.escape(after), frame, re.DOTALL):
            frame = frame[: found.start()] + before + new + after + frame[found.end() :]
    return frame


class End:
    """One end of a TCP connection that speaks ZMTP."""

    def __init__(self, world, name, port):
        self.world, self.address, self.port, self.sequence = world, world.addresses[name], port, 1000

    def write(self, data=b"", flags=_ACK):
        world, peer, size = self.world, self.peer, 40 + len(data)
        world.time += PACKET_SECONDS
        head = _PACKET.pack(0x45, 0, size, 0, 0x4000, 64, 6, 0, self.address, peer.address, self.port, peer.port,
                            self.sequence, peer.sequence, 5 << 4, flags, 512, 0)  # fmt: skip
        world.packets += (_RECORD.pack(int(world.time), int(world.time % 1 * 1e6), size, size), head, data)
        self.sequence += len(data) + bool(flags & (_SYN | _FIN))

    def greet(self, socket):
        ready = b"\5READY\x0bSocket-Type" + struct.pack("!I", len(socket)) + socket.encode()
        self.write(b"\xff" + bytes(7) + b"\1\x7f\3\1" + b"NULL".ljust(52, b"\0") + bytes([4, len(ready)]) + ready)

    def send(self, *frames):
        data = b""
        for place, frame in enumerate(frames, 1):
            more = place < len(frames)
            data += (
                bytes([more, len(frame)]) if len(frame) < 256 else struct.pack("!BQ", more | 2, len(frame))
            ) + frame
        for begin in range(0, len(data), 60_000):
            self.write(data[begin : begin + 60_000])

    def close(self):
        self.write(flags=_FIN | _ACK)
        self.peer.write(flags=_FIN | _ACK)


class World:
    """The attributes, and the methods up to `for programs`, are what a variation may change."""

    bot_socket, server_socket, has_empty_frame = "REQ", "REP", True
    proxy_sockets, proxy_ports = ("XSUB", "XPUB"), (5557, 5558)
    keeps_connections = True
    """Whether a server keeps its connections to the reference and to other servers open."""
    absent = ()
    """Containers that the compose file lacks."""
    interactive = ()
    """Further containers, which wait for a person."""
    bots = ("bot-1", "bot-2")

    def server_names(self, number):
        return [f"server-{place + 1}" for place in range(number)]

    def alias(self, server):
        """Return the name that a server has in messages."""
        return server

    def volume(self, server):
        """Return the name of the volume at /data."""
        return server

    def publication(self, topic, frames):
        return [topic.encode(), *frames]

    def next_server(self):
        self.turns.rotate()
        return self.turns[0] if self.turns else ""

    def on_kill(self, name):
        self.turns = deque(one for one in self.turns if one != name)

    # For programs.

    def now(self):
        return self.time

    def container(self, alias):
        return next((server for server in self.servers if self.alias(server) == alias), "")

    def disk(self, name):
        return self.disks.setdefault(self.volume(name), {})

    def print(self, name, line):
        self.recording.logged(name, line, self.time)

    def later(self, name, seconds, action):
        """Call `action` after some time, unless the program has ended by then."""
        heapq.heappush(self.timers, (self.time + seconds, next(self.order), self.running[name], action))

    def exit(self, name, status):
        self.end(name, status, killed=False)

    def ask_as(self, name, host, message):
        """Send a request to the broker, the reference or a server."""
        frames = self.pack(name, message)
        if host == "broker":
            return self.through_broker(name, self.bot_socket, [b""] * self.has_empty_frame, frames, message)
        reply = self.directly(name, host, frames, message)
        self.time += TIMEOUT_SECONDS * (reply is None)
        return reply

    def push(self, name, host, message):
        """Send a message to a server, on a socket that has no replies."""
        if host in self.running and not self.cut & {name, host}:
            self.link(name, "PUSH", host, "PULL", 6001)[0].send(*self.pack(name, message))
            self.running[host].hear("", message)

    def subscribe(self, name, topic):
        if "proxy" in self.addresses and topic not in self.topics.setdefault(name, []):
            self.topics[name].append(topic)
            self.link(name, "SUB", "proxy", self.proxy_sockets[1], self.proxy_ports[1])[0].send(b"\1" + topic.encode())
            for server in self.servers if self.proxy_sockets[0] == "XSUB" else ():
                if ends := self.links.get((server, "proxy", self.proxy_ports[0])):
                    ends[1].send(b"\1" + topic.encode())

    def publish(self, name, topic, message):
        ends = self.links.get((name, "proxy", self.proxy_ports[0]))
        is_wanted = self.proxy_sockets[0] == "SUB" or any(topic.startswith(tuple(own)) for own in self.topics.values())
        if ends and is_wanted and name not in self.cut:
            frames = self.publication(topic, self.pack(name, message))
            ends[0].send(*frames)
            self.publications.append((topic, frames, message))

    def pack(self, name, message):
        return self.codec_of(name).pack(message)

    def codec_of(self, name):
        return self.codec

    # The containers.

    def __init__(self, edition, chance, servers, codec, classes):
        """`classes(name)` returns the class of a container's program, and the one that it changes to later."""
        self.requirements, self.chance, self.codec, self.classes = edition.requirements, chance, codec, classes
        self.time, self.packets, self.timers, self.order = BEGAN, [_HEADER], [], count()
        self.running, self.disks, self.links, self.topics = {}, {}, {}, {}
        self.turns, self.publications, self.cut = deque(), deque(), set()
        self.overwrites = {}
        self.servers = self.server_names(servers)
        middle = ["broker", *["proxy"] * ("proxy" in self.requirements), *["reference"] * ("rank" in self.requirements)]
        names = [name for name in (*middle, *self.servers, *self.bots, *self.interactive) if name not in self.absent]
        self.addresses = {name: bytes([10, 0, 0, place + 2]) for place, name in enumerate([*names, VISITOR])}
        mounts = {name: {"/data": f"volume:{self.volume(name)}"} for name in self.servers}
        members = [ProjectContainer(name, name, name in self.interactive, mounts.get(name, {})) for name in names]
        self.recording = Recording(Record(edition=edition, members=members, protos=codec.protos()))
        for name, address in self.addresses.items():
            self.recording.name(".".join(map(str, address)), name)
        for name in names:
            self.start(name)

    def start(self, name):
        self.recording.started(name, self.time)
        if name in ("broker", "proxy", *self.interactive):
            return
        program = self.running[name] = self.classes(name)[0](name, self)
        if name in self.servers and "proxy" in self.addresses:
            far = self.link(name, "PUB", "proxy", self.proxy_sockets[0], self.proxy_ports[0])[1]
            wanted = sorted({topic for own in self.topics.values() for topic in own})
            for topic in wanted if self.proxy_sockets[0] == "XSUB" else [""]:
                far.send(b"\1" + topic.encode())
        program.start()
        if name in self.servers:
            self.link(name, self.server_socket, "broker", "DEALER", 5556)
            self.turns = deque([*(one for one in self.turns if one != name), name])
        elif name in self.bots:
            self.live(program, program.life())

    def live(self, bot, life):
        self.age(bot)
        try:
            seconds = next(life)
        except StopIteration:
            self.exit(bot.name, 0)
        if self.running.get(bot.name) is bot:
            self.later(bot.name, seconds, lambda: self.live(bot, life))

    def age(self, program):
        if program.count >= LATE_COUNT:
            program.__class__ = self.classes(program.name)[1]

    def end(self, name, status, *, killed):
        self.running.pop(name, None)
        self.topics.pop(name, None)
        for key in [key for key in self.links if name in key[:2]]:
            self.links.pop(key)[0].close()
        self.on_kill(name)
        self.flush()
        self.recording.exited(name, status, self.time, killed=killed)

    # The network.

    def link(self, name, socket, host, its_socket, port):
        if (name, host, port) not in self.links:
            near, far = End(self, name, 33_000 + next(self.order) % 30_000), End(self, host, port)
            near.peer, far.peer = far, near
            near.write(flags=_SYN)
            far.write(flags=_SYN | _ACK)
            near.greet(socket)
            far.greet(its_socket)
            self.links[name, host, port] = near, far
        return self.links[name, host, port]

    def handle(self, host, handler, frames, message):
        """Return a program's reply. A request that it cannot read ends it, as an exception would."""
        try:
            return handler(message or self.codec_of(host).unpack(frames))
        except ValueError, LookupError, TypeError, StopIteration, RuntimeError:
            if message is not None:
                raise
            self.print(host, "Traceback (most recent call last):")
            self.exit(host, 1)
            return None

    def directly(self, name, host, frames, message):
        if host not in self.running or self.cut & {name, host}:
            return None
        port = 5559 if host == "reference" else 6000
        near, far = self.link(name, "REQ", host, "REP", port)
        near.send(b"", *frames)
        reply = self.handle(host, self.running[host].answer, frames, message)
        if reply is not None:
            sent = self.pack(host, reply)
            arrived = [overwritten(frame, self.overwrites.get(host, ())) for frame in sent]
            far.send(b"", *arrived)
            if arrived != sent and "time" in reply:  # programs are handed the message, and do not decode its frames
                reply = reply | {"time": self.shifted_time}
        if (reply is None or not self.keeps_connections) and self.links.pop((name, host, port), None):
            near.close()
        return reply

    def through_broker(self, name, socket, envelope, frames, message):
        near, far = self.link(name, socket, "broker", "ROUTER", 5555)
        near.send(*envelope, *frames)
        server, reply = self.running.get(self.next_server()), None
        if server is not None:
            worker, broker = self.links[server.name, "broker", 5556]
            identity = b"\0" + self.addresses[name]
            broker.send(identity, *envelope, *frames)
            self.age(server)
            reply = self.handle(server.name, server.serve, frames, message)
        if reply is None:
            self.links.pop((name, "broker", 5555))[0].close()
            return None
        frames = self.pack(server.name, reply)
        worker.send(identity, *envelope, *frames)
        far.send(*envelope, *frames)
        self.later(server.name, 0, server.after_reply) if name != VISITOR else server.after_reply()
        return reply

    def deliver(self):
        while self.publications:
            topic, frames, message = self.publications.popleft()
            for name, own in list(self.topics.items()):
                if name in self.topics and name not in self.cut and topic.startswith(tuple(own)):
                    self.links[name, "proxy", self.proxy_ports[1]][1].send(*frames)
                    if name in self.running:
                        self.running[name].hear(topic, message)

    def flush(self):
        self.recording.feed(b"".join(self.packets))
        self.packets.clear()
        self.recording.tick(self.time)

    # The `RunningSystem` of the checker.

    def sleep(self, seconds):
        self.run_timers_until(self.time + (seconds if seconds < 0.2 else max(seconds, POLL_SECONDS)))

    def run_timers_until(self, end):
        self.deliver()
        while self.timers and self.timers[0][0] < end:
            time, _order, program, action = heapq.heappop(self.timers)
            if self.running.get(program.name) is program:
                self.time = max(self.time, time)
                action()
                self.deliver()
        self.time = max(self.time, end)

    def read_facts(self):
        self.flush()
        return Facts(self.recording, self.recording.record.edition)

    def send_request(self, target, frames, seconds):
        if target.host == "broker":
            envelope = [b""] * (target.socket == "REQ" or frames[0] == b"")
            reply = self.through_broker(VISITOR, target.socket, envelope, frames[frames[0] == b"" :], None)
        else:
            reply = self.directly(VISITOR, target.host, frames, None)
        self.sleep(seconds if reply is None else 0)
        return reply is not None

    def subscribe_to_all(self, host, port):
        self.subscribe(VISITOR, "")

    def perform(self, what, name, others=()):
        if what in ("kill", "stop", "cut") and name not in self.running:
            return False
        if what == "stop":
            self.running[name].stop()
        if what in ("kill", "stop"):
            self.end(name, 137, killed=True)
        elif what == "restart":
            self.start(name)
        else:
            self.cut = {name} if what == "cut" else set()
        return True

    def overwrite(self, name, changes):
        self.overwrites[name], self.shifted_time = changes, self.time + SHIFT_SECONDS
        return True

    def files(self, name):
        return dict(self.disk(name)), True
