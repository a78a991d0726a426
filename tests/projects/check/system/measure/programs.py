"""A correct system, with small numbers. Each method does one thing, so that a variation can replace it.

A program has what the edition demands up to the part that is checked: `self.must("election")`. It reaches the network,
its disk, its log and its timers through `self.world`. Requests are answered at once; a reply is `None` if none came.
"""

import json

BURST, HEARTBEAT, SYNC, PAUSE, EXPIRY, CHANNELS, SUBSCRIPTIONS = 3, 4, 5, 3.0, 20.0, 5, 3


class Program:
    correction = 0
    """Seconds that it adds to the machine's clock."""

    def __init__(self, name, world):
        self.name, self.world, self.chance = name, world, world.chance
        self.clock = self.count = 0
        """`count`: the requests of clients that a server has answered, or that a bot has sent."""
        self.last = {}
        """The message that it received last."""

    def must(self, requirement):
        return requirement in self.world.requirements

    def start(self):
        pass

    def stop(self):
        """It is asked to end; a kill does not ask."""

    # Every message.

    def timestamp(self):
        return self.world.now() + self.correction

    def tick(self):
        self.clock += 1
        return self.clock

    def merge(self, message):
        self.clock = max(self.clock, message.get("clock") or 0)

    def stamped(self, op, **fields):
        message = {"op": op, **fields, "timestamp": self.timestamp()}
        return message | {"clock": self.tick()} if self.must("clock-field") else message

    def sending(self, op, **fields):
        message = self.stamped(op, **fields)
        self.show("sent", message)
        return message

    def receiving(self, message):
        if message is not None:
            self.last = message
            self.merge(message)
            self.show("got", message)
            if message["op"] == "clock" and "status" in message and "time" in message:
                self.correct_clock(message["time"])
        return message

    def correct_clock(self, time):
        self.correction = round(time - self.world.now())

    def show(self, verb, message):
        self.print(f"{verb} {message}")

    def print(self, line):
        self.world.print(self.name, line)

    def ask(self, host, op, **fields):
        return self.receiving(self.world.ask_as(self.name, host, self.sending(op, **fields)))

    def answer(self, request):
        """Return the reply to a request, or None to send none. `on_<op>` returns its fields."""
        handler = getattr(self, f"on_{self.receiving(request)['op']}", None)
        fields = handler(request) if handler else {"status": "error"}
        return self.sending(request["op"] if handler else "other", **{"status": "ok"} | fields)

    def hear(self, topic, message):
        self.receiving(message)


class Reference(Program):
    def start(self):
        self.ranks, self.heard = {}, {}

    def show(self, verb, message):
        pass

    def next_rank(self):
        return len(self.ranks) + 1

    def is_alive(self, name):
        return self.world.now() - self.heard[name] < EXPIRY

    def on_rank(self, request):
        if request["name"] not in self.ranks:
            self.ranks[request["name"]] = self.next_rank()
        self.heard[request["name"]] = self.world.now()
        return {"rank": self.ranks[request["name"]]}

    def on_heartbeat(self, request):
        self.heard[request["name"]] = self.world.now()
        return {} if self.must("clock-sync") else {"time": self.world.now()}

    def on_list(self, request):
        return {"servers": [{"name": name, "rank": rank} for name, rank in self.ranks.items() if self.is_alive(name)]}


class Server(Program):
    """A record is `what|user|channel|text|key`, where `what` is login, channel, publish or message."""

    copy_topic = "replica"

    def start(self):
        self.alias = self.world.alias(self.name)
        """Its name in messages."""
        self.rank, self.coordinator = self.world.servers.index(self.name), ""
        self.peers = [name for name in self.world.servers if name != self.name]
        self.records = dict.fromkeys(self.load())
        if self.must("rank"):
            self.register()
        if self.must("election"):
            self.world.subscribe(self.name, "servers")
            self.world.later(self.name, 0.5, self.elect_at_start)
        if self.must("replication"):
            self.follow_copies()
            self.catch_up()

    # Clients.

    def serve(self, request):
        self.count += 1
        return self.answer(request)

    def after_reply(self):
        if self.must("heartbeat") and self.count % HEARTBEAT == 0:
            self.heartbeat()
        if self.must("clock-sync") and self.count % SYNC == 0:
            self.synchronise()

    def named(self, what):
        return (
            sorted({row[1 if what == "login" else 2] for one in self.records if (row := one.split("|"))[0] == what})
            if self.records
            else []
        )

    def channels(self):
        return ["geral", *self.named("channel")]

    def on_login(self, request):
        self.store("login", user=request["user"])
        return {}

    def on_users(self, request):
        return {"users": self.named("login")}

    def on_channels(self, request):
        return {"channels": self.channels()}

    def on_channel(self, request):
        if request["channel"] in self.channels():
            return {"status": "error"}
        self.store("channel", channel=request["channel"])
        return {}

    def on_publish(self, request):
        self.store("publish", request["user"], request["channel"], request["text"], self.key_of(request))
        self.post(request["channel"], request["user"], request["text"])
        return {}

    def on_message(self, request):
        if request["dst"] not in self.named("login"):
            return {"status": "error"}
        self.store("message", request["src"], request["dst"], request["text"], self.key_of(request))
        self.post(request["dst"], request["src"], request["text"])
        return {}

    def key_of(self, request):
        return f"{self.rank}-{self.world.now() % 1000:.4f}"

    def post(self, channel, user, text):
        self.publish(channel, self.sending("post", channel=channel, user=user, text=text))

    def publish(self, topic, message):
        self.world.publish(self.name, topic, message)

    # The disk.

    def path(self, record=""):
        return "/data/records.jsonl"

    def load(self):
        files = [raw for path, raw in self.world.disk(self.name).items() if path in self.paths()]
        return [json.loads(line) for raw in files for line in raw.splitlines()]

    def paths(self):
        return {self.path(what) for what in ("login", "channel", "publish", "message")}

    def save(self, record):
        disk, path = self.world.disk(self.name), self.path(record.partition("|")[0])
        disk[path] = disk.get(path, b"") + json.dumps(record).encode() + b"\n"

    def keep(self, record):
        if record not in self.records:
            self.records[record] = None
            self.save(record)

    def store(self, what, user="", channel="", text="", key=""):
        record = f"{what}|{user}|{channel}|{text}|{key}"
        is_new = record not in self.records
        self.keep(record)
        if is_new and self.must("replication"):
            self.replicate(record)

    # Replication.

    def copy_of(self, record):
        fields = zip(("what", "user", "channel", "text", "key"), record.split("|"), strict=True)
        return {key: value for key, value in fields if value} | {"name": self.alias}

    def follow_copies(self):
        self.world.subscribe(self.name, self.copy_topic)

    def replicate(self, record):
        self.publish(self.copy_topic, self.sending("copy", **self.copy_of(record)))

    def on_copy(self, message):
        self.keep("|".join(message.get(key, "") for key in ("what", "user", "channel", "text", "key")))
        return {}

    def catch_up(self):
        for peer in self.peers:
            for record in (self.ask(peer, "snapshot") or {}).get("records", ()):
                self.keep(record)

    def on_snapshot(self, request):
        return {"records": list(self.records)}

    def hear(self, topic, message):
        super().hear(topic, message)
        if message["op"] == "copy":
            self.on_copy(message)
        elif message["op"] == "announce":
            self.on_announce(message)

    # The reference.

    def register(self):
        self.rank = (self.ask("reference", "rank", name=self.alias) or {}).get("rank", self.rank)
        self.ask_for_list()

    def ask_for_list(self):
        self.ask("reference", "list")

    def heartbeat(self):
        self.ask("reference", "heartbeat", name=self.alias)

    # The coordinator. `coordinator` is the name of a container.

    def synchronise(self):
        if not self.coordinator:
            self.elect()
        elif self.coordinator != self.name and not self.ask_for_time():
            self.on_coordinator_lost()

    def ask_for_time(self):
        return self.ask(self.coordinator, "clock")

    def on_clock(self, request):
        return {"time": self.world.now()}

    def elect_at_start(self):
        self.elect()

    def on_coordinator_lost(self):
        self.elect()

    def elect(self):
        replies = {peer: self.ask(peer, "election") for peer in self.peers}
        ranks = {peer: reply.get("rank", 0) for peer, reply in replies.items() if reply} | {self.name: self.rank}
        self.coordinator = self.winner(ranks)
        self.announce()

    def winner(self, ranks):
        return max(sorted(ranks), key=ranks.get)

    def on_election(self, request):
        return {"rank": self.rank}

    def announce(self):
        self.publish("servers", self.sending("announce", coordinator=self.world.alias(self.coordinator)))

    def on_announce(self, message):
        self.coordinator = self.world.container(message["coordinator"])
        return {}


class Bot(Program):
    """`life` and its parts yield the seconds to wait. If `life` returns, the bot exits with status 0."""

    def start(self):
        self.user, self.subscribed, self.channels = f"robo_{self.name[-1]}{self.chance.randrange(100)}", [], []

    def life(self):
        yield self.first_pause()
        yield from self.log_in()
        if self.must("direct"):
            self.subscribe(self.user)
        while True:
            yield from self.cycle()

    def first_pause(self):
        return 1 + self.chance.random()

    def request(self, op, **fields):
        self.count += 1
        return self.ask("broker", op, **fields)

    def log_in(self):
        while not self.request("login", user=self.user):
            yield 1

    def cycle(self):
        self.list_channels()
        if len(self.channels) < CHANNELS:
            self.create_channel()
        if not self.must("publish") or not self.channels:
            yield 3 * PAUSE
            return
        self.subscribe_to_more()
        yield from self.burst(self.chance.choice(self.channels))

    def list_channels(self):
        self.channels = (self.request("channels") or {}).get("channels", self.channels)

    def create_channel(self):
        self.request("channel", channel=self.new_channel())

    def new_channel(self):
        return f"sala{self.chance.randrange(1000, 10_000)}"

    def subscribe_to_more(self):
        others = [channel for channel in self.channels if channel not in self.subscribed]
        if others and len(self.subscribed) < SUBSCRIPTIONS:
            self.subscribe(self.chance.choice(others))

    def subscribe(self, topic):
        self.subscribed.append(topic)
        self.world.subscribe(self.name, topic)

    def burst(self, channel):
        for _turn in range(BURST):
            self.send_message(channel)
            yield self.pause()

    def pause(self):
        return PAUSE

    def send_message(self, channel):
        return self.request("publish", user=self.user, channel=channel, text=self.text())

    def text(self):
        return f"frase {self.chance.randrange(10**6)} do dia"

    def hear(self, topic, message):
        self.merge(message)
        self.display(topic, message)

    def display(self, topic, message):
        self.print(f"[{topic}] {message.get('text')} sent {message.get('timestamp')} received {self.world.now():.3f}")
