"""The consensus mutants that the search must find. Importing this module adds its own to `removed_rules.RULES`."""

import msgspec

from coreto.core.consensus.candidacy import Candidacy
from coreto.core.consensus.following import Follower
from coreto.core.consensus.log import ReplicatedLog
from coreto.core.consensus.promises import Promiser
from coreto.core.consensus.repair import Repair
from coreto.core.consensus.replica import Replica, Role
from coreto.simulator.cluster.removed_rules import RULES, instead

# Figure 8 alone. The mutant "C1" also lets a server coordinate before its noop is committed.
RULES["figure 8 alone"] = RULES["C1"][:1]


@instead("adoption ends early", Candidacy, "_has_log_of")
def _stop_at_the_best_epoch(original, candidacy, best):
    """A candidate that has fetched some entries stops once it has reached the last epoch of the best log."""
    has_fetched = candidacy._fetching_from is not None and candidacy._log.has_writes
    return original(candidacy, best) or (has_fetched and candidacy._log.last.epoch == best.last.epoch)


@instead("truncated voters stay", ReplicatedLog, "truncate")
def _keep_configs(original, log, index, commit):
    configs = log._config_entries
    original(log, index, commit)
    log._config_entries = configs
    log._use_latest_config()


@instead("ack of an earlier epoch counts", Replica, "on_append_accepted")
def _ignore_the_epoch(original, replica, reply, now):
    original(replica, msgspec.structs.replace(reply, epoch=replica.promised), now)


@instead("read confirmed by an earlier append", Replica, "is_read_confirmed")
def _off_by_one(original, replica, read_seq):
    return original(replica, read_seq - 1)


@instead("epoch of an append is not stored", Follower, "on_append")
def _promise_in_memory(original, follower, append, now):
    follower._replica.promised = max(follower._replica.promised, append.epoch)
    original(follower, append, now)


@instead("repair drops a live tail", Repair, "_conflicts_with")
def _take_the_promised_epoch_for_a_conflict(original, repair, committed):
    is_unreadable = committed.index >= repair._next_index
    return original(repair, committed) or (is_unreadable and committed.epoch == repair._promised_at_start)


@instead("a winner promises and goes on", Promiser, "_leave_older_epoch")
def _keep_establishing(original, promiser, now):
    if promiser._replica.role is not Role.ESTABLISHING:
        original(promiser, now)


FIRST_SEEDS = {
    "A2 fencing": 2,
    "A4 compare epochs": 2,
    "A4 truncate always": 4,
    "C1": 2,
    "C1 a majority of all voters": 5,
    "D1 for acks": 0,
    "D1 for promises": 0,
    "D2 by length": 47,
    "D3 an epoch is used by one life": 0,
    "D3 a lone voter stores its epoch first": 10,
    "D4 a failed sync is fatal": 4,
    "D5 damage is not the end of the log": 5,
    "D5 only what is proved": 16,
    "D5 a repair promises its epoch": 16,
    "D6 peer memory": 11,
    "D6 acknowledged entries": 11,
    "D6 HELLO before APPEND": 4,
    "M1 learners are not counted": 1,
    "M2 one change at a time": 5,
    "M2 one voter at a time": 88,
    "M2 our own epoch first": 2,
    "P3 best log": 0,
    "P3 config of the best log": 1,
    "compare by length only": 7,
    "epoch without id": 0,
    "linear reads by ReadIndex": 17,
    "majority of who seems alive": 0,
    "figure 8 alone": 0,
    "adoption ends early": 4,
    "truncated voters stay": 8,
    "ack of an earlier epoch counts": 269,
    "read confirmed by an earlier append": 17,
    "epoch of an append is not stored": 0,
    "repair drops a live tail": 13,
    "a winner promises and goes on": 0,
}
"""Where a test begins to search for each mutant. `orders.py --mutants` prints the current values."""
