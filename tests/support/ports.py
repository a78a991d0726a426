"""Free ports on the loopback interface.

A port that is free now may be taken before it is bound; so each process that runs tests has its own network
(`own_network`), or else its own range of ports.
A role with a key also binds the port `PEER_PORT_STEP` above its own, so that port must be in the same range.
"""

import os
import random
import socket
from collections import deque

from coreto.net.security import PEER_PORT_STEP

OFFSETS = (*range(8), 13, 14, 15, 25, *range(30, 38), *range(46, 52), *range(55, 58))
"""The offsets that a cluster binds above its base port, with NATS, up to six servers, and three that join."""
SPAN = 65
"""Number of ports reserved for each base port."""
ATTEMPTS = 1000
WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
WORKERS = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
"""Number of this process among those that run tests, from pytest-xdist."""


def share(ports: range, worker: int = WORKER, workers: int = WORKERS) -> range:
    """Return the part of these ports for this process, with room for the second port of each if it is large enough."""
    size = len(ports) // workers
    index = worker % workers  # the replacement of a crashed worker gets a new number, beyond the count
    own_ports = ports[index * size : (index + 1) * size]
    return own_ports[:-PEER_PORT_STEP] if size > PEER_PORT_STEP + 4 * SPAN else own_ports


EVERY_SINGLE = range(10_000, 20_000)
EVERY_BASE = range(20_000, 32_000)
"""Below the ports that systems assign to outgoing connections."""
SINGLES = share(EVERY_SINGLE)
BASES = share(EVERY_BASE)

_chance = random.SystemRandom()
_returned_ports: set[int] = set()
"""Single ports that were already returned, so that two roles of one test get different ones."""
_recent_ranges: deque[set[int]] = deque(maxlen=4)
"""The ports of the latest base ports. Their clusters may not have started yet, or may start again."""


def use_every_port() -> None:
    """Give this process the shares of the others too: it is alone on its network."""
    global SINGLES, BASES
    SINGLES = EVERY_SINGLE[:-PEER_PORT_STEP]
    BASES = EVERY_BASE[:-PEER_PORT_STEP]


def free_base_port() -> int:
    """Return a base port whose whole range is free at this moment."""
    for _ in range(ATTEMPTS):
        base = _chance.choice(BASES[:-SPAN])
        ports = {base + offset + above for offset in OFFSETS for above in (0, PEER_PORT_STEP)}
        if all(map(ports.isdisjoint, _recent_ranges)) and all(map(is_free, ports)):
            _recent_ranges.append(ports)
            return base
    raise AssertionError(f"no free range of ports found in {ATTEMPTS} attempts")


def free_port() -> int:
    """Return a free port that was not returned before."""
    for _ in range(ATTEMPTS):
        port = _chance.choice(SINGLES)
        ports = {port, port + PEER_PORT_STEP}
        if ports.isdisjoint(_returned_ports) and all(map(is_free, ports)):
            _returned_ports.update(ports)
            return port
    raise AssertionError(f"no free port found in {ATTEMPTS} attempts")


def is_free(port: int) -> bool:
    """Whether the port can be bound on 127.0.0.1."""
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


def accepts(port: int) -> bool:
    """Whether somebody listens on the port."""
    with socket.socket() as probe:
        probe.settimeout(1.0)
        return probe.connect_ex(("127.0.0.1", port)) == 0
