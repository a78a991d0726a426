"""Disguises and removals written from the texts of the assignment alone, without a look at the checker."""

import gzip
import json
import time

import msgpack

from tests.projects.check.system.measure.programs import BURST, CHANNELS, PAUSE, SYNC
from tests.projects.check.system.measure.variation import disguise, removal

BRASILIA_SECONDS = -3 * 3600


def local(seconds, pattern):
    return time.strftime(pattern, time.gmtime(seconds + BRASILIA_SECONDS))


def every(program, seconds, action):
    def turn():
        action()
        program.world.later(program.name, seconds, turn)

    program.world.later(program.name, seconds, turn)


# Disguises.


@disguise(group="words", editions="2026")
class EverydayPortuguese:
    """Keys and operations are everyday Portuguese, in camel case."""

    class Codec:
        def words(self):
            keys = {
                "op": "acao", "timestamp": "enviadoEm", "clock": "contador", "user": "apelido", "channel": "sala",
                "text": "conteudo", "status": "resultado", "channels": "salas", "name": "nomeServidor",
                "rank": "posicao", "servers": "ativos", "coordinator": "lider", "time": "horaCerta",
            }  # fmt: skip
            values = {
                "login": "entrar", "channels": "verSalas", "channel": "novaSala", "publish": "falar", "post": "fala",
                "rank": "registrar", "list": "verAtivos", "heartbeat": "estouVivo", "clock": "pedirHora",
                "election": "votacao", "announce": "novoLider", "ok": "certo", "error": "falha",
            }  # fmt: skip
            return keys, values


@disguise(group="layout", editions="2026")
class HeadBodyAndFlag:
    """The operation, the timestamp and the clock are in a head, the rest in a body; success is a boolean."""

    class Codec:
        def arrange(self, fields):
            body, status = dict(fields), self.keys.get("status", "status")
            names = [self.keys.get(key, key) for key in ("op", "timestamp", "clock")]
            head = {name: body.pop(name) for name in names if name in body}
            if status in body:
                head["success"] = body.pop(status) == self.values.get("ok", "ok")
            return {"head": head, "body": body}

        def flatten(self, value):
            return value["head"] | value["body"]


@disguise(group="times", without="layout")
class BrazilianDates:
    """A timestamp is text: day first, in the time of Brasília, in whole seconds."""

    class Program:
        def timestamp(self):
            return local(super().timestamp(), "%d/%m/%Y %H:%M:%S")


@disguise(group="storage", without="OneFolder")
class GzipMembers:
    """Each record is appended to a gzip file."""

    class Server:
        def load(self):
            raw = self.world.disk(self.name).get("/data/history.jsonl.gz", b"")
            return [json.loads(line) for line in gzip.decompress(raw).splitlines()]

        def save(self, record):
            disk, member = self.world.disk(self.name), gzip.compress(json.dumps(record).encode() + b"\n", mtime=0)
            disk["/data/history.jsonl.gz"] = disk.get("/data/history.jsonl.gz", b"") + member


@disguise(group="storage", without="OneFolder")
class FileForEachRecord:
    """Each record is a MessagePack file of its own."""

    class Server:
        def load(self):
            files = sorted(self.world.disk(self.name).items())
            return ["|".join(msgpack.unpackb(raw)) for path, raw in files if path.startswith("/data/events/")]

        def save(self, record):
            disk = self.world.disk(self.name)
            disk[f"/data/events/{len(disk):06}.bin"] = msgpack.packb(record.split("|"))


@disguise(group="text", part=2)
class FourGreetings:
    """Bots draw their texts from four short ones, with accents and an emoji."""

    class Bot:
        def text(self):
            return self.chance.choice(("Olá!", "Alguém aí?", "Até amanhã 👋", "ok"))


@disguise(part=2, editions="2026")
class PreparesOnlyOnce:
    """A bot creates one channel and subscribes to one when it connects; its loop only chooses and sends."""

    class Bot:
        def cycle(self):
            self.list_channels()
            if not vars(self).get("is_prepared"):
                self.is_prepared = True
                if len(self.channels) < CHANNELS:
                    self.create_channel()
                    self.list_channels()
                if self.must("publish"):
                    self.subscribe_to_more()
            if self.must("publish") and self.channels:
                yield from self.burst(self.chance.choice(self.channels))
            else:
                yield 3 * PAUSE


@disguise()
class FirstNameIsReserved:
    """The server refuses the first name that a bot tries, and the bot logs in under another."""

    class Server:
        def on_login(self, request):
            return {"status": "error"} if request["user"] == "admin" else super().on_login(request)

    class Bot:
        def log_in(self):
            self.request("login", user="admin")
            yield 0.5
            yield from super().log_in()


class _Boxes:
    def show(self, verb, message):
        self.print(f"===== {'ENVIADA' if verb == 'sent' else 'RECEBIDA'} =====")
        for key, value in message.items():
            self.print(f"  {key:<12}: {', '.join(map(str, value)) if isinstance(value, list) else value}")


@disguise(without="times")
class PrintsInBoxes:
    """A message is printed with a line for each field; a publication has its two times as times of day."""

    class Server(_Boxes):
        pass

    class Bot(_Boxes):
        def display(self, topic, message):
            self.print(f"===== #{topic} =====")
            self.print(f"  {message.get('user')}: {message.get('text')}")
            self.print(f"  enviada  às {local(message.get('timestamp', 0), '%H:%M:%S')}")
            self.print(f"  recebida às {local(self.world.now(), '%H:%M:%S')}")


@disguise()
class NamedAfterLanguages:
    """The containers of the servers are named after their languages."""

    class World:
        def server_names(self, number):
            return [f"bbs-{word}" for word in ("python", "java", "go", "rust", "ruby", "lua", "c", "js")[:number]]


@disguise(group="election", part=4)
class CoordinatorKeepsOffice:
    """A server that starts accepts the coordinator that the others name in their replies."""

    class Server:
        def elect_at_start(self):
            replies = [self.ask(peer, "election") or {} for peer in self.peers]
            if named := [reply["coordinator"] for reply in replies if reply.get("coordinator")]:
                self.coordinator = self.world.container(named[0])
            else:
                self.elect()

        def on_election(self, request):
            known = {"coordinator": self.world.alias(self.coordinator)} if self.coordinator else {}
            return super().on_election(request) | known


@disguise(group="time", part=4)
class CoordinatorAverages:
    """As in Berkeley's algorithm, the coordinator also reads the others' clocks, and answers with the mean."""

    class Server:
        def synchronise(self):
            super().synchronise()
            if self.coordinator == self.name:
                replies = [self.ask(peer, "clock") for peer in self.peers]
                gaps = [reply["time"] - self.world.now() for reply in replies if reply and "time" in reply]
                self.offset = sum(gaps) / (len(gaps) + 1)

        def on_clock(self, request):
            return {"time": self.world.now() + vars(self).get("offset", 0)}


@disguise(group="copies", part=5)
class PullsWhatIsNew:
    """Nothing is pushed: every two seconds a server asks each of the others for the records that it has not seen."""

    class Server:
        def follow_copies(self):
            def pull():
                for peer in self.peers:
                    if peer in self.world.running:
                        seen = self.seen.get(peer, 0)
                        records = (self.ask(peer, "snapshot", number=seen + 1) or {}).get("records", ())
                        self.seen[peer] = seen + len(records)
                        for record in records:
                            self.keep(record)

            self.seen = {}
            every(self, 2.0, pull)

        def replicate(self, record):
            pass

        def on_snapshot(self, request):
            return {"records": list(self.records)[request.get("number", 1) - 1 :]}


@disguise(part=4, editions="2025")
class HeartbeatThread:
    """Heartbeats follow a timer, whatever the clients do."""

    class Server:
        def start(self):
            super().start()
            if self.must("heartbeat"):
                every(self, 5.0, lambda: self.heartbeat())  # noqa: PLW0108

        def after_reply(self):
            if self.must("clock-sync") and self.count % SYNC == 0:
                self.synchronise()


# Removals: part 1.


@removal("P5", part=1, also="P11", editions="2026", without="FirstNameIsReserved")
class GoesOnAfterRefusal:
    """The login is refused, and the bot goes on without another try."""

    class Server:
        def on_login(self, request):
            return {"status": "error"} if request["user"].startswith("guest") else super().on_login(request)

    class Bot:
        def log_in(self):
            self.user = f"guest{self.name[-1]}"
            self.request("login", user=self.user)
            yield 0.1


@removal("P6", part=1, also="P16 P18", ways="all one")
class ListIsCached:
    """The list of channels is made for the first request, and never again."""

    class Server:
        def on_channels(self, request):
            return dict(vars(self).setdefault("cached", super().on_channels(request)))


@removal("P10", part=1, ways="all one")
class TimestampOfTheStart:
    """A bot reads the time once, and sends that timestamp for ever."""

    class Bot:
        def timestamp(self):
            return vars(self).setdefault("began", super().timestamp())


@removal("P11", part=1, also="P31 P32", ways="all one")
class LoginsStayInMemory:
    """Channels and messages reach the disk; logins do not."""

    class Server:
        def save(self, record):
            if not record.startswith("login|"):
                super().save(record)


@removal("P11", part=1, also="P20 P31 P32", ways="all one", without="storage copies")
class OpensForWriting:
    """A server empties its file when it starts, and asks nobody for what was in it."""

    class Server:
        def load(self):
            self.world.disk(self.name).clear()
            return []

        def catch_up(self):
            pass


# Part 2.


@removal("P14", part=2, also="P17", ways="all one late", without="copies")
class EverythingOnOneTopic:
    """Whatever its channel, a message is published on the topic of the first channel."""

    class Server:
        def publish(self, topic, message):
            is_post = message["op"] == "post" and self.last.get("op") == "publish"
            super().publish("geral" if is_post else topic, message)


@removal("P15", part=2, editions="2025")
class DirectMessageToItsSender:
    """A direct message is published on the sender's topic."""

    class Server:
        def post(self, channel, user, text):
            super().post(user if self.last.get("op") == "message" else channel, user, text)


@removal("P17", part=2, ways="all one", editions="2026")
class ShowsNoTimeOfArrival:
    """A bot prints the channel, the text and the time of sending, but not the time of arrival."""

    class Bot:
        def display(self, topic, message):
            self.print(f"[{topic}] {message.get('user')}: {message.get('text')} ({message.get('timestamp')})")


@removal("P19", part=2, ways="all one")
class ChoosesInsideTheLoop:
    """A bot chooses a channel for each message, not for each cycle."""

    class Bot:
        def send_message(self, channel):
            return super().send_message(self.chance.choice(self.channels))


@removal("P19", part=2, ways="all one", editions="2026")
class SleepsOutsideTheLoop:
    """A bot sends the messages of a cycle at once, and sleeps afterwards."""

    class Bot:
        def burst(self, channel):
            for _turn in range(BURST):
                self.send_message(channel)
                yield 0.01
            yield BURST * PAUSE


@removal("P20", part=2, also="P31 P32", ways="all one late", without="storage")
class KeepsTheLastOfEachChannel:
    """On disk, a message replaces the one before it in its channel."""

    class Server:
        def save(self, record):
            what, _user, channel, *_rest = record.split("|")
            if what == "publish":
                self.world.disk(self.name)[f"/data/{channel}.json"] = json.dumps(record).encode()
            else:
                super().save(record)


@removal("P34", part=1, ways="all one", editions="2026")
class ServerPrintsOnlyArrivals:
    """A server prints what it receives, and nothing of what it sends."""

    class Server:
        def show(self, verb, message):
            if verb != "sent":
                super().show(verb, message)


# Part 3.


@removal("P9", part=3, without="layout")
class JsonWithTheReference:
    """What servers and the reference say to each other is JSON; the rest is binary."""

    class World:
        def pack(self, name, message):
            if message["op"] not in ("rank", "list", "heartbeat"):
                return super().pack(name, message)
            return [json.dumps(self.codec.arrange(self.codec.spell(message)), default=str).encode()]


@removal("P21", part=3, also="P22 P23", ways="all one late")
class HeartbeatLacksTheClock:
    """Every message has the logical clock, but for the heartbeat."""

    class Server:
        def stamped(self, op, **fields):
            message = super().stamped(op, **fields)
            return {key: value for key, value in message.items() if (op, key) != ("heartbeat", "clock")}


@removal("P22", part=3, ways="all one late")
class OneTickForPostAndReply:
    """A publication and the reply after it have the same clock value."""

    class Server:
        def post(self, channel, user, text):
            super().post(channel, user, text)
            self.clock -= 1


@removal("P23", part=3, ways="all one")
class ListenerHasNoClock:
    """A bot takes the clock of replies into account, but not that of publications."""

    class Bot:
        def hear(self, topic, message):
            self.display(topic, message)


@removal("P25", part=3, also="P24", without="list")
class ListedAgainByHeartbeat:
    """A server that has sent a heartbeat is in the list twice."""

    class Reference:
        def on_heartbeat(self, request):
            vars(self).setdefault("again", set()).add(request["name"])
            return super().on_heartbeat(request)

        def on_list(self, request):
            rows = super().on_list(request)["servers"]
            return {"servers": rows + [row for row in rows if row["name"] in vars(self).get("again", ())]}


@removal("P26", part=3, also="P25", ways="all one")
class CounterIsNeverReset:
    """A server sends its first heartbeat, and no other."""

    class Server:
        def heartbeat(self):
            if not vars(self).get("has_beaten"):
                self.has_beaten = True
                super().heartbeat()


# Part 4.


@removal("P27", part=4, also="P28 P29 P30", without="time election")
class StillAsksTheReference:
    """Servers elect a coordinator, and ask the reference for the time."""

    class Server:
        def ask_for_time(self):
            return self.ask("reference", "clock")

    class Reference:
        def on_clock(self, request):
            return {"time": self.world.now()}


@removal("P28", part=4, also="P27 P29 P30", without="election")
class ElectsTheDeadAgain:
    """The winner is chosen among all servers, whether they answered or not."""

    class Server:
        def winner(self, ranks):
            return self.world.servers[-1]


@removal("P29", part=4, without="election")
class AnnouncesInTheSingular:
    """The topic of announcements is `server`."""

    class Server:
        def start(self):
            super().start()
            self.world.subscribe(self.name, "server")

        def publish(self, topic, message):
            super().publish("server" if topic == "servers" else topic, message)


@removal("P30", part=4, also="P27", found="wrong fragile", without="election")
class RemembersBeingCoordinator:
    """A coordinator that returns reads from its disk that it is the coordinator, and tells nobody."""

    class Server:
        def start(self):
            super().start()
            self.remembers = self.world.disk(self.name).get("/data/coordinator") == self.name.encode()
            self.coordinator = self.name if self.remembers else ""

        def elect_at_start(self):
            if not self.remembers:
                super().elect_at_start()

        def after_reply(self):
            super().after_reply()
            self.world.disk(self.name)["/data/coordinator"] = self.coordinator.encode()


# Part 5.


@removal("P31", part=5, also="P32", without="copies", servers=3)
class CopiesToOneNeighbour:
    """A record is copied to the next server, which does not pass it on."""

    class Server:
        def replicate(self, record):
            servers = self.world.servers
            self.ask(servers[(servers.index(self.name) + 1) % len(servers)], "copy", **self.copy_of(record))


@removal("P32", part=5, also="P31", found="wrong fragile", without="copies")
class CatchesUpWithoutMessages:
    """A server that returns gets the logins and channels that it missed, but not the messages."""

    class Server:
        def on_snapshot(self, request):
            return {"records": [record for record in self.records if record.startswith(("login|", "channel|"))]}
