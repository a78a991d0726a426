"""Another correct design, without a coordinator: the whole chat is one register, changed by a round of Paxos."""

import random

from coreto import Node


class PaxosRegister(Node):
    exercise = "replicated-chat"

    def on_start(self):
        self.promised = self.load("promised", 0)
        self.accepted = self.load("accepted", [0, []])
        self.chat = self.load("chat", [])
        self.waiting = []
        self.ballot = None
        self.report(chat=self.chat)
        self.on_timer("gossip")

    def broadcast(self, **message):
        for node in [self.id, *self.peers]:
            self.send(node, message)

    def on_request(self, request):
        if request["text"] in self.chat:
            self.report(confirmed=request["text"])
        elif request["text"] not in self.waiting:
            if not self.waiting:
                self.set_timer("propose", random.uniform(0, 0.1))
            self.waiting.append(request["text"])

    def on_timer(self, name):
        if name == "gossip":
            self.broadcast(type="chosen", chat=self.chat)
            self.set_timer("gossip", 1)
        elif self.waiting:
            self.ballot = self.promised = (self.promised // 10 + 1) * 10 + self.id
            self.store(promised=self.promised)
            self.promises, self.acceptors, self.proposal = {}, set(), None
            self.broadcast(type="prepare", ballot=self.ballot)
            self.set_timer("propose", random.uniform(0.3, 1.2))

    def on_message(self, sender, message):
        kind = message["type"]
        if kind == "chosen":
            self.learn(message["chat"])
        elif kind in ("prepare", "accept") and message["ballot"] >= self.promised:
            self.promised = message["ballot"]
            if kind == "accept":
                self.accepted = [self.promised, message["chat"]]
            self.store(promised=self.promised, accepted=self.accepted)
            self.send(sender, {"type": f"{kind} ok", "ballot": self.promised, "accepted": self.accepted})
        elif kind == "prepare ok" and message["ballot"] == self.ballot and self.proposal is None:
            self.promises[sender] = message["accepted"]
            if 2 * len(self.promises) > len(self.peers) + 1:
                chat = max(self.promises.values())[1]
                self.proposal = chat + [text for text in self.waiting if text not in chat]
                self.broadcast(type="accept", ballot=self.ballot, chat=self.proposal)
        elif kind == "accept ok" and message["ballot"] == self.ballot:
            self.acceptors.add(sender)
            if 2 * len(self.acceptors) > len(self.peers) + 1:
                self.broadcast(type="chosen", chat=self.proposal)

    def learn(self, chat):
        if len(chat) > len(self.chat):
            self.chat = chat
            self.store(chat=chat)
            self.report(chat=chat)
            self.waiting = [text for text in self.waiting if text not in chat]
