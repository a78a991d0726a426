"""What a server remembers about the disks of its peers, and the HELLO messages that it refuses (replication.md §3,
D6)."""

import pytest

from coreto.core.consensus.peer_memory import PEERS_MAX, PeerMemory, is_peer_memory_key
from coreto.wire.peer import Hello
from tests.support.machines import epoch, from_peer


@pytest.fixture
def memory():
    """The memory of the second run of `a`, which promised epoch 5 and acknowledged ten entries in it."""
    known = PeerMemory([])
    known.check_hello(hello(2, promised=0, last=0))
    known.record("r-a", 2, epoch(5), 10)
    return known


def hello(incarnation, *, promised=5, last=10, nonce=1, name="a"):
    return from_peer(name, Hello(promised=epoch(promised), last=last, nonce=nonce), incarnation=incarnation)


def test_hello_from_a_server_with_an_intact_disk_is_accepted(memory):
    assert memory.check_hello(hello(3, nonce=2)).accepted


def test_answer_to_a_hello_contains_the_nonce_of_the_hello(memory):
    assert memory.check_hello(hello(3, nonce=77)).nonce == 77


def test_hello_of_an_unknown_server_is_accepted(memory):
    assert memory.check_hello(hello(1, promised=0, last=0, name="b")).accepted


def test_hello_with_an_older_promise_is_refused(memory):
    answer = memory.check_hello(hello(3, promised=4, last=100, nonce=2))
    assert (answer.accepted, answer.promised, answer.match) == (False, epoch(5), 10)


def test_hello_with_a_shorter_log_in_the_same_epoch_is_refused(memory):
    assert not memory.check_hello(hello(3, last=9, nonce=2)).accepted


def test_hello_with_a_shorter_log_is_accepted_if_its_epoch_is_newer(memory):
    """Scenario S36: an acknowledged, uncommitted suffix was correctly replaced in a newer epoch."""
    assert memory.check_hello(hello(3, promised=6, last=4, nonce=2)).accepted


@pytest.mark.parametrize("incarnation", [1, 2])
def test_hello_with_an_old_incarnation_number_is_refused(memory, incarnation):
    """Only a copied disk can use a number again, whatever its log contains."""
    assert not memory.check_hello(hello(incarnation, promised=9, last=100, nonce=2)).accepted


def test_repeated_hello_is_accepted_after_further_messages(memory):
    first = hello(3, nonce=2)
    memory.check_hello(first)
    memory.record("r-a", 3, epoch(6), 20)
    assert memory.check_hello(first).accepted


def test_refused_hello_does_not_change_the_remembered_state(memory):
    memory.take_changes()
    memory.check_hello(hello(3, last=9, nonce=2))
    assert memory.take_changes() == []
    assert memory.check_hello(hello(3, nonce=2)).accepted


def test_state_of_a_peers_disk_is_recorded_only_after_its_hello(memory):
    """A late message of an earlier run or of a copy proves nothing about this disk."""
    memory.record("r-a", 1, epoch(9), 99)
    memory.record("r-x", 1, epoch(9), 99)
    assert memory.check_hello(hello(3, nonce=2)).accepted


def test_late_message_from_an_older_epoch_is_ignored(memory):
    memory.record("r-a", 2, epoch(4), 50)
    memory.record("r-a", 2, epoch(5), 7)
    assert not memory.check_hello(hello(3, last=9, nonce=2)).accepted


def test_hello_with_an_older_promise_is_refused_even_if_its_log_is_longer(memory):
    memory.record("r-a", 2, epoch(6), 0)
    assert not memory.check_hello(hello(3, promised=5, last=10, nonce=2)).accepted
    assert memory.check_hello(hello(3, promised=6, last=0, nonce=2)).accepted


def test_remembered_state_of_peers_survives_a_restart(memory):
    again = PeerMemory(memory.take_changes())
    assert not again.check_hello(hello(3, last=9, nonce=2)).accepted
    assert again.check_hello(hello(3, nonce=2)).accepted


def test_incarnation_number_of_a_peer_is_stored(memory):
    again = PeerMemory(memory.take_changes())
    assert not again.check_hello(hello(2, promised=9, last=99, nonce=2)).accepted
    assert again.check_hello(hello(2, promised=0, last=0, nonce=1)).accepted, "the same life, greeting again"


def test_remembered_peer_state_is_persisted_only_when_it_changes(memory):
    assert len(memory.take_changes()) == 1
    assert memory.take_changes() == []
    memory.record("r-a", 2, epoch(5), 10)
    assert memory.take_changes() == []


def test_storage_keys_of_peer_state_are_distinguished_from_other_metadata_keys(memory):
    assert all(is_peer_memory_key(key) for key, _ in memory.take_changes())
    assert not is_peer_memory_key("promised")


def test_many_unknown_servers_do_not_displace_known_peers(memory):
    for number in range(PEERS_MAX + 5):
        memory.check_hello(from_peer(f"x{number}", Hello(promised=epoch(1), last=0, nonce=1)))
    older = from_peer("a", Hello(promised=epoch(4), last=99, nonce=7), incarnation=3)
    assert not memory.check_hello(older).accepted
    assert len(memory.take_changes()) <= PEERS_MAX
