"""More disguises and removals from the text of the assignment, written before their author had read the rules."""

import json

from tests.projects.check.system.measure.programs import BURST, HEARTBEAT, SYNC
from tests.projects.check.system.measure.sets.second import every
from tests.projects.check.system.measure.variation import disguise, removal

# Disguises.


@disguise(group="words", editions="2026")
class IrcWords:
    """The words come from IRC."""

    class Codec:
        def words(self):
            keys = {
                "op": "cmd", "timestamp": "at", "clock": "lc", "user": "nick", "channel": "chan", "text": "line",
                "status": "code", "channels": "chans", "name": "node", "rank": "prio", "servers": "links",
                "coordinator": "hub", "time": "utc",
            }  # fmt: skip
            values = {
                "login": "NICK", "channels": "LIST", "channel": "MKCHAN", "publish": "PRIVMSG", "post": "NOTICE",
                "rank": "SERVER", "list": "LINKS", "heartbeat": "PING", "clock": "TIME", "election": "VOTE",
                "announce": "HUB", "ok": "ACK", "error": "NAK",
            }  # fmt: skip
            return keys, values


@disguise(group="words", editions="2026")
class HttpWords:
    """Operations look like routes, and statuses like those of HTTP."""

    class Codec:
        def words(self):
            values = {
                "login": "session.open", "channels": "rooms.select", "channel": "rooms.insert", "publish": "rooms.say",
                "post": "rooms.event", "rank": "nodes.insert", "list": "nodes.select", "heartbeat": "nodes.touch",
                "clock": "sync.get", "election": "leader.probe", "announce": "leader.set", "ok": "200", "error": "409",
            }  # fmt: skip
            return {"op": "route"}, values


@disguise(editions="2026")
class RepliesExplainThemselves:
    """Each reply to a client has a sentence for people."""

    class Server:
        def sending(self, op, **fields):
            if "status" in fields and op in ("login", "channel", "publish"):
                fields["note"] = "concluído sem erro" if fields["status"] == "ok" else "já existe"
            return super().sending(op, **fields)


@disguise()
class DuplicateChannelIsFine:
    """Creating a channel that exists succeeds."""

    class Server:
        def on_channel(self, request):
            super().on_channel(request)
            return {}


@disguise(group="text", part=2)
class ChatsAboutTheCourse:
    """The bots' texts are words of the course."""

    class Bot:
        def text(self):
            return self.chance.choice(("election", "heartbeat", "erro", "server-1", "login", "coordinator"))


@disguise(part=2)
class PublishesAfterReplying:
    """A thread of the server publishes from a queue."""

    class Server:
        def post(self, channel, user, text):
            post = super().post
            self.world.later(self.name, 0.05, lambda: post(channel, user, text))


@disguise(group="storage", without="OneFolder")
class OneJsonDocument:
    """The server rewrites one indented document."""

    class Server:
        def load(self):
            return json.loads(self.world.disk(self.name).get("/data/state.json", b"[]"))

        def save(self, record):
            self.world.disk(self.name)["/data/state.json"] = json.dumps(list(self.records), indent=2).encode()


@disguise(group="ranks", part=3)
class RanksInTens:
    """The ranks are 10, 20 and 30."""

    class Reference:
        def next_rank(self):
            return 10 * super().next_rank()


@disguise(part=3, editions="2026")
class HeartbeatCountsRequests:
    """A heartbeat reports the number of requests served, and its reply the number of servers."""

    class Server:
        def ask(self, host, op, **fields):
            return super().ask(host, op, **fields | ({"number": self.count} if op == "heartbeat" else {}))

    class Reference:
        def on_heartbeat(self, request):
            return super().on_heartbeat(request) | {"number": len(self.ranks)}


@disguise(group="election", part=4)
class AnnouncesThreeTimes:
    """An announcement is repeated for slow subscribers."""

    class Server:
        def announce(self):
            for _turn in range(3):
                super().announce()


@disguise(group="time", part=4, editions="2026")
class SendsItsOwnTime:
    """A request for the time has the asker's name and time."""

    class Server:
        def ask_for_time(self):
            return self.ask(self.coordinator, "clock", name=self.alias, time=self.world.now())


# Removals.


@removal("P5", part=1, also="P11", ways="all one", without="KnownUsers")
class LogsInAfterItsFirstCycle:
    """A bot works first, and logs in later."""

    class Bot:
        def log_in(self):
            yield from self.cycle()
            yield from super().log_in()


@removal("P6", part=1, also="P11 P16 P18", ways="all one")
class ListsOnlyTheNewest:
    """The list has only the channel that was created last."""

    class Server:
        def on_channels(self, request):
            created = [one.split("|")[2] for one in self.records if one.startswith("channel|")]
            return {"channels": created[-1:] or ["geral"]}


@removal("P10", part=2, editions="2026", ways="all one late")
class PublicationWithoutTimestamp:
    """A publication has no timestamp."""

    class Server:
        def stamped(self, op, **fields):
            return {
                key: one for key, one in super().stamped(op, **fields).items() if (op, key) != ("post", "timestamp")
            }


@removal("P11", part=1, also="P6 P31 P32", ways="all one", without="storage")
class ReadsAnotherFile:
    """A server writes its file, and looks for it under another name when it starts."""

    class Server:
        def paths(self):
            return {"/data/record.jsonl"}


@removal("P14", part=2, also="P15 P17", ways="all one")
class TopicIsTheAuthor:
    """A message is published on its author's name."""

    class Server:
        def post(self, channel, user, text):
            self.publish(user, self.sending("post", channel=channel, user=user, text=text))


@removal("P17", part=2, ways="all one", editions="2026")
class ShowsNoChannel:
    """A bot prints a publication without its channel."""

    class Bot:
        def display(self, topic, message):
            self.print(f"{message.get('text')} sent {message.get('timestamp')} received {self.world.now():.3f}")


@removal("P18", part=2, ways="all", editions="2026")
class CreatesOnlyIfThereIsNone:
    """A bot creates a channel only if the list is empty."""

    class Bot:
        def create_channel(self):
            if not self.channels:
                super().create_channel()


@removal("P19", part=2, ways="all one")
class OneMessageTooFew:
    """The loop counts from 1."""

    class Bot:
        def burst(self, channel):
            for _turn in range(1, BURST):
                self.send_message(channel)
                yield self.pause()


@removal("P20", part=2, also="P31 P32", ways="all one", without="storage")
class StoresMessagesWithoutText:
    """The file has the author and the channel of a message, but not its text."""

    class Server:
        def save(self, record):
            what, user, channel, _text, key = record.split("|")
            super().save(f"{what}|{user}|{channel}||{key}")


@removal("P22", part=3, also="P23", ways="all one")
class TakesTheReceivedClock:
    """A server replaces its clock by the received one, even if that is lower."""

    class Server:
        def merge(self, message):
            self.clock = message.get("clock") or self.clock


@removal("P23", part=3, ways="all one", without="TicksOnReceipt")
class AddsOneInsteadOfTheMaximum:
    """A server only counts what it receives."""

    class Server:
        def merge(self, message):
            self.clock += 1


@removal("P25", part=3, without="list")
class ListHasNoRanks:
    """The reference lists only names."""

    class Reference:
        def on_list(self, request):
            return {"servers": [{"name": one["name"]} for one in super().on_list(request)["servers"]]}


@removal("P25", part=3, without="list LongExpiry")
class AnyHeartbeatRenewsAll:
    """The reference keeps one time for all servers."""

    class Reference:
        def on_heartbeat(self, request):
            self.heard = dict.fromkeys(self.heard, self.world.now())
            return super().on_heartbeat(request)


@removal("P26", part=3, also="P25", ways="all one", editions="2026")
class HeartbeatByTimer:
    """A server counts seconds instead of messages."""

    class Server:
        def register(self):
            super().register()
            every(self, 2 * HEARTBEAT, super().heartbeat)

        def heartbeat(self):
            pass


@removal("P27", part=4, also="P28 P29 P30", without="time")
class AsksForTheTimeOnce:
    """The counter is compared with ==, and is not reset."""

    class Server:
        def synchronise(self):
            if self.count == SYNC:
                super().synchronise()


@removal("P27", part=4, without="time")
class CoordinatorRefusesTheTime:
    """The coordinator does not know the request for the time."""

    class Server:
        def on_clock(self, request):
            return {"status": "error"}


@removal("P28", part=4, also="P27 P29 P30", without="election", servers=3)
class EachSurvivorElectsItself:
    """A server that misses the coordinator takes its place, and ignores the others' announcements."""

    class Server:
        def on_coordinator_lost(self):
            self.coordinator = self.name
            self.announce()

        def on_announce(self, message):
            is_one_down = any(peer not in self.world.running for peer in self.peers)
            return {} if is_one_down else super().on_announce(message)


@removal("P29", part=4, also="P27 P28 P30", without="election")
class AnnouncesByRequest:
    """The result is sent to each server, and is not published."""

    class Server:
        def announce(self):
            for peer in self.peers:
                self.ask(peer, "announce", coordinator=self.world.alias(self.coordinator))


@removal("P31", part=5, also="P32", ways="all one", without="copies")
class DropsEveryOtherCopy:
    """A server reads its socket twice in each turn, and stores only the second copy."""

    class Server:
        def on_copy(self, message):
            self.skips = not vars(self).get("skips")
            return {} if self.skips else super().on_copy(message)


@removal("P33", part=5, also="P4 P14 P19 P31 P32", found="wrong fragile", editions="2026")
class RefusesWithoutAllPeers:
    """A server refuses publications while another server is down."""

    class Server:
        def on_publish(self, request):
            if any(peer not in self.world.running for peer in self.peers):
                return {"status": "error"}
            return super().on_publish(request)
