"""Small solutions for `test_workloads`. `source_of` turns one of these classes into a student's file."""

import inspect
import random

from coreto import Node


def source_of(node_class, outside=""):
    """`outside` is further code for the file's top level."""
    classes = [base for base in reversed(node_class.__mro__) if base.__module__ == __name__]
    return "\n".join(["import random", "from coreto import Node", *map(inspect.getsource, classes), outside])


class Idle(Node):
    count = 0

    def store_many(self, count):
        for _store in range(count):
            self.store()


# Heavy workloads.


class TrafficGrowsWithEachRequest(Idle):
    def on_request(self, request):
        self.on_timer(request["id"])

    def on_timer(self, name):
        self.store_many(200)
        self.set_timer(name, 1)


class NewsSpreadsForNineSeconds(Idle):
    def on_request(self, request):
        self.on_timer("spread")

    def on_timer(self, name):
        self.count += 1
        self.store_many(600 * min(self.count, 9))
        self.set_timer(name, 1)


class SetsManyTimers(Idle):
    def on_request(self, request):
        for _timer in range(1100):
            self.set_timer("later", 99)


class LogsAllRequests(Idle):
    def on_start(self):
        self.log = []

    def on_request(self, request):
        self.log.append(request)
        self.store(log=self.log)


class ReportsOften(Idle):
    def on_request(self, request):
        for peer in self.peers:
            self.send(peer, {})
        self.report(id=1)
        self.report(id=2)

    def on_message(self, sender, message):
        self.report(id=1)


class TrafficGrowsForever(Idle):
    def on_start(self):
        if self.id == 1:
            self.on_timer("grow")

    def on_timer(self, name):
        self.count += 150
        self.store_many(self.count)
        self.set_timer(name, 0.5)


class FillsTheTrace(Idle):
    def on_start(self):
        self.on_timer("store")

    def on_timer(self, name):
        self.store(x=random.randbytes(16000))
        self.set_timer(name, 0.001)


# Nodes that are idle, or seem so.


class Heartbeats(Idle):
    def on_start(self):
        self.beat()

    def on_timer(self, name):
        self.before_beat(name)
        self.beat()

    def before_beat(self, name):
        pass

    def beat(self):
        self.send(2, {})
        self.set_timer("beat", 0.1)


class FailsByVariable(Heartbeats):
    def before_beat(self, name):
        self.count += 1
        assert self.count < 80


class FailsByGenerator(Heartbeats):
    def on_start(self):
        self.ticks = (number for number in range(80))
        self.beat()

    def before_beat(self, name):
        next(self.ticks)


class FailsByDisk(Heartbeats):
    def before_beat(self, name):
        self.store(n=self.load("n", 0) + 1)
        assert self.load("n") < 80


class FailsByClock(Heartbeats):
    def on_start(self):
        self.start = self.now()
        self.beat()

    def before_beat(self, name):
        assert not 7 < self.now() - self.start < 8


class FailsByTimer(Heartbeats):
    def on_start(self):
        self.set_timer("late", 8)
        self.beat()

    def before_beat(self, name):
        assert name == "beat"


class FailsByMessage(Heartbeats):
    def on_start(self):
        self.send(1, {"hops": 200})
        self.beat()

    def on_message(self, sender, message):
        if message:
            assert message["hops"] > 0
            self.send(1, {"hops": message["hops"] - 1})


class OneLeader(Heartbeats):
    def on_start(self):
        if self.id == 1:
            self.beat()


class TimeoutNeverFires(OneLeader):
    def on_message(self, sender, message):
        self.set_timer("election", random.uniform(0.25, 0.4))


class TimeoutMayFire(OneLeader):
    def on_message(self, sender, message):
        self.set_timer("election", random.uniform(0.099, 0.4))


class DrawsANumber(OneLeader):
    def on_message(self, sender, message):
        random.random()


class ReadyByChance(Heartbeats):
    def before_beat(self, name):
        self.count |= random.random() < 0.06

    def on_request(self, request):
        assert self.count


# Others.

BOX = []


class BorrowsAGlobal(Idle):
    def on_start(self):
        BOX.append(1)
        self.set_timer("return", 1)

    def on_timer(self, name):
        BOX.pop()


class StartsSlowlyAndCannotRestart(Idle):
    def on_start(self):
        assert not self.load("up")
        self.set_timer("ready", 9.5)

    def on_timer(self, name):
        self.store(up=1)
        self.report(id=1)
