"""A damaged log is repaired with entries of other servers (replication.md §3, D5; Alagappan et al., FAST 2018, §3)."""

import msgspec
import pytest

from coreto.core.consensus.repair import RETRY_INTERVAL, SOURCE_TIMEOUT
from coreto.journal.events import LogDamaged
from coreto.wire.log import POSITION_ZERO
from coreto.wire.peer import Append, Hello, Join, Prepare, PreVote, RepairReply, RepairRequest
from tests.core.consensus.repairing import Patient, damaged, divided, give, rows
from tests.support.machines import Server, epoch, from_peer

LOG = rows(epoch(1), 4, 4, 4)
FIRST, MIDDLE, END = LOG
OTHER = rows(epoch(2, "c"), 4, first=5, chain=FIRST.chain, text="w")[0]
"""The entries 5 to 8 in a log of a newer epoch."""


def middle(*, header=True):
    return Patient(damaged(LOG, 5, header=header))


@pytest.fixture
def patient():
    """A server without its entries 5 to 8 of 12, which still knows their final chain."""
    return middle()


# Requests.


def test_damaged_server_requests_only_the_damaged_entries(patient):
    assert patient.asked() == [("a", 5, 8), ("c", 5, 8)]
    assert patient.met == ["a", "c"]


def test_log_repair_request_is_repeated_only_after_a_probe_reply_shows_it_was_lost(patient):
    patient.asked()
    patient.turn(RETRY_INTERVAL / 2)
    assert patient.asked() == []
    patient.turn(RETRY_INTERVAL)
    assert patient.asked() == [("a", 5, 4), ("c", 5, 4)], "a probe asks for no entries"
    patient.receive(give(name="c"))
    assert patient.ask_again() == [("a", 5, 4), ("c", 5, 8)]


def test_log_repair_fetches_from_one_peer_until_that_peer_goes_silent(patient):
    patient.asked()
    first_part = divided(LOG, 4, 2, 2, 4)[1]
    patient.receive(give(first_part), give(first_part, name="c"))
    assert patient.asked() == [("a", 7, 8)]
    patient.turn(SOURCE_TIMEOUT)
    assert patient.asked() == [("a", 7, 6), ("c", 7, 8)]


def test_damaged_server_also_sends_a_join_request(patient):
    """The voters that it knows may be outdated; a follower can send it the coordinator's address."""
    assert {letter.to for letter in patient.letters if isinstance(letter.message, Join)} == {"r-a", "r-c"}


def test_damaged_server_connects_to_its_peers_at_the_addresses_listed_by_the_reference(patient):
    """The voters of the genesis have no addresses, and every start may use another port."""
    patient.repair.on_list([{"name": "a", "address": "here"}, {"name": "c"}, {"name": "x", "address": "there"}, "c"])
    patient.turn()
    assert patient.met == ["a", "c", "a"]
    patient.repair.on_list([{"name": "a", "address": "here"}])
    patient.turn()
    assert patient.met == ["a", "c", "a"]


def test_server_list_is_requested_only_if_no_addresses_are_configured():
    assert middle().asked_reference == 0
    assert Patient(damaged(LOG, 5), look_up=True).asked_reference == 1


def test_damaged_entries_are_reported(patient):
    (event,) = [report.event for report in patient.reports if isinstance(report.event, LogDamaged)]
    assert (event.first, event.last) == (5, 8)


def test_damaged_ranges_are_repaired_in_order():
    patient = Patient(damaged(LOG, 5, 9))
    assert patient.asked()[0] == ("a", 5, 8)
    patient.receive(give(MIDDLE))
    patient.sync()
    assert patient.asked()[0] == ("a", 9, 12)
    patient.receive(give(END))
    patient.sync()
    assert patient.repair.done
    assert patient.disk.batches == LOG


# Accepted entries.


def test_entries_with_the_expected_chain_hash_are_accepted(patient):
    """The chain hash proves them, whether they are committed or not."""
    patient.receive(give(MIDDLE, commit=0))
    patient.sync()
    assert patient.repair.done
    assert (patient.disk.batches, patient.disk.damaged) == (LOG, {})


def test_log_repair_accepts_entries_with_different_batch_boundaries(patient):
    patient.receive(give(*divided(LOG, 4, 1, 2, 1, 4)[1:4]))
    patient.sync()
    assert patient.repair.done
    assert patient.disk.batches == [FIRST, *divided(LOG, 4, 1, 2, 1, 4)[1:4], END]


def test_committed_entries_are_accepted_without_a_known_chain_hash():
    patient = middle(header=False)
    patient.receive(give(MIDDLE, commit=8))
    patient.sync()
    assert patient.repair.done
    assert patient.disk.batches == LOG


def test_entries_without_a_known_chain_hash_wait_until_they_are_committed():
    patient = Patient(damaged(LOG, 9, header=False))
    patient.receive(give(END, commit=11))
    assert (patient.unsynced, patient.repair.done) == ([], False)
    assert patient.ask_again()[0] == ("a", 9, 12)
    patient.receive(give(END, commit=12))
    patient.sync()
    assert patient.repair.done


def test_uncommitted_entries_with_a_different_chain_hash_are_not_accepted(patient):
    patient.receive(give(OTHER, commit=4))
    assert (patient.unsynced, patient.repair.done) == ([], False)
    patient.receive(give(MIDDLE))
    patient.sync()
    assert patient.disk.batches == LOG


def test_log_repair_replaces_a_conflicting_suffix_with_a_peers_committed_entries(patient):
    """Entries that followed uncommitted ones were not committed either."""
    patient.receive(give(OTHER, commit=8))
    patient.sync()
    assert patient.repair.done
    assert patient.disk.batches == [FIRST, OTHER]


@pytest.mark.parametrize(("given", "is_newer"), [(OTHER, True), (MIDDLE, False)], ids=["replaced", "repaired"])
def test_log_shortened_by_a_repair_is_not_mistaken_for_a_rolled_back_disk(given, is_newer):
    """D6: the others remember that this server has acknowledged 12 entries in epoch 1."""
    disk, promised = damaged(LOG, 5), epoch(1)
    disk.meta["promised"] = tuple(promised)
    patient = Patient(disk)
    patient.receive(give(given, commit=8))
    patient.sync()
    after = disk.meta["promised"]
    assert (after > tuple(promised)) is is_newer
    assert after == given.epoch, "it can still follow the coordinator that wrote the entries"


def test_repair_that_shortens_the_log_always_raises_the_promised_epoch():
    disk = damaged(LOG, 5)
    disk.meta["promised"] = tuple(OTHER.epoch)
    patient = Patient(disk)
    patient.receive(give(OTHER, commit=8))
    patient.sync()
    assert OTHER.epoch < disk.meta["promised"] < epoch(2, "ca")


THEIRS = rows(epoch(2, "c"), 4, 2, first=5, chain=FIRST.chain, text="w")
"""The other servers store a committed entry at 5 that differs from ours, before the damage at 9."""


@pytest.mark.parametrize("header", [True, False], ids=["h is known", "h is lost"])
def test_repair_requests_earlier_entries_until_the_received_entries_connect_to_the_log(header):
    patient = Patient(damaged(LOG, 9, header=header))
    patient.receive(give(THEIRS[1], commit=10))
    assert (patient.unsynced, patient.asked()[-1]) == ([], ("a", 5, 10))
    patient.receive(give(*THEIRS, commit=10))
    patient.sync()
    assert patient.repair.done
    assert (patient.disk.batches, patient.disk.damaged) == ([FIRST, *THEIRS], {})


def test_repair_replaces_our_entries_only_when_all_new_entries_have_arrived():
    """Committed entries that we also store may be part of a majority, so they are never removed."""
    own = rows(epoch(1), 4, 4, 4)
    patient = Patient(damaged(own, 9))
    patient.receive(give(THEIRS[1], commit=10))
    patient.receive(give(*divided([FIRST, *THEIRS], 4, 2)[1:2], commit=10))
    assert (patient.unsynced, patient.repair.done) == ([], False)
    patient.receive(give(*divided([FIRST, *THEIRS], 4, 2)[2:3], commit=10))
    patient.sync()
    assert [(batch.first, batch.last) for batch in patient.disk.batches] == [(1, 4), (5, 6), (7, 8)]


def test_repair_takes_only_entries_that_the_peer_has_committed():
    patient = Patient(damaged(LOG, 9))
    patient.receive(give(THEIRS[1], commit=10))
    patient.receive(give(*THEIRS, commit=9))
    assert (patient.unsynced, patient.ask_again()[0]) == ([], ("a", 5, 10))


def test_different_uncommitted_entries_of_a_peer_do_not_replace_ours():
    patient = Patient(damaged(LOG, 9))
    patient.receive(give(THEIRS[1], commit=4))
    assert (patient.unsynced, patient.ask_again()[0]) == ([], ("a", 9, 12))


@pytest.mark.parametrize("commit", [5, 8])
def test_repair_never_replaces_committed_entries(commit):
    disk = damaged(LOG, 9)
    disk.meta["commit"] = (commit,)
    patient = Patient(disk)
    theirs = divided([FIRST, *THEIRS], 1)
    for first in (9, 6, 5):
        patient.receive(give(*theirs[first - 1 : 10], commit=10))
    assert patient.unsynced == []
    assert min(first for _peer, first, _last in patient.asked()) == commit + 1


def test_repair_is_done_when_entries_of_a_peer_have_replaced_all_damaged_entries():
    patient = Patient(damaged(LOG, 5, 9))
    patient.receive(give(OTHER, commit=8))
    patient.sync()
    assert patient.repair.done
    assert (patient.disk.batches, patient.disk.damaged) == ([FIRST, OTHER], {})


# In parts.


def test_committed_part_of_a_repair_is_stored_as_soon_as_it_arrives():
    one, two = divided(LOG, 4, 2, 2, 4)[1:3]
    patient = middle(header=False)
    patient.receive(give(one, commit=6))
    patient.sync()
    assert not patient.repair.done
    assert patient.asked()[-1] == ("a", 7, 8)
    patient.receive(give(two, commit=8))
    patient.sync()
    assert patient.repair.done
    assert patient.disk.batches == [FIRST, one, two, END]


def test_log_repair_buffers_chunks_until_the_final_hash_can_be_verified(patient):
    one, two = divided(LOG, 4, 2, 2, 4)[1:3]
    patient.receive(give(one))
    assert patient.unsynced == []
    assert patient.asked()[-1] == ("a", 7, 8)
    patient.receive(give(two))
    patient.sync()
    assert patient.disk.batches == [FIRST, one, two, END]


def test_log_repair_refetches_all_chunks_if_the_final_hash_is_wrong(patient):
    one, two = divided([FIRST, OTHER], 4, 2, 2)[1:]
    patient.receive(give(one), give(two))
    assert patient.unsynced == []
    assert patient.asked()[-1] == ("a", 5, 8)


def test_log_repair_completes_after_first_receiving_a_wrong_chunk(patient):
    """The wrong part came from an uncommitted suffix."""
    wrong = divided([FIRST, OTHER], 4, 2, 2)[1]
    one, two = divided(LOG, 4, 2, 2, 4)[1:3]
    patient.receive(give(wrong))
    patient.receive(give(two))
    assert patient.ask_again()[0] == ("a", 5, 8)
    patient.receive(give(one))
    patient.receive(give(two))
    patient.sync()
    assert patient.disk.batches == [FIRST, one, two, END]


# Ignored messages.


def rotten(batch):
    return msgspec.structs.replace(batch, body=batch.body[:-1] + bytes([batch.body[-1] ^ 1]))


@pytest.mark.parametrize(
    "batches",
    [
        (),
        (FIRST,),
        (END,),
        (MIDDLE, END),
        (rotten(MIDDLE),),
        (OTHER, END),
        (msgspec.structs.replace(MIDDLE, first=6),),
        (msgspec.structs.replace(MIDDLE, first=4),),
    ],
    ids=["empty", "before", "behind", "beyond", "rotten", "broken chain", "gap", "overlap"],
)
def test_unrequested_entries_are_ignored(patient, batches):
    """The commit index of that server does not count either."""
    patient.receive(give(*batches, commit=12))
    assert (patient.unsynced, patient.repair.done) == ([], False)
    patient.receive(give(MIDDLE))
    patient.sync()
    assert patient.disk.batches == LOG


def test_repair_answer_from_a_different_cluster_is_ignored(patient):
    patient.receive(msgspec.structs.replace(give(MIDDLE), cluster="other"))
    assert patient.unsynced == []


def test_second_answer_to_a_repair_request_is_ignored(patient):
    patient.receive(give(MIDDLE), give(MIDDLE, name="c"))
    assert len(patient.unsynced) == 1
    patient.sync()
    patient.receive(give(MIDDLE, name="c"))
    assert patient.unsynced == []
    assert patient.disk.batches == LOG


def test_repair_entries_received_during_a_disk_write_are_requested_again():
    patient = Patient(damaged(LOG, 5, 9))
    patient.receive(give(MIDDLE))
    patient.receive(give(END))
    assert len(patient.unsynced) == 1
    patient.sync()
    assert patient.asked()[-1] == ("a", 9, 12)


@pytest.mark.parametrize(
    "message",
    [
        Prepare(epoch=epoch(9), commit=0),
        PreVote(round=1, rank=1, max_epoch_counter=0),
        Append(epoch=epoch(9), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1),
        Hello(promised=epoch(9), last=0, nonce=1),
        RepairRequest(after=0, upto=12),
    ],
    ids=lambda message: type(message).__name__,
)
def test_server_with_a_damaged_log_ignores_election_and_replication_messages(patient, message):
    """D5: a damaged server answers nothing and writes nothing."""
    patient.letters.clear()
    patient.receive(from_peer("a", message))
    assert (patient.letters, patient.unsynced) == ([], [])


# The disk.


def test_repair_that_truncates_the_log_is_a_single_disk_write(patient):
    """A crash between two writes would leave a contradictory log."""
    patient.receive(give(OTHER, commit=8))
    (persist,) = patient.unsynced
    assert (persist.log, [(mend.first, mend.last) for mend in persist.repairs]) == ((9,), [(5, 8)])


def test_disk_writes_of_a_repair_are_numbered_consecutively():
    patient = Patient(damaged(LOG, 1, 5, 9))
    numbers = []
    for batch in LOG:
        patient.receive(give(batch))
        numbers += [persist.number for persist in patient.unsynced]
        patient.sync()
    assert numbers == [1, 2, 3]


def test_only_the_remaining_entries_are_requested_after_a_crash():
    patient = Patient(damaged(LOG, 5, 9))
    patient.receive(give(MIDDLE))
    patient.sync()
    patient.receive(give(END))
    again = Patient(patient.disk)
    assert again.asked() == [("a", 9, 12), ("c", 9, 12)]


# The other server.


def test_server_sends_requested_entries_with_its_commit_index():
    server = Server("a", ("a", "b", "c"))
    server.disk.batches = list(LOG)
    server.disk.meta["commit"] = (9,)
    server.start()
    server.receive(from_peer("b", RepairRequest(after=4, upto=8)))
    ((to, message),) = server.take_sent(RepairReply)
    assert (to, message.batches, message.commit) == ("b", (MIDDLE,), 9)


def test_server_sends_only_entries_that_it_has():
    server = Server("a", ("a", "b", "c"))
    server.disk.batches = LOG[:2]
    server.start()
    server.receive(from_peer("b", RepairRequest(after=4, upto=12)), from_peer("b", RepairRequest(after=8, upto=12)))
    assert [message.batches for _, message in server.take_sent(RepairReply)] == [(MIDDLE,), ()]


def test_repairing_server_sends_its_new_address_to_peers():
    patient = Patient(damaged(rows(epoch(1), 2, 2), 1))
    patient.letters.clear()
    patient.repair.change_address("elsewhere")
    patient.turn(RETRY_INTERVAL)
    assert {letter.message.address for letter in patient.letters if isinstance(letter.message, Join)} == {"elsewhere"}
