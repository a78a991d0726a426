"""Another correct design: nobody calls an election. All send heartbeats, and each names the highest that it hears."""

from coreto import Node


class HighestHeard(Node):
    exercise = "bully-election"

    def on_start(self):
        self.heard_at = {}
        self.started_at = self.now()
        self.on_timer("tick")

    def on_message(self, sender, message):
        self.heard_at[sender] = self.now()

    def on_timer(self, name):
        for peer in self.peers:
            self.send(peer, {})
        if self.now() - self.started_at > 1:
            alive = [peer for peer, time in self.heard_at.items() if self.now() - time < 1.5]
            self.report(coordinator=max([self.id, *alive]))
        self.set_timer("tick", 0.5)
