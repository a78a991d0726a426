"""An election by majority, as in Raft. Each node has one vote in an epoch, and any two majorities share a node."""

import random

from coreto import Node

HEARTBEAT_SECONDS = 0.25


class MajorityElection(Node):
    exercise = "majority-election"

    def on_start(self):
        self.epoch = self.load("epoch", 0)
        self.vote = self.load("vote")
        self.role = "follower"
        self.wait_for_coordinator()

    def on_timer(self, name):
        if name == "silence" and self.role != "coordinator":
            self.remember(self.epoch + 1, vote=self.id)
            self.role = "candidate"
            self.voters = {self.id}  # a set, because a vote may arrive twice
            self.broadcast("request vote")
            self.wait_for_coordinator()
        elif name == "heartbeat" and self.role == "coordinator":
            self.broadcast("heartbeat")
            self.set_timer("heartbeat", HEARTBEAT_SECONDS)

    def on_message(self, sender, message):
        if message["epoch"] < self.epoch:
            return  # a late message says nothing about this epoch
        if message["epoch"] > self.epoch:
            self.remember(message["epoch"], vote=None)
            self.role = "follower"
            self.wait_for_coordinator()
        if message["type"] == "request vote" and self.vote in (None, sender):
            self.remember(self.epoch, vote=sender)
            self.send(sender, {"type": "vote", "epoch": self.epoch})
        elif message["type"] == "vote" and self.role == "candidate":
            self.voters.add(sender)
            if len(self.voters) > (len(self.peers) + 1) / 2:
                self.role = "coordinator"
                self.report(coordinator=self.id, epoch=self.epoch)
                self.set_timer("heartbeat", 0)
        elif message["type"] == "heartbeat":
            self.role = "follower"
            self.report(coordinator=sender, epoch=self.epoch)
            self.wait_for_coordinator()

    def remember(self, epoch, vote):
        """Store the vote before it is sent. Otherwise a restarted node could vote again in the same epoch."""
        self.epoch = epoch
        self.vote = vote
        self.store(epoch=epoch, vote=vote)

    def wait_for_coordinator(self):
        """The time is random, so that the nodes rarely become candidates together and split the votes."""
        self.set_timer("silence", random.uniform(0.6, 1.2))

    def broadcast(self, message_type):
        for peer in self.peers:
            self.send(peer, {"type": message_type, "epoch": self.epoch})
