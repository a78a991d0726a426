"""Write the bully election.

Whenever a node learns who the coordinator is (possibly itself), it calls self.report(coordinator=3).

1. Within 10 s of the last fault, every node that is up has reported the highest node that is up, and sticks to it.
2. A node never reports itself while a higher node has been up since the start, or for 3 s.

The network loses nothing, and a message takes at most 0.05 s. Crashes aren't announced: detect them with a timeout.
A node that restarts must report again. There are no requests.

This starter runs but doesn't pass yet. To see why: coreto simulate bully_election.py
What a node can do: coreto guide exercises
"""

from coreto import Node


class Bully(Node):
    exercise = "bully-election"

    def on_start(self):
        for peer in self.peers:
            if peer > self.id:
                self.send(peer, {"type": "ELECTION"})
        self.set_timer("no answer", 0.2)

    def on_message(self, sender, message):
        if message["type"] == "ELECTION":
            self.send(sender, {"type": "OK"})
        elif message["type"] == "COORDINATOR":
            self.report(coordinator=sender)

    def on_timer(self, name):
        self.report(coordinator=self.id)
        for peer in self.peers:
            self.send(peer, {"type": "COORDINATOR"})
