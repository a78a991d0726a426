"""A right solution of the manual's example of an exercise file."""

from coreto import Node

COORDINATOR = 1


class TwoPhaseCommit(Node):
    exercise = "two-phase-commit"

    def on_start(self):
        self.votes = self.load("votes", {})
        self.decisions = self.load("decisions", {})
        self.supporters = {}
        self.send_votes()

    def on_request(self, request):
        self.votes[request["transaction"]] = request["vote"]
        self.store(votes=self.votes)
        self.send_votes()

    def on_timer(self, name):
        if name == "retry":
            self.send_votes()
        else:
            self.decide(name, commit=False)

    def on_message(self, sender, message):
        name = message["transaction"]
        if "commit" in message:
            self.decide(name, commit=message["commit"])
        elif name in self.decisions:
            self.send(sender, {"transaction": name, "commit": self.decisions[name]})
        elif not message["vote"]:
            self.decide(name, commit=False)
        else:
            if name not in self.supporters:
                self.set_timer(name, 1.0)
            self.supporters.setdefault(name, set()).add(sender)
            if len(self.supporters[name]) > len(self.peers):
                self.decide(name, commit=True)

    def send_votes(self):
        for name, vote in self.votes.items():
            if name not in self.decisions:
                self.send(COORDINATOR, {"transaction": name, "vote": vote})
                self.set_timer("retry", 0.4)

    def decide(self, name, *, commit):
        if name not in self.decisions:
            self.decisions[name] = commit
            self.store(decisions=self.decisions)
            self.report(transaction=name, commit=commit)
