"""Parts of captured systems, and the findings about them."""

import msgpack

from tests.support.captures import (
    ACK,
    BROKER,
    CLIENTS,
    FIN,
    PROXY,
    REFERENCE,
    ROLES,
    SERVERS,
    Wire,
    command,
    tapped,
)

NAMES = {address: name for name, address in (SERVERS | CLIENTS).items()}
NAMES |= {BROKER: "broker", PROXY: "proxy", REFERENCE: "reference"}
ALFA, BETA = SERVERS.values()
ANA, BIA = CLIENTS.values()
HERE = "127.0.0.1"


def bot_with_topics(topics, *, has_publisher=True, published="", accepted=True):
    """A bot publishes twenty times in the channel `sala`."""
    wire = Wire()
    near, far = wire.connect(ANA, "REQ", ALFA, "REP")
    reader, outlet = wire.connect(ANA, "SUB", PROXY, "XPUB", 5558)
    inlet = wire.connect(ALFA, "PUB", PROXY, "XSUB", 5557)[0] if has_publisher else None
    near.send(b"", msgpack.packb({"op": "hello", "name": "ana"}))
    far.send(b"", msgpack.packb({"rooms": ["sala", "sala2"]}))
    for topic in topics:
        reader.write(command(b"SUBSCRIBE", topic.encode()))
        if inlet:
            inlet.peer.send(b"\1" + topic.encode())
    for number in range(20):
        wire.wait(0.5)
        near.send(b"", msgpack.packb({"op": "say", "name": "ana", "room": "sala", "text": f"frase {number}"}))
        for end in (inlet, outlet) if published else ():
            end.send(published.encode(), b"frase %d" % number)
        far.send(b"", msgpack.packb({"ok": accepted}))
    return wire


def without(system, client, rounds):
    (other,) = CLIENTS.keys() - {client}
    for number in range(rounds):
        system.wire.wait(0.5)
        system.request(other, list(SERVERS)[number % 2], "list")
    return system.wire


def end_programs(wire, seconds_between=0.0):
    """Close each connection from the end that last used it, and let the capture go on."""
    for last in {frozenset((one.source, one.target)): one for one in wire.packets if not one.is_udp}.values():
        wire.wait(seconds_between)
        closing = last._replace(time=wire.now, sequence=last.sequence + len(last.data), flags=FIN | ACK, data=b"")
        wire.packets.append(closing)
    idle(wire, 30)


def idle(wire, seconds):
    wire.wait(seconds)
    wire.dns("10.0.0.99", "example.org", "10.0.0.98")
    return wire


def findings(wire):
    """Return the findings, which must not depend on whether the capture or the programs stop first."""
    found = tapped(idle(wire, 0), names=NAMES).summary().findings
    end_programs(wire)
    assert tapped(wire, names=NAMES).summary().findings == found
    return found


def plain_proxy(wire, topics, publisher=ALFA, proxy=PROXY, reader=ANA):
    """Like `through_proxy`, with a SUB and a PUB. The proxy subscribes to `topics`, and its subscriber to `rain`."""
    inlet, back = wire.connect(publisher, "PUB", proxy, "SUB", 7000)
    for topic in topics:
        back.send(b"\1" + topic)
    wire.wait(1)
    near, outlet = wire.connect(reader, "SUB", proxy, "PUB", 7001)
    near.send(b"\1rain")
    return inlet, outlet


def moved(packets, connects, listens, only=ROLES):
    def place(end):
        return (listens if end[1] < 30_000 else connects, end[1]) if end[0] in only else end

    return [one._replace(source=place(one.source), target=place(one.target)) for one in packets]
