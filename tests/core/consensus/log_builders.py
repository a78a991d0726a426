"""Logs, writes and acknowledgements for a server that a test drives."""

from coreto.wire.log import RequestKey, make_batch
from coreto.wire.peer import AppendAccepted
from tests.support.machines import Server, entry, epoch, from_peer, request

VOTERS = ("a", "b", "c")


def batch_of(counter, first, bodies, chain_before=0, name="a"):
    return make_batch(first, epoch(counter, name), [entry(body) for body in bodies], chain_before)


def server_with_log(batches, name="b", voters=VOTERS, commit=0):
    """A server whose disk holds these batches."""
    server = Server(name, voters)
    server.disk.batches = list(batches)
    server.disk.meta["commit"] = (commit,)
    server.start()
    return server


def write(server, number=2):
    server.work(number, request("login", user="ana"), RequestKey(99, number, 1))


def ack(name, match, seq=10**6, in_epoch=None):
    return from_peer(name, AppendAccepted(epoch=in_epoch or epoch(1, "b"), match=match, seq=seq))
