"""Three servers whose messages the test delivers (replication.md G3, G5, and scenarios of §14)."""

from coreto.core.consensus.replica import Role
from coreto.wire.log import RequestKey
from tests.core.consensus.server_group import ServerGroup
from tests.support.machines import epoch, request

VOTERS = ("a", "b", "c")


def test_server_with_the_highest_rank_becomes_coordinator_of_a_new_cluster():
    """G5, L2; afterwards no new epoch begins (L3)."""
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    assert group.coordinators() == ["c"]
    group.pass_time(5.0)
    assert {server.node.replica.promised for server in group.servers.values()} == {epoch(1, "c")}


def test_server_with_the_next_highest_rank_takes_over_when_the_coordinator_is_cut_off():
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group.cut = {"c"}
    group.pass_time(4.0)
    assert group["b"].plays(Role.COORDINATOR)
    assert group["a"].plays(Role.FOLLOWER)


def test_acknowledged_write_reaches_all_servers():
    """G3: the same entries in the same order, and the same state."""
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    for user in ("ana", "bia"):
        group["c"].work(1, request("login", user=user), RequestKey(9, 1, 1))
        group.pass_time(0.3)
    chains = {server.node.log.chain for server in group.servers.values()}
    digests = {server.node.chat.digest for server in group.servers.values()}
    assert len(chains) == len(digests) == 1
    assert {server.node.replica.commit_index for server in group.servers.values()} == {3}


def test_follower_forwards_a_write_and_answers_the_client():
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    assert group["a"].ask(request("login", user="ana")) == {}
    group.pass_time(0.3)
    assert len(group["a"].replies) == 1
    assert group["b"].node.chat.tables.get("topics", ("user", "ana")) is not None


def test_entries_of_an_isolated_coordinator_are_replaced_when_it_returns():
    """Scenario S6: afterwards its own entries are replaced by those of the majority."""
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group.cut = {"c"}
    group["c"].ask(request("login", user="lost"))
    group.pass_time(4.0)
    group["b"].ask(request("login", user="kept"))
    group.pass_time(0.3)
    group.cut = set()
    group.pass_time(3.0)
    tables = group["c"].node.chat.tables
    assert tables.get("topics", ("user", "kept")) is not None
    assert tables.get("topics", ("user", "lost")) is None
    assert len({server.node.log.chain for server in group.servers.values()}) == 1


def test_no_entry_is_lost_when_the_server_with_the_highest_rank_returns_with_an_old_log():
    """Scenario S3: it adopts the better log."""
    group = ServerGroup(*VOTERS)
    group.pass_time(0.5)
    group.cut = {"c"}
    group.pass_time(4.0)
    group["b"].ask(request("login", user="ana"))
    group.pass_time(0.3)
    group.cut = {"b"}
    group["c"].start()
    group.pass_time(6.0)
    assert group["c"].plays(Role.COORDINATOR)
    assert group["c"].node.chat.tables.get("topics", ("user", "ana")) is not None
