"""Write a Lamport clock.

A client's request is {"to": 2, "text": "m1"}. Send the text to that node, and report the clock at both ends:

    self.report(sent="m1", clock=1)        at the sender
    self.report(received="m1", clock=2)    at the receiver

1. A send's timestamp is higher than any that the node has reported before.
2. A receive's timestamp is at least that of its send. A node's clock never goes back, even after a crash.

You don't have to add 1 on receipt (Lamport does, the course doesn't), resend lost messages or drop duplicates.

This starter runs but doesn't pass yet. To see why: coreto simulate lamport.py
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
