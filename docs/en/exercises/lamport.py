"""Write a Lamport clock.

A client's request is {"to": 2, "text": "m1"}. Send the text to that node, and report both ends with your clock:

    self.report(sent="m1", clock=1)        at the sender
    self.report(received="m1", clock=2)    at the receiver

1. A send has a higher clock than everything that its node has reported before.
2. A receipt has at least the clock of its send, and a node's clock never goes back, not even after a crash.

You need not add 1 on receipt (Lamport does, the course does not), nor repeat a lost message, nor drop a duplicate.

This file runs, and fails. See why: coreto simulate lamport.py
What a node can do: coreto guide exercises
"""

from coreto import Node


class LamportClock(Node):
    exercise = "lamport"

    def on_start(self):
        self.clock = 0

    def on_request(self, request):
        self.clock += 1
        self.send(request["to"], {"text": request["text"]})
        self.report(sent=request["text"], clock=self.clock)

    def on_message(self, sender, message):
        self.report(received=message["text"], clock=self.clock)
