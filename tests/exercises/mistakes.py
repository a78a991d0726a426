"""Mistakes that students make, each as an edit of a worked solution. The list is older than the judges."""

from typing import NamedTuple


class Mistake(NamedTuple):
    exercise: str
    name: str
    level: int
    """The first level that catches it. The tests run only this one, to save time."""
    edits: dict[str, str]
    """Each key is a text that occurs once in the solution, and is replaced by its value."""


MISTAKES = (
    Mistake(
        "lamport",
        "the counter does not grow before a send",
        1,
        {"self.advance_to(self.clock + 1)": "pass"},
    ),
    Mistake(
        "lamport",
        "the received stamp is ignored",
        1,
        {'max(self.clock, message["clock"]) + 1': "self.clock + 1"},
    ),
    Mistake(
        "lamport",
        "the received stamp replaces a higher counter",
        1,
        {'max(self.clock, message["clock"]) + 1': 'message["clock"] + 1'},
    ),
    Mistake(
        "lamport",
        "the message is stamped before the counter grows",
        1,
        # With Lamport's own rule the receiver's "+ 1" hides this, so the edit uses the course's rule.
        {'"clock": self.clock}': '"clock": self.clock - 1}', 'message["clock"]) + 1': 'message["clock"])'},
    ),
    Mistake("lamport", "the counter is not stored", 3, {"self.store(clock=clock)": "pass"}),
    Mistake(
        "berkeley",
        "the correction has the wrong sign",
        1,
        {'average - reply["ahead"]': 'reply["ahead"] - average'},
    ),
    Mistake("berkeley", "the travel time of a reply is ignored", 1, {" + round_trip / 2": ""}),
    Mistake(
        "berkeley",
        "everybody copies the coordinator's clock",
        1,
        {'mean([0.0] + [reply["ahead"] for reply in self.replies.values()])': "0.0"},
    ),
    Mistake("berkeley", "a slow reply is trusted", 2, {"if round_trip > ROUND_TRIP_MAX:": "if False:"}),
    Mistake(
        "berkeley",
        "a late or repeated correction is added again",
        2,
        {
            ' and message["round"] > self.round': "",
            'self.offset = message["offset"]': 'self.offset += message["offset"]',
            'reply["offset"] + correction': "correction",
        },
    ),
    Mistake(
        "berkeley",
        "the coordinator waits for a node that is down",
        3,
        {'if name == "finish round":': 'if name == "finish round" and len(self.replies) == len(self.peers):'},
    ),
    Mistake(
        "bully-election",
        "a stale timer fires after an OK",
        1,
        {'"waiting"\n            self.cancel_timer("no answer")': '"waiting"'},
    ),
    Mistake("bully-election", "an ELECTION gets no OK", 1, {'self.send(sender, {"type": "OK"})': "pass"}),
    Mistake(
        "bully-election",
        "after an OK the node waits for ever",
        2,
        {'\n            self.set_timer("silence", SILENCE_SECONDS)': ""},
    ),
    Mistake("bully-election", "a restarted node follows a lower coordinator", 3, {" and sender > self.id": ""}),
    Mistake(
        "majority-election",
        "the vote is not stored",
        3,
        {"self.store(epoch=epoch, vote=vote)": "self.store(epoch=epoch)"},
    ),
    Mistake("majority-election", "a node votes twice in an epoch", 1, {" and self.vote in (None, sender)": ""}),
    Mistake(
        "majority-election",
        "a duplicated vote counts twice",
        4,
        {"self.voters = {self.id}": "self.voters = [self.id]", "self.voters.add(": "self.voters.append("},
    ),
    Mistake(
        "majority-election",
        "a vote of an older epoch counts",
        2,
        {'if message["epoch"] < self.epoch:': 'if message["epoch"] < self.epoch and message["type"] != "vote":'},
    ),
    Mistake(
        "majority-election",
        "half of the nodes count as a majority",
        1,
        {"len(self.voters) > (": "len(self.voters) >= ("},
    ),
    Mistake(
        "replicated-chat",
        "a follower acknowledges before it stores",
        3,
        {
            "            self.store(log=self.log)\n": "",
            '"length": length})\n': '"length": length})\n        if message["entries"]: self.store(log=self.log)\n',
        },
    ),
    Mistake(
        "replicated-chat",
        "the coordinator confirms what only it has stored",
        2,
        {"            self.append(text)": "            self.append(text)\n            self.report(confirmed=text)"},
    ),
    Mistake("replicated-chat", "a candidate with an older log gets votes", 2, {"if is_up_to_date and ": "if "}),
    Mistake(
        "replicated-chat",
        "a repeated request is appended again",
        1,
        {'elif text not in [entry["text"] for entry in self.log]:': "else:"},
    ),
    Mistake(
        "replicated-chat",
        "a follower does not compare the previous entry",
        2,
        {' or self.epoch_before(start) != message["previous_epoch"]': ""},
    ),
)
