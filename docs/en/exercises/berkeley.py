"""Write the Berkeley algorithm.

Each node has its own clock, self.now(). The clocks are up to 10 s apart and can't be set, so keep an offset.
The node with the highest id is the coordinator. If it crashes, it restarts; another node may stay down.

Clients often send the request {"type": "time"}. Answer at once, with self.report(time=self.now() + self.offset).

1. Within 10 s of the last fault, all nodes that are up report the same time, within 0.01 s.
2. That time lies between the slowest and the fastest clock, more than 0.1 s from both. In a run with faults, it may
   be at either end, or less than 0.1 s beyond. Any such average passes, even one without the coordinator's clock.
3. In a run without crashes, once the clocks agree they never differ by more than 0.1 s again.

Between two nodes, a message takes up to 0.05 s, the same in both directions. A delay adds at least 0.3 s.
From level 2 on, a message can arrive twice: a correction such as "add 3 s" would then be applied twice.

This starter runs but doesn't pass yet. To see why: coreto simulate berkeley.py
What a node can do: coreto guide exercises
"""

from coreto import Node


class Berkeley(Node):
    exercise = "berkeley"

    def on_start(self):
        self.offset = 0.0
        if self.id > max(self.peers):
            for peer in self.peers:
                self.send(peer, {"type": "set", "time": self.now()})

    def on_message(self, sender, message):
        self.offset = message["time"] - self.now()

    def on_request(self, request):
        self.report(time=self.now() + self.offset)
