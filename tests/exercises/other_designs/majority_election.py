"""Another correct design, like the first phase of Paxos: each epoch belongs to one node, and nothing is random."""

from coreto import Node


class Promises(Node):
    exercise = "majority-election"

    def on_start(self):
        self.promised = self.load("promised", 0)
        self.supporters = set()
        self.is_leading = False
        self.wait()

    def wait(self):
        self.set_timer("timeout", 0.8 + 0.3 * self.id)

    def promise(self, epoch):
        self.promised = epoch
        self.store(promised=epoch)
        self.supporters = set()
        self.is_leading = False

    def on_timer(self, name):
        if not self.is_leading:
            self.promise((self.promised // 10 + 1) * 10 + self.id)
            self.supporters = {self.id}
        for peer in self.peers:
            self.send(peer, {"type": "lead" if self.is_leading else "prepare", "epoch": self.promised})
        if self.is_leading:
            self.set_timer("timeout", 0.4)
        else:
            self.wait()

    def on_message(self, sender, message):
        if message["epoch"] > self.promised:
            self.promise(message["epoch"])
        if message["epoch"] < self.promised:
            return
        if message["type"] == "prepare":
            self.send(sender, {"type": "promise", "epoch": self.promised})
            self.wait()
        elif message["type"] == "lead":
            self.report(coordinator=sender, epoch=self.promised)
            self.wait()
        elif self.supporters and not self.is_leading:
            self.supporters.add(sender)
            if 2 * len(self.supporters) > len(self.peers) + 1:
                self.is_leading = True
                self.report(coordinator=self.id, epoch=self.promised)
                self.on_timer("timeout")
