"""A correct and a wrong Lamport clock, and a logging configuration, for tests to edit."""

from tests.support.exercises import edited

RIGHT = """\
import logging.config
from coreto import Node


class Letter:
    def __init__(self, receiver, message):
        self.receiver, self.message = receiver, message


class Clock(Node):
    exercise = "lamport"

    def on_start(self):
        self.clock = self.load("clock", 0)
        self.letters = []

    def on_request(self, request):
        self.clock += 1
        self.store(clock=self.clock)
        self.send(request["to"], {"text": request["text"], "clock": self.clock})
        self.report(sent=request["text"], clock=self.clock)

    def on_message(self, sender, message):
        self.clock = max(self.clock, message["clock"]) + 1
        self.store(clock=self.clock)
        self.report(received=message["text"], clock=self.clock)
"""
MERGE, START = 'max(self.clock, message["clock"]) + 1', "self.letters = []"
WRONG = edited(RIGHT, {MERGE: "self.clock + 1"})
LOGGING_CONF = """\
[loggers]
keys = root
[handlers]
keys = file
[formatters]
keys =
[logger_root]
handlers = file
[handler_file]
class = FileHandler
args = ("logs/node.log", "w")
"""
