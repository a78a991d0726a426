"""A correct single-decree Paxos, for the consensus task in test_short_runs.py."""

import random

from coreto import Node


class Paxos(Node):
    def on_start(self):
        self.promised = self.load("promised", [0, 0])
        self.ballot = None
        self.is_done = False
        self.on_timer("retry")

    def on_request(self, request):
        self.store(wish=request["value"])
        self.on_timer("retry")

    def on_timer(self, name):
        if self.load("wish") and not self.is_done:
            self.store(round=max(self.load("round", 0), self.promised[0]) + 1)
            self.ballot = [self.load("round"), self.id]
            self.replies = {"promise": {}, "accepted": {}}
            self.broadcast("prepare", None)
            self.set_timer("retry", random.uniform(0.3, 0.9))

    def broadcast(self, kind, value):
        for node in [self.id, *self.peers]:
            self.send(node, {"type": kind, "ballot": self.ballot, "value": value})

    def on_message(self, sender, message):
        kind, ballot, value = message.values()
        if kind in ("promise", "accepted"):
            if ballot == self.ballot and sender not in self.replies[kind]:
                self.count(kind, sender, value)
        elif kind == "reject":
            self.store(round=max(self.load("round"), value[0]))
        elif ballot < self.promised:
            self.send(sender, {**message, "type": "reject", "value": self.promised})
        elif kind == "prepare":
            self.promised = ballot
            self.store(promised=ballot)
            self.send(sender, {**message, "type": "promise", "value": self.load("accepted", [])})
        else:
            self.promised = max(self.promised, ballot)
            self.store(promised=self.promised, accepted=[ballot, value])
            self.send(sender, {**message, "type": "accepted"})

    def count(self, kind, sender, value):
        self.replies[kind][sender] = value
        if len(self.replies[kind]) != (len(self.peers) + 1) // 2 + 1:
            return
        if kind == "promise":
            newest = max(self.replies[kind].values())
            self.broadcast("accept", newest[1] if newest else self.load("wish"))
        else:
            self.is_done = True
            self.report(chosen=value)
