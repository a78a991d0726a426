"""A correct solution of the manual's key-value task (ABD): query a majority, then write to a majority."""

from coreto import Node


class Register(Node):
    def on_start(self):
        self.cells = self.load("cells", {})
        self.pending = {}

    def on_request(self, request):
        self.begin({**request, "phase": "query", "cell": [0, "", None]})

    def begin(self, message):
        self.pending[message["id"]] = (message, {})
        self.on_timer(message["id"])

    def on_timer(self, name):
        if name in self.pending:
            message, replies = self.pending[name]
            for node in [self.id, *self.peers]:
                if node not in replies:
                    self.send(node, message)
            self.set_timer(name, 0.5)

    def on_message(self, sender, message):
        if "reply" in message:
            self.count_reply(sender, message)
            return
        key, cell = message["key"], message["cell"]
        self.cells[key] = max(self.cells.get(key, cell), cell)
        self.store(cells=self.cells)
        self.send(sender, {"id": message["id"], "reply": message["phase"], "cell": self.cells[key]})

    def count_reply(self, sender, reply):
        message, replies = self.pending.get(reply["id"], (None, None))
        if message is None or reply["reply"] != message["phase"]:
            return
        replies[sender] = reply["cell"]
        if 2 * len(replies) <= len(self.peers) + 1:
            return
        newest = max(replies.values())
        if message["phase"] == "update":
            self.finish(message["id"], message["cell"])
        elif "write" in message:
            self.begin({**message, "phase": "update", "cell": [newest[0] + 1, message["id"], message["write"]]})
        else:
            self.begin({**message, "phase": "update", "cell": newest})

    def finish(self, name, cell):
        del self.pending[name]
        self.report(id=name, value=cell[2])
