"""The bully election (Garcia-Molina 1982): the highest node that is up becomes the coordinator."""

from coreto import Node

ANSWER_SECONDS = 0.2  # longer than any round trip, so a node that does not answer is down
HEARTBEAT_SECONDS = 0.3
SILENCE_SECONDS = 1.0


class Bully(Node):
    exercise = "bully-election"

    def on_start(self):
        self.start_election()

    def on_message(self, sender, message):
        if message["type"] == "ELECTION":
            self.send(sender, {"type": "OK"})
            if self.role == "follower":
                self.start_election()
        elif message["type"] == "OK" and self.role == "candidate":
            # A higher node takes over. It may crash before it wins, so wait for it only for a while.
            self.role = "waiting"
            self.cancel_timer("no answer")
            self.set_timer("silence", SILENCE_SECONDS)
        elif message["type"] == "COORDINATOR" and sender > self.id:
            self.follow(sender)

    def on_timer(self, name):
        if name == "no answer":
            self.role = "coordinator"
            self.report(coordinator=self.id)
            self.announce()
        elif name == "heartbeat" and self.role == "coordinator":
            self.announce()
        elif name == "silence":
            self.start_election()

    def start_election(self):
        self.role = "candidate"
        for peer in self.peers:
            if peer > self.id:
                self.send(peer, {"type": "ELECTION"})
        self.cancel_timer("silence")
        self.set_timer("no answer", ANSWER_SECONDS)

    def announce(self):
        """The coordinator repeats its announcement, so that the others notice its crash by the silence."""
        for peer in self.peers:
            self.send(peer, {"type": "COORDINATOR"})
        self.set_timer("heartbeat", HEARTBEAT_SECONDS)

    def follow(self, coordinator):
        self.role = "follower"
        self.report(coordinator=coordinator)
        self.cancel_timer("no answer")
        self.set_timer("silence", SILENCE_SECONDS)
