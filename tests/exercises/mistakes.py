"""Mistakes that students make in the exercises. The list is older than the judges, which were not consulted for it."""

MISTAKES = {
    "lamport": (
        "the counter does not grow before a send",
        "the received stamp is ignored",
        "the received stamp replaces a higher counter",
        "the message is stamped before the counter grows",
        "the counter is not stored",
    ),
    "berkeley": (
        "the correction has the wrong sign",
        "the travel time of a reply is ignored",
        "everybody copies the coordinator's clock",
        "a slow reply is trusted",
        "a late or repeated correction is added again",
        "the coordinator waits for a node that is down",
    ),
    "bully-election": (
        "a stale timer fires after an OK",
        "an ELECTION gets no OK",
        "after an OK the node waits for ever",
        "a restarted node follows a lower coordinator",
    ),
    "majority-election": (
        "the vote is not stored",
        "a node votes twice in an epoch",
        "a duplicated vote counts twice",
        "a vote of an older epoch counts",
        "half of the nodes count as a majority",
    ),
    "replicated-chat": (
        "a follower acknowledges before it stores",
        "the coordinator confirms what only it has stored",
        "a candidate with an older log gets votes",
        "a repeated request is appended again",
        "a follower does not compare the previous entry",
    ),
}
