"""Mistakes that students make, each as an edit of a worked solution. The list is older than the judges."""

from typing import NamedTuple


class Mistake(NamedTuple):
    exercise: str
    name: str
    edits: dict[str, str]
    """Each key is a text that occurs once in the solution, and is replaced by its value."""


MISTAKES = (
    Mistake(
        "lamport",
        "the counter does not grow before a send",
        {"self.advance_to(self.clock + 1)": "pass"},
    ),
    Mistake(
        "lamport",
        "the received stamp is ignored",
        {'max(self.clock, message["clock"]) + 1': "self.clock + 1"},
    ),
    Mistake(
        "lamport",
        "the received stamp replaces a higher counter",
        {'max(self.clock, message["clock"]) + 1': 'message["clock"] + 1'},
    ),
    Mistake(
        "lamport",
        "the message is stamped before the counter grows",
        # With Lamport's own rule the receiver's "+ 1" hides this, so the edit uses the course's rule.
        {'"clock": self.clock}': '"clock": self.clock - 1}', 'message["clock"]) + 1': 'message["clock"])'},
    ),
    Mistake("lamport", "the counter is not stored", {"self.store(clock=clock)": "pass"}),
    Mistake(
        "berkeley",
        "the correction has the wrong sign",
        {'average - reply["ahead"]': 'reply["ahead"] - average'},
    ),
    Mistake("berkeley", "the travel time of a reply is ignored", {" + round_trip / 2": ""}),
    Mistake(
        "berkeley",
        "everybody copies the coordinator's clock",
        {'mean([0.0] + [reply["ahead"] for reply in self.replies.values()])': "0.0"},
    ),
    Mistake("berkeley", "a slow reply is trusted", {"if round_trip > ROUND_TRIP_MAX:": "if False:"}),
    Mistake(
        "berkeley",
        "a late or repeated correction is added again",
        {
            ' and message["round"] > self.round': "",
            'self.offset = message["offset"]': 'self.offset += message["offset"]',
            'reply["offset"] + correction': "correction",
        },
    ),
    Mistake(
        "berkeley",
        "the coordinator waits for a node that is down",
        {'if name == "finish round":': 'if name == "finish round" and len(self.replies) == len(self.peers):'},
    ),
    Mistake(
        "bully-election",
        "a stale timer fires after an OK",
        {'"waiting"\n            self.cancel_timer("no answer")': '"waiting"'},
    ),
    Mistake("bully-election", "an ELECTION gets no OK", {'self.send(sender, {"type": "OK"})': "pass"}),
    Mistake(
        "bully-election",
        "after an OK the node waits for ever",
        {'\n            self.set_timer("silence", SILENCE_SECONDS)': ""},
    ),
    Mistake("bully-election", "a restarted node follows a lower coordinator", {" and sender > self.id": ""}),
    Mistake(
        "majority-election",
        "the vote is not stored",
        {"self.store(epoch=epoch, vote=vote)": "self.store(epoch=epoch)"},
    ),
    Mistake("majority-election", "a node votes twice in an epoch", {" and self.vote in (None, sender)": ""}),
    Mistake(
        "majority-election",
        "a duplicated vote counts twice",
        {"self.voters = {self.id}": "self.voters = [self.id]", "self.voters.add(": "self.voters.append("},
    ),
    Mistake(
        "majority-election",
        "a vote of an older epoch counts",
        {'if message["epoch"] < self.epoch:': 'if message["epoch"] < self.epoch and message["type"] != "vote":'},
    ),
    Mistake(
        "majority-election",
        "half of the nodes count as a majority",
        {"len(self.voters) > (": "len(self.voters) >= ("},
    ),
    Mistake(
        "replicated-chat",
        "a follower acknowledges before it stores",
        {
            "            self.store(log=self.log)\n": "",
            '"length": length})\n': '"length": length})\n        if message["entries"]: self.store(log=self.log)\n',
        },
    ),
    Mistake(
        "replicated-chat",
        "the coordinator confirms what only it has stored",
        {"            self.append(text)": "            self.append(text)\n            self.report(confirmed=text)"},
    ),
    Mistake("replicated-chat", "a candidate with an older log gets votes", {"if is_up_to_date and ": "if "}),
    Mistake(
        "replicated-chat",
        "a repeated request is appended again",
        {'elif text not in [entry["text"] for entry in self.log]:': "else:"},
    ),
    Mistake(
        "replicated-chat",
        "a follower does not compare the previous entry",
        {' or self.epoch_before(start) != message["previous_epoch"]': ""},
    ),
)
