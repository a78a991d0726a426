"""An announced coordinator is a name, not a coordinator (protocol.md §2, "Announced coordinators")."""

from coreto.core.consensus.replica import Role
from coreto.wire.publication import Announcement
from tests.support.machines import Server, establish

ALONE = ("a",)


def coordinating():
    server = Server("a", ALONE)
    server.node.on_rank(1, server.time.now)
    server.wait(1.0)
    assert server.plays(Role.COORDINATOR)
    return server


def test_announcement_of_an_external_coordinator_is_shown_as_a_conflict():
    server = coordinating()
    server.node.on_announcement(Announcement("stranger", clock=7))
    status = server.node.status(server.time.now)
    assert (status["announced"], status["coordinator"]) == ("stranger", "a")
    assert "stranger" in status["conflict"]
    assert server.plays(Role.COORDINATOR)


def test_announcement_of_our_coordinator_is_not_shown_as_a_conflict():
    server = coordinating()
    server.node.on_announcement(Announcement("a"))
    assert server.node.status(server.time.now)["conflict"] == ""


def test_announcement_from_another_cluster_is_ignored():
    """M7. A server of another cluster may announce itself before it stops."""
    server = coordinating()
    server.node.on_announcement(Announcement("s4", rank=4, epoch=9, cluster="other"))
    status = server.node.status(server.time.now)
    assert (status["announced"], status["conflict"]) == ("", "")


def test_announcement_of_an_earlier_coordinator_is_not_shown_as_a_conflict():
    server = Server("a", "abc")
    establish(server, "b")
    server.node.on_announcement(Announcement("c", rank=3, epoch=1))
    status = server.node.status(server.time.now)
    assert (status["announced"], status["coordinator"], status["conflict"]) == ("c", "a", "")


def test_announced_name_with_control_characters_is_made_printable():
    server = coordinating()
    server.node.on_announcement(Announcement("\x1b[31m" + "x" * 500))
    assert "\x1b" not in server.node.status(server.time.now)["announced"]
