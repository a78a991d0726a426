"""A correct solution of the manual's gossip task: send batches, and repeat them until they are acknowledged."""

from coreto import Node


class Gossip(Node):
    def on_start(self):
        self.known = self.load("known", [])
        self.owed = {peer: set(self.known) for peer in self.setup["neighbours"]}
        self.on_timer("flush")

    def on_request(self, request):
        if "read" in request:
            self.report(numbers=self.known)
        else:
            self.learn([request["number"]])

    def on_message(self, sender, message):
        if message["type"] == "news":
            self.learn(message["numbers"])
            self.send(sender, {**message, "type": "ack"})
        self.owed[sender] -= set(message["numbers"])

    def on_timer(self, name):
        for peer, numbers in self.owed.items():
            if numbers:
                self.send(peer, {"type": "news", "numbers": sorted(numbers)})
        self.set_timer("flush", 0.8)

    def learn(self, numbers):
        new = [number for number in numbers if number not in self.known]
        self.known += new
        self.store(known=self.known)
        for owed in self.owed.values():
            owed.update(new)
