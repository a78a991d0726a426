"""Real sockets with drawn types, envelopes, routing ids, subscriptions and timeouts, as the judge of the tap's model.

    python -m tests.projects.tap.drawn_sockets 1000

Each connection goes through a relay that records its bytes. To know that a socket has dropped a message, and is not
just late, two other sockets exchange messages: one thread of libzmq serves all, so by then it has read the
earlier bytes.

A REQ socket may time out: it then asks again (ZMQ_REQ_RELAXED), or a new socket takes its place. A REP socket may be
slow, but it answers every request once, so the tap must never blame it.
"""

import random
import select
import socket
import sys
from collections import Counter
from contextlib import ExitStack, suppress

import zmq

from coreto.projects.tap.delivery import PubSocket
from coreto.projects.tap.findings.listing import LOST_REQUESTS
from coreto.projects.tap.findings.requesting import REPLY_SECONDS
from coreto.projects.tap.tap import Tap
from coreto.projects.tap.wire.zmtp import COMPATIBLE_TYPES
from tests.support.captures import Wire, pcap

STEPS, PEERS_MAX, SECONDS_MAX = 24, 3, 30
TOPICS = (b"", b"a", b"ab", b"abc", b"b", b"\xff")
ROUTING_IDS = (b"", b"x", b"x", b"y")
ENVELOPES = ([], [b""], [b""], [b"hop"], [b"hop", b""], [b"four", b""], [b"", b""], [b"a", b"b", b""])


class Program:
    def __init__(self, context, kind, address, chance):
        self.kind, self.address, self.socket = kind, address, context.socket(getattr(zmq, kind))
        self.is_relaxed, self.routes = False, []
        """The frames before the body of each message that it has received."""
        if kind in ("REQ", "DEALER", "ROUTER") and (routing_id := chance.choice(ROUTING_IDS)):
            self.socket.routing_id = routing_id
        if kind == "ROUTER":
            self.socket.router_handover = chance.random() < 0.3
        if kind == "REQ":
            self.socket.req_correlate = chance.random() < 0.3
            self.socket.req_relaxed = self.is_relaxed = chance.random() < 0.4
        self.is_slow = kind == "REP" and chance.random() < 0.5
        self.is_waiting = False
        """For REQ: whether its last request has no reply yet."""


class Relay:
    """One connection."""

    def __init__(self, wire, caller, listener, stack):
        self.caller, self.listener = caller, listener
        if not listener.socket.last_endpoint:
            listener.socket.bind("tcp://127.0.0.1:*")
        port = int(listener.socket.last_endpoint.rpartition(b":")[2])
        with socket.create_server(("127.0.0.1", 0)) as door:
            door.settimeout(SECONDS_MAX)
            caller.socket.connect(f"tcp://127.0.0.1:{door.getsockname()[1]}")
            near = stack.enter_context(door.accept()[0])
        far = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        ends = wire.tcp(caller.address, listener.address, 5555)
        self.ways = {near: (far, ends[0]), far: (near, ends[1])}
        for one in self.ways:
            one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def carry(self):
        for source in select.select(list(self.ways), [], [], 0)[0]:
            (target, end), data = self.ways[source], b""
            with suppress(ConnectionError):
                data = source.recv(1 << 16)
                target.sendall(data)
            if not data:
                self.cut(end)
                return
            end.write(data)

    def cut(self, end=None):
        (end or next(iter(self.ways.values()))[1]).close()
        for one in self.ways:
            one.close()
        self.ways = {}


class ModelTap(Tap):
    def __init__(self):
        self.carried, self.sides = [], []
        super().__init__(on_message=self.carried.append)
        self.feed(pcap([]))

    def on_connection(self, side):
        self.sides += [side, side.reverse]
        super().on_connection(side)


class Case:
    """One socket and its peers. Each message ends with a body that no other has."""

    def __init__(self, seed, context, stack):
        self.chance, self.context, self.stack = random.Random(seed), context, stack
        self.wire, self.tap = Wire(), ModelTap()
        self.programs, self.relays, self.bodies = [], [], []
        self.retries, self.was_cut = Counter(), False
        self.received, self.expected, self.filtered = set(), set(), set()
        """Pairs of an address and a body. The last two are what the model says of each publication."""
        self.hub = self._start(self.chance.choice([*COMPATIBLE_TYPES, "ROUTER", "ROUTER", "REQ", "REP", "DEALER"]))
        self.hub_listens = self.chance.random() < 0.75
        self.ping, self.pong = (stack.enter_context(context.socket(zmq.PAIR)) for _end in range(2))
        self.ping.bind("tcp://127.0.0.1:*")
        self.pong.connect(self.ping.last_endpoint.decode())

    def run(self):
        for _step in range(STEPS):
            draw, connected = self.chance.random(), [relay for relay in self.relays if relay.ways]
            if len(self.relays) < PEERS_MAX and (draw < 0.25 or not connected):
                peer = self._start(self.chance.choice(COMPATIBLE_TYPES[self.hub.kind]))
                ends = (peer, self.hub) if self.hub_listens else (self.hub, peer)
                self.relays.append(Relay(self.wire, *ends, self.stack))
            elif draw > 0.96 and connected:
                self.chance.choice(connected).cut()
                self.was_cut = True
            else:
                self._act(self.chance.choice([self.hub, *self.programs]))
            self._settle()
        for program in self.programs:
            if program.is_slow and program.socket.events & zmq.POLLOUT:
                self._send(program, [])
            program.is_slow = False
        self._settle()
        self.wire.wait(2 * REPLY_SECONDS)
        self.wire.tcp("10.0.1.1", "10.0.1.2", 80)  # the capture goes on, so missing replies are due
        self._settle()
        self.tap.finish()

    def _start(self, kind):
        self.programs.append(Program(self.context, kind, f"10.0.0.{len(self.programs) + 1}", self.chance))
        self.stack.enter_context(self.programs[-1].socket)
        return self.programs[-1]

    def _act(self, program):
        chance, topic = self.chance, self.chance.choice(TOPICS)
        if program.kind == "SUB":
            program.socket.set(chance.choice([zmq.SUBSCRIBE, zmq.SUBSCRIBE, zmq.UNSUBSCRIBE]), topic)
        elif program.kind == "XSUB" and chance.random() < 0.85:
            program.socket.send(chance.choice([b"\1", b"\1", b"\0"]) + topic)
        elif program.kind in ("PUB", "XPUB"):
            self._publish(program, topic)
        elif program.kind == "ROUTER":
            route = chance.choice(program.routes[-2:] or [[b"x"], [b"y"]])
            self._send(program, route if chance.random() < 0.6 else [route[0], *chance.choice(ENVELOPES)])
        elif program.socket.events & zmq.POLLOUT:
            self.retries["retry on the same socket"] += program.is_waiting and program.is_relaxed
            program.is_waiting = program.kind == "REQ"
            self._send(program, chance.choice(ENVELOPES) if program.kind not in ("XSUB", "REP") else [])
        elif program.is_waiting and chance.random() < 0.5:
            self._retry_with_a_new_socket(program)

    def _retry_with_a_new_socket(self, old):
        own = [relay for relay in self.relays if relay.ways and old in (relay.caller, relay.listener)]
        if not own or any(relay.listener is old for relay in own):
            return
        old.socket.close()
        new = Program(self.context, "REQ", old.address, self.chance)
        new.socket.routing_id = b"retry %d" % len(self.bodies)
        self.stack.enter_context(new.socket)
        self.programs[self.programs.index(old)] = new
        self.hub = new if old is self.hub else self.hub
        while any(relay.ways for relay in own):
            self._settle()
        for relay in own:
            self.relays[self.relays.index(relay)] = Relay(self.wire, new, relay.listener, self.stack)
        self._settle()
        self.retries["retry on a new socket"] += 1
        self._act(new)

    def _send(self, program, frames):
        self.bodies.append(b"body %d" % len(self.bodies))
        program.socket.send_multipart([*frames, self.bodies[-1]], zmq.DONTWAIT)

    def _publish(self, program, topic):
        frames = [topic] if self.chance.random() < 0.8 else []
        self._send(program, frames)
        for side in self.tap.sides:
            if (
                side.sender.address == program.address
                and isinstance(side.model, PubSocket)
                and not side.stream.is_ended
            ):
                is_sent = side.model.match([*frames, self.bodies[-1]][0]) is not None
                (self.expected if is_sent else self.filtered).add((side.receiver.address, self.bodies[-1]))

    def _settle(self):
        """Go on until nothing has happened for some rounds: closing a queue takes libzmq's threads several steps."""
        quiet = 0
        while quiet < 5:
            for sender, receiver in ((self.ping, self.pong), (self.pong, self.ping)):
                sender.send(b"")
                receiver.recv()
            for relay in self.relays:
                relay.carry()
            count = sum(map(self._read, self.programs))
            quiet = 0 if count or self.wire.packets else quiet + 1
            self.tap.feed(pcap(self.wire.packets)[24:])
            self.wire.packets.clear()

    def _read(self, program):
        count = 0
        while program.socket.events & zmq.POLLIN:
            with suppress(zmq.Again):
                *route, body = program.socket.recv_multipart(zmq.DONTWAIT)
                count += 1
                program.routes.append(route)
                program.is_waiting = False
                self.received.add((program.address, body))
                if program.kind == "REP" and not program.is_slow:
                    self._send(program, [])
        return count

    def compare(self):
        """Return how many messages had each fate by the tap, and where the programs saw something else."""
        carried = {
            (one.receiver.address, one.frames[-1]): one for one in self.tap.carried if one.pattern != "subscription"
        }
        fates = dict.fromkeys(self.expected, "accepted") | dict.fromkeys(self.filtered, "filtered")
        wrong = [f"{place} was sent" for place in self.filtered & carried.keys()]
        fates |= {
            place: "cannot tell" if one.is_doubtful else one.dropped or "accepted" for place, one in carried.items()
        }
        for place, fate in fates.items():
            if fate != "cannot tell" and (fate == "accepted") != (place in self.received):
                wrong.append(f"{place}: {fate}")
        counts = Counter(fates.values())
        counts["never sent"] = len(set(self.bodies) - {body for _address, body in fates})
        findings = [one for one in self.tap.summary().findings if one.code in (*LOST_REQUESTS, "not_a_subscription")]
        reported = sum(one.count for one in findings if "HANDOVER" not in one.text)
        lost = len(carried.keys() - self.received) - counts["late_reply"]  # the asker drops that on purpose
        if reported > lost or (reported < lost and not counts["cannot tell"]):
            wrong.append(f"{lost} lost, and {reported} in the findings")
        return counts, wrong + self._blames()

    def _blames(self):
        """Return the findings that accuse a REP socket of answering twice, or never, when its client had timed out."""
        correct = {one.address for one in self.programs if one.kind == "REP"}
        askers = {one.address for one in self.programs if one.kind == "REQ"}
        addresses = {host.name: host.address for host in self.tap.hosts()}
        found = []
        for one in self.tap.summary().findings:
            ends = [addresses[name] for name in one.names]
            is_twice = one.code == "unasked_reply" and ends[0] in correct and "exactly one reply" in one.cure
            is_never = one.code == "unanswered" and ends[0] in askers and ends[1] in correct
            if is_twice or (is_never and "must reply to" in one.cure and not self.was_cut):
                found.append(one.text)
        return found


def judge(seeds):
    """Return the fates of the messages, the numbers of retries, and the disagreements."""
    counts, retries, disagreements = Counter(), Counter(), []
    with zmq.Context() as context:
        context.linger, context.reconnect_ivl, context.rcvtimeo = 0, -1, 1000 * SECONDS_MAX
        for seed in seeds:
            with ExitStack() as stack:
                case = Case(seed, context, stack)
                case.run()
            fates, wrong = case.compare()
            counts += fates
            retries += case.retries
            kinds = " ".join(program.kind for program in case.programs)
            disagreements += [f"seed {seed} ({kinds}): {one}" for one in wrong]
    return counts, retries, disagreements


if __name__ == "__main__":
    counts, retries, disagreements = judge(range(int(sys.argv[1])))
    for fate, count in counts.most_common():
        print(f"{fate}: {count} ({count / counts.total():.1%})")
    print(*(f"{how}: {count}" for how, count in retries.items()), sep="\n")
    print(*disagreements, f"disagreements: {len(disagreements)}", sep="\n")
    sys.exit(bool(disagreements))
