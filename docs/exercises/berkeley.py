"""The Berkeley algorithm: the coordinator polls all clocks, and moves each one to their average."""

from statistics import mean

from coreto import Node

ROUND_SECONDS = 1.0
ROUND_TRIP_MAX = 0.15  # a healthy network answers within 0.1 s


class Berkeley(Node):
    exercise = "berkeley"

    def on_start(self):
        self.offset = 0.0  # what this node adds to its own clock
        self.round = 0.0  # the newest round that it knows, named by the coordinator's clock at its start
        if self.id > max(self.peers):
            self.start_round()

    def on_request(self, request):
        self.report(time=self.now() + self.offset)

    def on_timer(self, name):
        if name == "finish round":
            self.finish_round()
        elif name == "start round":
            self.start_round()

    def on_message(self, sender, message):
        if message["type"] == "poll":
            self.send(sender, {"type": "time", "round": message["round"], "clock": self.now(), "offset": self.offset})
        elif message["type"] == "time":
            self.on_time(sender, message)
        elif message["type"] == "adjust" and message["round"] > self.round:
            self.round = message["round"]
            self.offset = message["offset"]

    def start_round(self):
        self.round = self.now()
        self.replies = {}
        for peer in self.peers:
            self.send(peer, {"type": "poll", "round": self.round})
        # Do not wait for every reply: a node may be down.
        self.set_timer("finish round", ROUND_TRIP_MAX)
        self.set_timer("start round", ROUND_SECONDS)

    def on_time(self, sender, message):
        round_trip = self.now() - message["round"]
        if round_trip > ROUND_TRIP_MAX:
            return  # nobody knows whether the poll or the reply was slow
        clock = message["clock"] + round_trip / 2 + message["offset"]
        self.replies.setdefault(sender, {"ahead": clock - (self.now() + self.offset), "offset": message["offset"]})

    def finish_round(self):
        average = mean([0.0] + [reply["ahead"] for reply in self.replies.values()])  # 0.0 is the coordinator itself
        self.offset += average
        for peer, reply in self.replies.items():
            correction = average - reply["ahead"]
            # Send the new offset, and not the correction: a message that arrives twice then does no harm.
            self.send(peer, {"type": "adjust", "round": self.round, "offset": reply["offset"] + correction})
