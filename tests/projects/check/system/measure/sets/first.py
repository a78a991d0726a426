"""The first set: written together with the rules, from the assignment and from the habits of real projects."""

import base64
import gzip
import json
import pickle
import uuid
from datetime import UTC, datetime

import msgpack

from tests.projects.check.system.measure import codec
from tests.projects.check.system.measure.programs import BURST, HEARTBEAT, PAUSE, SYNC
from tests.projects.check.system.measure.variation import disguise, removal

NEW = {"editions": "2026"}

# Disguises: words.


@disguise(group="words", **NEW)
class Portuguese:
    """Keys and kinds are Portuguese."""

    class Codec:
        def words(self):
            keys = {"op": "tipo_msg", "timestamp": "quando", "clock": "contador", "user": "usuario", "channel": "sala",
                    "text": "conteudo", "status": "situacao", "channels": "salas", "name": "nome", "rank": "posicao",
                    "servers": "servidores", "coordinator": "chefe", "time": "agora"}  # fmt: skip
            values = {"login": "entrar", "channels": "ver_salas", "channel": "abrir_sala", "publish": "enviar",
                      "rank": "registrar", "list": "listar", "heartbeat": "vivo", "clock": "acertar", "post": "aviso",
                      "election": "eleicao", "announce": "venci", "ok": "feito", "error": "negado"}  # fmt: skip
            return keys, values


@disguise(group="words", **NEW)
class Nonsense:
    """No key and no kind is a word."""

    class Codec:
        def words(self):
            made = [f"{one}{two}{three}" for one in "bdfgjz" for two in "aeu" for three in "bgjvz"]
            words = iter(self.chance.sample(made, len(codec.TYPES) + len(codec.OPS) + 2))
            return {key: next(words) for key in codec.TYPES}, {op: next(words) for op in (*codec.OPS, "ok", "error")}


@disguise(group="words", **NEW)
class Capitals:
    """Kinds are written like constants, and the clock has a long name."""

    class Codec:
        def words(self):
            values = {op: f"{op.upper()}_REQ" for op in codec.OPS} | {"channels": "GET_CHANNELS", "ok": "SUCCESS"}
            return {"op": "action", "clock": "lamport_clock", "text": "content", "user": "sender"}, values


# Disguises: layouts and formats.


@disguise(group="layout", **NEW)
class Nested:
    """A header has the kind and the clocks, and a body has the rest."""

    class Codec:
        def arrange(self, fields):
            keys = [self.keys.get(key, key) for key in ("op", "timestamp", "clock")]
            return {"h": {key: fields.pop(key) for key in keys if key in fields}, "b": fields}

        def flatten(self, value):
            return value["h"] | value["b"]


@disguise(group="layout", **NEW)
class AllFields:
    """Every message has every text field, as a struct in Go has."""

    class Codec:
        def arrange(self, fields):
            return {self.keys.get(key, key): "" for key in ("user", "channel", "text", "status", "name")} | fields


@disguise(group="layout", **NEW)
class Array:
    """A message is an array."""

    class Codec:
        def arrange(self, fields):
            return self.in_order(fields)

        def flatten(self, value):
            return self.by_order(value)


@disguise(group="layout", **NEW)
class KindInItsOwnFrame:
    """The first frame has the kind, and the second the other fields."""

    class Codec:
        def write(self, value):
            return [value.pop(self.keys["op"]).encode(), *super().write(value)]

        def read(self, frames):
            return super().read(frames) | {self.keys["op"]: frames[0].decode()}


@disguise(group="layout", without="times", **NEW)
class OneString:
    """A message is one string such as `login|ana|…`, in MessagePack."""

    class Codec:
        def arrange(self, fields):
            def written(value):
                if isinstance(value, list):
                    return ",".join(written(one).replace("|", "/") for one in value)
                return ":".join(map(str, value.values())) if isinstance(value, dict) else str(value)

            return "|".join(map(written, self.in_order(fields)))

        def flatten(self, value):
            fields, clock = self.by_order(value.split("|")), self.keys.get("clock", "clock")
            return fields | ({clock: int(fields[clock])} if clock in fields else {})


@disguise(group="layout", without="IsoTimes TimeOfDay", **NEW)
class Protobuf:
    """Protobuf, whose .proto file the checker does not find."""

    class Codec(codec.Protobuf):
        pass


@disguise(group="layout", without="times", **NEW)
class ProtobufEnum:
    """Protobuf with its schema. The kind is an enum that begins at 0."""

    class Codec(codec.Protobuf):
        kind, has_schema = "enum", True


@disguise(group="layout", **NEW)
class UnnamedEnum:
    """Protobuf without a schema. The kind is a number."""

    class Codec(codec.Protobuf):
        kind = "enum"


@disguise(group="layout", without="times", **NEW)
class Oneof:
    """Protobuf with its schema. The kind is the member of a `oneof`."""

    class Codec(codec.Protobuf):
        kind, has_schema = "oneof", True


@disguise(group="layout", **NEW)
class UnnamedOneof:
    """The same without a schema."""

    class Codec(codec.Protobuf):
        kind = "oneof"


@disguise(group="times")
class IsoTimes:
    """Timestamps are texts."""

    class Program:
        def timestamp(self):
            return datetime.fromtimestamp(super().timestamp(), UTC).isoformat()


@disguise(group="times")
class Milliseconds:
    """Timestamps are whole milliseconds."""

    class Program:
        def timestamp(self):
            return int(super().timestamp() * 1000)


@disguise(group="times")
class TimeOfDay:
    """Timestamps have no date."""

    class Program:
        def timestamp(self):
            return f"{datetime.fromtimestamp(super().timestamp(), UTC):%H:%M:%S}"


# Disguises: sockets and names.


@disguise(group="sockets", **NEW)
class Dealer:
    """Bots have DEALER sockets, and send the empty frame."""

    class World:
        bot_socket = "DEALER"


@disguise(group="sockets", **NEW)
class BareDealer:
    """Bots and servers have DEALER sockets, without the empty frame."""

    class World:
        bot_socket, server_socket, has_empty_frame = "DEALER", "DEALER", False


@disguise(part=3)
class NewConnections:
    """A server opens a connection for each request."""

    class World:
        keeps_connections = False


@disguise(part=2)
class PlainProxy:
    """The proxy has SUB and PUB sockets."""

    class World:
        proxy_sockets = "SUB", "PUB"


@disguise(part=2, without="KindInItsOwnFrame")
class OneFrame:
    """A publication is one frame: the topic, a space, the message."""

    class World:
        def publication(self, topic, frames):
            return [topic.encode() + b" " + frames[0]]


@disguise(part=3)
class HostNames:
    """Servers call themselves by the ids of their containers."""

    class World:
        def alias(self, server):
            return f"3fa9c1d07b{self.servers.index(server)}e"


@disguise()
class Person:
    """There is also a client that waits for a person."""

    class World:
        interactive = ("terminal",)


# Disguises: bots and servers.


@disguise(group="text", part=2)
class OneText:
    """Bots always send the same text."""

    class Bot:
        def text(self):
            return "olá, pessoal"


@disguise(group="text", part=2)
class ShortTexts:
    """Bots send a few letters."""

    class Bot:
        def text(self):
            return self.chance.choice(("oi", "olá", "tchau", "ok?"))


@disguise(**NEW)
class Identifiers:
    """Every request has the user and a random identifier, by which a server knows a repetition."""

    class Bot:
        def request(self, op, **fields):
            identifier = str(uuid.UUID(int=self.chance.getrandbits(128)))
            return super().request(op, **{"user": self.user, "id": identifier} | fields)

    class Server:
        def key_of(self, request):
            return request["id"]

        def on_publish(self, request):
            is_known = any(record.endswith(request["id"]) for record in self.records)
            return {} if is_known else super().on_publish(request)


@disguise(without="Identifiers", **NEW)
class Sequence:
    """Requests are numbered, and a reply repeats the number."""

    class Bot:
        def request(self, op, **fields):
            return super().request(op, number=self.count + 1, **fields)

    class Server:
        def stamped(self, op, **fields):
            is_reply = "status" in fields and "number" in self.last
            return super().stamped(op, **fields, **({"number": self.last["number"]} if is_reply else {}))


@disguise()
class SlowStart:
    """Bots wait for half a minute before they begin."""

    class Bot:
        def first_pause(self):
            return 30


@disguise(**NEW)
class StrictNames:
    """Channels begin with `#`, and a message to a channel that the server does not know is refused."""

    class Bot:
        def new_channel(self):
            return "#" + super().new_channel()

    class Server:
        def on_channel(self, request):
            return super().on_channel(request) if request["channel"][0] == "#" else {"status": "error"}

        def on_publish(self, request):
            return super().on_publish(request) if request["channel"] in self.channels() else {"status": "error"}


@disguise(**NEW)
class KnownUsers:
    """Only the bots' names may log in."""

    class Server:
        def on_login(self, request):
            is_known = request["user"].startswith("robo_") and len(request["user"]) < 9
            return super().on_login(request) if is_known else {"status": "error"}


@disguise(part=2, **NEW)
class SkipsOwn:
    """A bot prints a publication on several lines, and leaves out its own user's."""

    class Bot:
        def display(self, topic, message):
            if message.get("user") != self.user:
                for line in (topic, message.get("text"), message.get("timestamp"), self.world.now()):
                    self.print(f"  {line}")


@disguise(part=3)
class TicksOnReceipt:
    """A program also adds 1 when it receives."""

    class Program:
        def merge(self, message):
            super().merge(message)
            self.clock += 1


@disguise(part=3, **NEW)
class PlainReference:
    """The reference has no logical clock."""

    class Reference:
        def must(self, requirement):
            return requirement != "clock-field" and super().must(requirement)


# Disguises: storage.


@disguise(group="storage")
class FileForEachKind:
    """Logins, channels and messages have a file each."""

    class Server:
        def path(self, record=""):
            return f"/data/{self.alias}-{record}.jsonl"


class _Rewritten:
    def load(self):
        raw = self.world.disk(self.name).get(self.path())
        return self.decoded(raw) if raw else []

    def save(self, record):
        self.world.disk(self.name)[self.path()] = self.encoded(list(self.records))


@disguise(group="storage")
class Gzip:
    """The data is one compressed file."""

    class Server(_Rewritten):
        def encoded(self, records):
            return gzip.compress(json.dumps(records).encode(), 1, mtime=0)

        def decoded(self, raw):
            return json.loads(gzip.decompress(raw))


@disguise(group="storage")
class Pickle:
    """The data is one pickle, in Base64."""

    class Server(_Rewritten):
        def encoded(self, records):
            return base64.b64encode(pickle.dumps(records))

        def decoded(self, raw):
            return pickle.loads(base64.b64decode(raw))


@disguise(group="storage")
class SavesLater:
    """A server writes what it has got every 8 s."""

    class Server:
        def save(self, record):
            save = super().save
            self.world.later(self.name, 8 - self.world.now() % 8, lambda: save(record))


@disguise(without="FileForEachKind")
class OneFolder:
    """All servers mount one folder, and each has its own file in it."""

    class World:
        def volume(self, server):
            return "all"

    class Server:
        def path(self, record=""):
            return f"/data/{self.name}.data"


# Disguises: the reference and the election.


@disguise(group="ranks", part=3)
class RankZero:
    """Ranks begin at 0."""

    class Reference:
        def next_rank(self):
            return len(self.ranks)


@disguise(group="list", part=3)
class ListInHeartbeat:
    """The reply to a heartbeat has the list."""

    class Reference:
        def on_heartbeat(self, request):
            return super().on_heartbeat(request) | self.on_list(request)


@disguise(group="list", part=3)
class ListAfterHeartbeat:
    """A server asks for the list after each heartbeat."""

    class Server:
        def heartbeat(self):
            super().heartbeat()
            self.ask_for_list()


@disguise(group="list", part=3)
class NobodyLists:
    """The reference has a list, and no server asks for it."""

    class Server:
        def ask_for_list(self):
            pass


@disguise(part=3)
class LongExpiry:
    """A server leaves the list after a minute."""

    class Reference:
        def is_alive(self, name):
            return self.world.now() - self.heard[name] < 60


@disguise(part=4)
class LowestWins:
    """The lowest rank coordinates."""

    class Server:
        def winner(self, ranks):
            return min(sorted(ranks), key=ranks.get)


@disguise(group="election", part=4)
class Bully:
    """A server calls only those with better ranks, and announces itself if none answers."""

    class Server:
        def elect(self):
            ranks = {name: place for place, name in enumerate(self.world.servers)}
            better = [one for one in self.peers if self.winner({name: ranks[name] for name in (one, self.name)}) == one]
            if not any([self.ask(peer, "election") for peer in better]):  # noqa: C419 -- it calls all of them
                self.coordinator = self.name
                self.announce()

        def on_election(self, request):
            self.world.later(self.name, 0.1, self.elect)
            return {}


@disguise(group="election", part=4)
class ElectsWhenNeeded:
    """The first election is held when a server first wants the time."""

    class Server:
        def elect_at_start(self):
            pass


@disguise(group="time", part=4)
class CoordinatorPolls:
    """As in Berkeley's algorithm, the coordinator asks the others. They notice its death by the reference's list."""

    class Server:
        def synchronise(self):
            if self.coordinator == self.name:
                for peer in self.peers:
                    self.poll(peer)
            elif not self.coordinator:
                self.elect()
            elif self.world.alias(self.coordinator) not in str(self.ask("reference", "list")):
                self.on_coordinator_lost()

        def poll(self, peer):
            self.ask(peer, "clock")


@disguise(group="time", part=4)
class Patient:
    """A server calls an election only when the coordinator has been silent for 35 s."""

    class Server:
        silent_since = None

        def ask_for_time(self):
            reply = super().ask_for_time()
            self.silent_since = None if reply else self.silent_since or self.world.now()
            return reply or self.world.now() - self.silent_since < 35


@disguise(part=4, **NEW)
class AliveOnTopic:
    """Servers also publish signs of life, and the list of servers, on the topic `servers`."""

    class Server:
        def after_reply(self):
            super().after_reply()
            if self.count % HEARTBEAT == 1:
                self.publish("servers", self.sending("heartbeat", name=self.alias))
            if self.count % SYNC == 2:
                servers = [{"name": self.world.alias(name)} for name in self.world.servers]
                self.publish("servers", self.sending("list", servers=servers))


# Disguises: replication.


@disguise(group="copies", part=5)
class OneTopic:
    """Copies travel on the topic `servers`."""

    class Server:
        copy_topic = "servers"


@disguise(group="copies", part=5)
class CopiesByRequest:
    """A server sends each copy to each other server, and waits for the reply."""

    class Server:
        def replicate(self, record):
            for peer in (peer for peer in self.peers if peer in self.world.running):
                self.ask(peer, "copy", **self.copy_of(record))


@disguise(group="copies", part=5)
class CopiesByPush:
    """Copies travel on PUSH sockets."""

    class Server:
        def replicate(self, record):
            for peer in self.peers:
                self.world.push(self.name, peer, self.sending("copy", **self.copy_of(record)))


@disguise(group="copies", part=5, without="SavesLater")
class CopiesByPull:
    """Every 10 s, a server fetches the data of the others."""

    class Server:
        def replicate(self, record):
            pass

        def follow_copies(self):
            self.world.later(self.name, 10, lambda: (self.catch_up(), self.follow_copies()))


# Removals: part 1.


def _without(message, key, is_hit=True):
    return {name: value for name, value in message.items() if name != key or not is_hit}


@removal("P3", part=1, also="P35", **NEW)
class OneServer:
    """There is one server."""

    class World:
        def server_names(self, number):
            return ["server-1"]


@removal("P3", part=3, also="P35")
class OneBot:
    """There is one bot, beside a client that waits for a person."""

    class World:
        bots, interactive = ("bot-1",), ("terminal",)


@removal("P35", part=1, **NEW)
class TooFewForTwoMembers:
    """The group has two members, and the containers for one."""

    class World:
        members = 2


@removal("P4", part=1, ways="one", also="P34")
class MuteServer:
    """A server answers nothing."""

    class Server:
        def serve(self, request):
            self.receiving(request)


@removal("P5", part=1, ways="all one")
class NoLogin:
    """Bots do not log in."""

    class Bot:
        def log_in(self):
            yield 0


@removal("P6", part=1, also="P18")
class NotListed:
    """The list lacks the channels that were created."""

    class Server:
        def on_channels(self, request):
            return {"channels": ["geral", "avisos"]}


@removal("P7", part=1, editions="2025")
class NoUsers:
    """The list of users is empty."""

    class Server:
        def on_users(self, request):
            return {"users": []}


@removal("P8", part=2, editions="2025", ways="all one")
class OtherService:
    """Bots publish with the service `postar`."""

    class Bot:
        def stamped(self, op, **fields):
            return super().stamped("postar" if op == "publish" else op, **fields)

    class World:
        def through_broker(self, name, socket, envelope, frames, message):
            message = message | {"op": "publish"} if message and message["op"] == "postar" else message
            return super().through_broker(name, socket, envelope, frames, message)


@removal("P9", part=1, without="layout", **NEW)
class Json:
    """Messages are JSON."""

    class Codec(codec.Json):
        pass


@removal("P9", part=3, without="layout")
class JsonToReference:
    """The reference speaks JSON, and dies of anything else."""

    class World:
        def codec_of(self, name):
            return self.json if name == "reference" else self.codec

        def ask_as(self, name, host, message):
            self.json = type("Codec", (_AsJson, type(self.codec)), {})(self.chance)
            vars(self.json).update(vars(self.codec))
            if host == "reference":
                return self.directly(name, host, self.json.pack(message), message)
            return super().ask_as(name, host, message)


class _AsJson:
    write, read = codec.Json.write, codec.Json.read


@removal("P10", part=1, ways="all one late")
class ReplyWithoutTimestamp:
    """Servers send no timestamp."""

    class Server:
        def stamped(self, op, **fields):
            return _without(super().stamped(op, **fields), "timestamp")


@removal("P10", part=1, ways="all one")
class LoginWithoutTimestamp:
    """A login has no timestamp."""

    class Bot:
        def stamped(self, op, **fields):
            return _without(super().stamped(op, **fields), "timestamp", op == "login")


@removal("P10", part=2, ways="all one")
class FrozenTimestamp:
    """A bot's timestamp is always that of its start."""

    class Bot:
        first = None

        def timestamp(self):
            self.first = self.first or super().timestamp()
            return self.first


class _Unsaved:
    def save(self, record):
        if not record.startswith(self.unsaved):
            super().save(record)

    def start(self):
        super().start()
        self.records = {record: None for record in self.records if not record.startswith(self.unsaved)}


ONLY_APPENDED = "Gzip Pickle"


@removal("P11", part=1, also="P12 P20 P31", ways="all")
class StoresNothing:
    """Servers write no file."""

    class Server:
        def save(self, record):
            pass


@removal("P11", part=2, also="P31", without=f"{ONLY_APPENDED} KnownUsers")
class StoresNoLogin:
    """Servers store messages, with their users, but no login."""

    class Server(_Unsaved):
        unsaved = "login"


@removal("P11", part=2, also="P31", without=ONLY_APPENDED)
class StoresNoChannel:
    """Servers store messages, with their channels, but not the creation of a channel."""

    class Server(_Unsaved):
        unsaved = "channel"


@removal("P11", part=1, also="P20 P31", without="copies FileForEachKind")
class StartsEmpty:
    """A server deletes its file when it starts."""

    class Server:
        def load(self):
            self.world.disk(self.name).pop(self.path(), None)
            return []

        def catch_up(self):
            pass


@removal("P12", part=1, without="storage OneFolder", **NEW)
class OneFile:
    """All servers append to one file."""

    class World:
        def volume(self, server):
            return "all"


@removal("P34", part=1, ways="all one", **NEW)
class QuietServer:
    """Servers print nothing."""

    class Server:
        def print(self, line):
            pass


@removal("P34", part=2, ways="all one", **NEW)
class PrintsOnlyKinds:
    """A bot prints the kind of each request and reply, without its content."""

    class Bot:
        def show(self, verb, message):
            self.print(f"{verb} {message['op']}")


# Removals: part 2.


@removal("P13", part=2)
class SwappedPorts:
    """The proxy's ports are swapped."""

    class World:
        proxy_ports = 5558, 5557


@removal("P13", part=2, also="P14 P15 P16 P17 P27 P28 P29 P31")
class NoProxy:
    """There is no proxy."""

    class World:
        absent = ("proxy",)


@removal("P14", part=2, also="P15", ways="all one late")
class PublishesNothing:
    """Servers accept messages, and do not publish them."""

    class Server:
        def post(self, channel, user, text):
            pass


@removal("P14", part=2, also="P15", ways="all one")
class OtherTopic:
    """The topic is not the channel's name."""

    class Server:
        def post(self, channel, user, text):
            self.publish(f"chat.{channel}", self.sending("post", channel=channel, user=user, text=text))


@removal("P15", part=2, editions="2025", ways="all one")
class DropsDirect:
    """A direct message is accepted, and not published."""

    class Server:
        def on_message(self, request):
            return {} if request["dst"] in self.named("login") else {"status": "error"}


@removal("P15", part=2, editions="2025")
class AnyRecipient:
    """A direct message to an unknown user is accepted."""

    class Server:
        def on_message(self, request):
            self.post(request["dst"], request["src"], request["text"])
            return {}


@removal("P16", part=2, also="P17", ways="all one", **NEW)
class NoSubscription:
    """Bots subscribe to nothing."""

    class Bot:
        def subscribe_to_more(self):
            pass


@removal("P16", part=2, also="P17", ways="all one", **NEW)
class SubscribesToNoChannel:
    """Bots subscribe only to a topic that is no channel."""

    class Bot:
        def subscribe_to_more(self):
            self.subscribe("news")


@removal("P17", part=2, also="P34", ways="all one", **NEW)
class MuteBot:
    """Bots print nothing at all."""

    class Bot:
        def print(self, line):
            pass


@removal("P17", part=2, also="P34", ways="all one", **NEW)
class NoDisplay:
    """Bots print their requests, but no publication."""

    class Bot:
        def display(self, topic, message):
            pass


@removal("P17", part=2, also="P34", ways="all one", **NEW)
class DisplaysOnlyText:
    """Bots print a publication without its channel and its times."""

    class Bot:
        def display(self, topic, message):
            self.print(message["text"])


@removal("P18", part=2, ways="all", **NEW)
class CreatesNothing:
    """Bots create no channel."""

    class Bot:
        def create_channel(self):
            pass


@removal("P18", part=2, **NEW)
class CreatesWhatExists:
    """Bots ask for a channel that exists, and are refused."""

    class Bot:
        def new_channel(self):
            return "geral"


@removal("P19", part=2, ways="all one")
class OneMessageACycle:
    """A bot sends one message in each cycle."""

    class Bot:
        def burst(self, channel):
            self.send_message(channel)
            yield self.pause()


@removal("P19", part=2, ways="all one", **NEW)
class Hurries:
    """A bot hardly waits between its messages."""

    class Bot:
        def pause(self):
            return PAUSE / 3


@removal("P19", part=2, ways="all one")
class Quits:
    """A bot exits with status 0 after one cycle."""

    class Bot:
        def life(self):
            life = super().life()
            while self.count < BURST + 3:
                yield next(life)


@removal("P19", part=2, ways="all one late", also="P16")
class Hangs:
    """A bot stops sending, and goes on running."""

    class Bot:
        def pause(self):
            return 1e6


# Removals: storage of messages.


@removal("P20", part=2, also="P31", ways="all one", without=ONLY_APPENDED)
class StoresNoMessage:
    """Servers store logins and channels, but no message."""

    class Server:
        def keep(self, record):
            if not record.startswith(("publish", "message")):
                super().keep(record)

        def replicate(self, record):
            if record in self.records:
                super().replicate(record)


@removal("P20", part=2, also="P11 P12 P31", without="storage OneFolder copies")
class Overwrites:
    """Each server writes what it knows over the one file of all."""

    class World:
        def volume(self, server):
            return "all"

    class Server(_Rewritten):
        encoded, decoded = staticmethod(msgpack.packb), staticmethod(msgpack.unpackb)

        def replicate(self, record):
            pass


# Removals: part 3.


@removal("P21", part=3, ways="all one", also="P22 P23", without="Sequence")
class BotWithoutClock:
    """Bots send no logical clock."""

    class Bot:
        def stamped(self, op, **fields):
            return _without(super().stamped(op, **fields), "clock")


@removal("P21", part=3, ways="all one")
class PostWithoutClock:
    """Publications have no logical clock."""

    class Server:
        def stamped(self, op, **fields):
            return _without(super().stamped(op, **fields), "clock", op == "post")


@removal("P22", part=3, ways="all one late", also="P23 P21")
class NeverTicks:
    """Servers do not add 1."""

    class Server:
        def tick(self):
            return self.clock


@removal("P22", part=3, ways="all one", also="P23")
class PostHasFixedClock:
    """The clock of a publication is always 1."""

    class Server:
        def stamped(self, op, **fields):
            return super().stamped(op, **fields) | ({"clock": 1} if op == "post" else {})


@removal("P22", part=3, ways="all one", also="P23")
class PostHasClientsClock:
    """A publication has the clock of the request."""

    class Server:
        def on_publish(self, request):
            self.theirs = request.get("clock", 1)
            return super().on_publish(request)

        def stamped(self, op, **fields):
            return super().stamped(op, **fields) | ({"clock": getattr(self, "theirs", 1)} if op == "post" else {})


@removal("P23", part=3, ways="all one late")
class DeafServer:
    """Servers ignore the clock values that they receive."""

    class Server:
        def merge(self, message):
            pass


@removal("P23", part=3, ways="all one")
class DeafBot:
    """Bots ignore the clock values that they receive."""

    class Bot:
        def merge(self, message):
            pass


@removal("P24", part=3, also="P25 P26")
class NoReference:
    """There is no reference."""

    class World:
        absent = ("reference",)


@removal("P24", part=3)
class OneRank:
    """All servers get the same rank."""

    class Reference:
        def next_rank(self):
            return 1


@removal("P24", part=3, also="P25 P8")
class NoRank:
    """The reference registers servers, and has no ranks."""

    class Reference:
        def on_rank(self, request):
            return _without(super().on_rank(request), "rank")

        def on_list(self, request):
            return {"servers": [_without(one, "rank") for one in super().on_list(request)["servers"]]}


@removal("P25", part=3, without="NobodyLists")
class NeverRemoves:
    """A dead server stays on the list."""

    class Reference:
        def is_alive(self, name):
            return True


@removal("P26", part=3, also="P25", ways="all one late", without="CoordinatorPolls")
class NoHeartbeat:
    """Servers send no heartbeat."""

    class Server:
        def heartbeat(self):
            pass


@removal("P26", part=3, also="P25", ways="all one", without="CoordinatorPolls", **NEW)
class RareHeartbeat:
    """Servers send only every second heartbeat."""

    class Server:
        def heartbeat(self):
            if self.count % (2 * HEARTBEAT) == 0:
                super().heartbeat()


# Removals: part 4.


@removal("P27", part=4, also="P28 P29", without="time")
class NeverAsksTime:
    """Servers hold an election when they start, and never ask for the time."""

    class Server:
        def synchronise(self):
            if not self.coordinator:
                self.elect()


@removal("P27", part=4, without="time")
class RarelyAsksTime:
    """Servers ask for the time half as often."""

    class Server:
        def synchronise(self):
            if self.count % (2 * SYNC) == 0:
                super().synchronise()


@removal("P27", part=4, also="P28 P29", without="time")
class AsksReferenceForTime:
    """Servers still ask the reference for the time."""

    class Server:
        def ask_for_time(self):
            return self.ask("reference", "clock")

    class Reference:
        def on_clock(self, request):
            return {"time": self.world.now()}


@removal("P28 P29 P27", part=4, also="P30")
class NoCoordinator:
    """There is no election, no announcement, and no request for the time."""

    class Server:
        def elect(self):
            pass


@removal("P28 P29", part=4, also="P30")
class FixedCoordinator:
    """The first server coordinates for ever, and nobody announces it."""

    class Server:
        def elect(self):
            self.coordinator = self.world.servers[0]


@removal("P28 P29", part=4, also="P30")
class NoSecondElection:
    """Nobody replaces a dead coordinator."""

    class Server:
        def on_coordinator_lost(self):
            pass


@removal("P29", part=4, without="Bully ElectsWhenNeeded CoordinatorPolls", also="P27 P30")
class NoAnnouncement:
    """Each server works out the winner by itself, and nobody announces it."""

    class Server:
        def announce(self):
            pass


@removal("P29", part=4, without="CoordinatorPolls")
class AnnouncesElsewhere:
    """The announcement has another topic."""

    class Server:
        def start(self):
            self.world.subscribe(self.name, "leader")
            super().start()

        def publish(self, topic, message):
            super().publish("leader" if message["op"] == "announce" else topic, message)


@removal("P30", part=4, found="wrong fragile", without="time")
class ReturnsAsCoordinator:
    """A server that returns takes itself for the coordinator, and listens to nobody."""

    class Server:
        def start(self):
            self.has_answered_after_rerun = self.world.now() > self.world.recording.record.entries[0].time + 5 and bool(
                self.world.recording.record.actions
            )
            super().start()
            self.coordinator = self.name if self.has_answered_after_rerun else ""

        def elect(self):
            if not self.has_answered_after_rerun:
                super().elect()

        def on_announce(self, message):
            return {} if self.has_answered_after_rerun else super().on_announce(message)


# Removals: part 5.


@removal("P31", part=5, ways="all one late", without="CopiesByPull")
class NoCopies:
    """Servers send no copies."""

    class Server:
        def replicate(self, record):
            pass


@removal("P31", part=5, without="CopiesByPull")
class CopiesNoMessage:
    """Logins and channels are copied, and messages are not."""

    class Server:
        def replicate(self, record):
            if not record.startswith("publish"):
                super().replicate(record)


@removal("P31", part=5, without="CopiesByPull")
class CopiesNoChannel:
    """Messages and logins are copied, and channels are not."""

    class Server:
        def replicate(self, record):
            if not record.startswith("channel"):
                super().replicate(record)


@removal("P32", part=5, found="wrong fragile", without="CopiesByPull")
class NoCatchUp:
    """A server does not fetch what it missed."""

    class Server:
        def catch_up(self):
            pass


@removal("P33", part=5, also="P19", **NEW)
class BotsGiveUp:
    """The broker goes on sending to a dead server, and a bot that gets no reply exits."""

    class World:
        def on_kill(self, name):
            pass

    class Bot:
        def request(self, op, **fields):
            reply = super().request(op, **fields)
            if reply is None:
                self.world.later(self.name, 0, lambda: self.world.exit(self.name, 1))
            return reply
