"""Write a replicated chat that loses no ✓. Solve majority-election first, and reuse that code.

A client's request is {"text": "m1"}; each client sends a different text. Until it gets its ✓, the client retries
every 0.25 s, each time on the next node, so a node that is not the coordinator may ignore requests.

    self.report(confirmed="m1")       gives the client its ✓; any node may do this
    self.report(chat=["m1", "m2"])    shows this node's whole chat; call it whenever the chat grows

1. Of any two chats that are ever shown, one is a prefix of the other, and no text appears twice in a chat.
2. Within 10 s of the last fault, every text has its ✓, and is in the chat of every node that is up.

A minority of the nodes may stay down. A node that restarts must show its chat again.

This starter runs but doesn't pass yet. To see why: coreto simulate replicated_chat.py
What a node can do: coreto guide exercises
"""

from coreto import Node


class ReplicatedChat(Node):
    exercise = "replicated-chat"

    def on_start(self):
        self.chat = []

    def on_request(self, request):
        self.show(request["text"])
        self.report(confirmed=request["text"])
        for peer in self.peers:
            self.send(peer, {"text": request["text"]})

    def on_message(self, sender, message):
        self.show(message["text"])

    def show(self, text):
        self.chat.append(text)
        self.report(chat=self.chat)
