"""The capture of a system with an election, requests for the time, and copies; one copy is lost."""

import msgpack

from tests.support.captures import SERVERS, System, tapped

AHEAD_SECONDS = 2.0
"""By how much the clock of beta is ahead."""
HOSTILE = "<img src=x onerror=alert(1)>"
RANKS = {"alfa": 0, "beta": 1}


class OwnSystem(System):
    """Each server sends every chat message on to the other, and asks it things at port 6000."""

    def __init__(self):
        super().__init__()
        alfa, beta = SERVERS.values()
        self.peers = {
            "alfa": self.wire.connect(alfa, "REQ", beta, "REP", 6000),
            "beta": self.wire.connect(beta, "REQ", alfa, "REP", 6000),
        }

    def ask_reference(self, name, op):
        self.exchange(self.asking[name], name, "reference", {"op": op, "name": name}, {"rank": RANKS[name]})

    def ask_peer(self, name, request, reply):
        self.exchange(self.peers[name], name, next(other for other in SERVERS if other != name), request, reply)

    def exchange(self, ends, requester, replier, request, reply):
        request_end, reply_end = ends
        hops = [(request_end, requester, replier, request), (reply_end, replier, requester, reply)]
        for end, sender, receiver, fields in hops:
            if fields is not None:
                self.clocks[sender] += 1
                end.send(b"", msgpack.packb({**fields, "at": self.wire.now, "tick": self.clocks[sender]}))
                self._receive(receiver, sender)
                self.wire.wait(0.01)

    def post(self, client, server, text, *, is_copied=True):
        raw = self._encode(client, {"op": "publish", "room": "geral", "text": text}, 0)
        route = client.encode()
        self.asking[client][0].send(b"", raw)
        self.work[server][1].send(route, b"", raw)
        self._receive(server, client)
        self.publish(server, b"geral", op="post", text=text)
        raw = self._answer(server, client)
        self.work[server][0].send(route, b"", raw)
        self.asking[client][1].send(b"", raw)
        self._receive(client, server)
        if is_copied:
            self.ask_peer(server, {"op": "replicate", "room": "geral", "text": text}, {"ok": True})
        self.wire.wait(0.3)


def system_with_lost_copy():
    """alfa gets the posts 0, 2, 4 …; beta gets the others, and no copy of `lost`. alfa asks for the time three times,
    and the last time gets no answer."""
    system = OwnSystem()
    system.ask_peer("alfa", {"op": "election"}, {"op": "ok"})
    system.announce("beta")
    for number, text in enumerate(["oi", "oi", HOSTILE, "oi", "lost", "oi", "oi", "tchau"]):
        system.post(("ana", "bia")[number % 2], list(SERVERS)[number % 2], text, is_copied=text != "lost")
        if number in (2, 5):
            system.ask_peer("alfa", {"op": "clock"}, {"ok": True, "hour": system.wire.now + AHEAD_SECONDS})
    system.ask_peer("alfa", {"op": "clock"}, None)
    system.wire.wait(5)
    system.ask_peer("beta", {"op": "election"}, {"op": "ok"})
    system.announce("alfa")
    return system


def journal_of(system):
    """Read the capture twice, as `coreto open` does."""
    events = []
    tapped(system.wire, sink=events.append, after=tapped(system.wire))
    return events
