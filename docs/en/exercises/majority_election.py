"""Write a majority election.

Whenever a node learns who the coordinator is (possibly itself), it calls self.report(coordinator=3, epoch=1).
An epoch (Raft's "term") is a number that you choose for each election. Any node may win.

1. An epoch never has two coordinators.
2. A node wins only if it can reach a majority of all nodes, itself included.
3. The epochs that a node reports never decrease, even after a crash.
4. Within 10 s of the last fault, all nodes that are up have reported the same coordinator, which is up too.
   After that, the coordinator doesn't change.

A minority of the nodes may stay down. A node that restarts must report again. There are no requests.

This starter runs but doesn't pass yet. To see why: coreto simulate majority_election.py
What a node can do: coreto guide exercises
"""

import random

from coreto import Node


class MajorityElection(Node):
    exercise = "majority-election"

    def on_start(self):
        self.epoch = 0
        self.votes = 0
        self.set_timer("silence", random.uniform(0.6, 1.2))

    def on_timer(self, name):
        self.epoch += 1
        self.votes = 1
        for peer in self.peers:
            self.send(peer, {"type": "request vote", "epoch": self.epoch})

    def on_message(self, sender, message):
        if message["type"] == "request vote":
            self.cancel_timer("silence")
            self.send(sender, {"type": "vote", "epoch": message["epoch"]})
        elif message["type"] == "vote":
            self.votes += 1
            if self.votes > (len(self.peers) + 1) / 2:
                self.report(coordinator=self.id, epoch=self.epoch)
                for peer in self.peers:
                    self.send(peer, {"type": "heartbeat", "epoch": self.epoch})
        elif message["type"] == "heartbeat":
            self.report(coordinator=sender, epoch=message["epoch"])
