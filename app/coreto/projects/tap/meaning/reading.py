"""Interprets the captured messages of an unknown chat system, for the tap, its web interface and the checker rules.

For `{"op": "entrar", "nome": "ana"}` from a client:

    lane     client           its destination
    kind     entrar           the program's own word for it
    shape    client/entrar    equal for all messages of that kind
    act      login            its purpose, in Coreto's words
    form                      the act, the reason for it, and the fields with user, channel and text

`Meaning` keeps a bounded sample: the first messages of each kind from each host, with their replies. From the sample it
infers a `Form` for each shape; the user's corrections override that. Any message is then read by looking up its shape.
"""

from collections import defaultdict
from collections.abc import Hashable
from copy import copy
from dataclasses import replace
from functools import lru_cache
from statistics import median_low

import msgspec

from coreto.projects.tap.corrections import Act, Corrections, key_of
from coreto.projects.tap.delivery import has_whole_name, name_in_topic
from coreto.projects.tap.formats.payloads import first_word
from coreto.projects.tap.hosts import Hosts
from coreto.projects.tap.meaning.chat import ClientProtocol
from coreto.projects.tap.meaning.content import Leaf, Path, content_of, first_hop, seconds_in
from coreto.projects.tap.meaning.coordinator import Announcement, ServerProtocol, server_names
from coreto.projects.tap.meaning.counters import Counters
from coreto.projects.tap.meaning.lamport import LamportField
from coreto.projects.tap.meaning.message_kinds import (
    Exchange,
    Form,
    Groups,
    Lane,
    Shape,
    field_called,
    has_kinds,
    is_epoch,
    kind_field,
    kind_of,
    shape_of,
)
from coreto.projects.tap.meaning.replies import status_of
from coreto.projects.tap.meaning.words import names_logical_clock, says
from coreto.projects.tap.message import Host, WireMessage

OF_A_KIND_MAX = 16
OF_A_RARE_KIND_MAX = 150
"""Maximum messages in the sample for each host and kind. The second limit is for the messages between servers and on
the topic of elections, where the telling ones, such as those after a kill, come late in a run."""
SAMPLE_MAX = 6_000
KINDS_MAX = 2_000
SAMPLED_BYTES_MAX = 16 << 10
NEW_KIND_MAX = 3
GROWTH_FACTOR = 1.4
"""The inference is repeated for each of the first `NEW_KIND_MAX` messages of a kind, and whenever the sample has grown
by this factor."""
EAGER_MAX = 30_000
"""Limits the work. Once all inferences together have read this many messages, only the sample's growth causes
another."""
NEW_SHAPES_MAX = 100
"""A kind of message that has no purpose yet, such as the announcement of another member's server, is learned even after
`EAGER_MAX` and `SAMPLE_MAX`, this many times."""
RECENT_MESSAGES = 50
"""A reply makes the sample stale only if its request is among this many of the latest messages."""

RANK_MAX = 1000

_UNKNOWN = Form()


class Classification(msgspec.Struct, frozen=True, gc=False):
    """What a message is. A reply has the classification of its request."""

    kind: str
    shape: Shape
    form: Form
    act: Act


class Meaning:
    """Infers a system's protocol from its messages, and classifies each message by purpose (`act`). A reply has the
    same purpose as its request."""

    def __init__(
        self, hosts: Hosts, lamport: LamportField, corrections: Corrections, *, has_direct: bool = True
    ) -> None:
        self._has_direct = has_direct
        self.is_stale = True
        """Whether the sample has something new, or the roles of the hosts have changed."""
        self.inferences = 0
        """Conclusions about a message hold as long as this number stays the same."""
        self.topic = corrections.election_topic
        self._hosts = hosts
        self._lamport = lamport
        self._corrections = corrections
        self._sample: dict[int, Exchange] = {}
        """The sampled messages, by their number."""
        self._counts: dict[Hashable, int] = {}
        """The number of sampled messages for each `_sampling_key`."""
        self._last_number = self._inferred_from = self._messages_inferred_from = 0
        self._has_new_samples = self._has_new_shape = False
        self._late_shapes: set[Shape] = set()
        self._roles: list[tuple[str, str, str]] = []
        self._kind_paths: dict[Lane, Path | None] = {}
        self._usual_kind_path: Path | None = None
        """The field of the kind, for `_sampling_key`; None if it is unknown, or if `Payload.kind` has the kind
        already."""
        self._client_protocol = ClientProtocol({}, ())
        self._server_protocol = ServerProtocol({}, {}, (), 1, "")
        self._forms: dict[Shape, Form] = {}
        self._counters = Counters(())
        self._client_kinds: set[str] = set()
        self._server_words: set[str] = set()
        """What would pass for the kind of a plain text that begins with a server's name."""
        self._at_several_ports: set[Shape] = set()
        """The shapes that one server receives from its peers at more than one port."""

    # Learning.

    def add(self, wire: WireMessage) -> None:
        """Offer a message. One that was offered before, when the same capture is read twice, is left out."""
        if wire.number <= self._last_number:
            return
        self._last_number = wire.number
        if wire.request is not None:
            self._add_reply(wire, wire.request)
        elif wire.origin is None and wire.pattern != "reply":
            self._add_original(wire)

    def _add_reply(self, reply: WireMessage, request: WireMessage) -> None:
        exchange = self._sample.get(request.number)
        if exchange is None or exchange.reply is not None or reply.size > SAMPLED_BYTES_MAX:
            return
        exchange.reply = reply
        self._has_new_samples = True
        is_recent = request.number > self._last_number - RECENT_MESSAGES
        self.is_stale = self.is_stale or (is_recent and self._is_rare(request))

    def _add_original(self, wire: WireMessage) -> None:
        key = self._sampling_key(wire)
        count = self._counts.get(key, 0)
        is_needed = count < OF_A_KIND_MAX or (count < OF_A_RARE_KIND_MAX and self.lane(wire) in ("peer", "topic"))
        is_full = len(self._sample) >= SAMPLE_MAX or len(self._counts) >= KINDS_MAX
        if not is_needed or wire.size > SAMPLED_BYTES_MAX:
            return
        if count < NEW_KIND_MAX and (is_full or self._messages_inferred_from >= EAGER_MAX) and self._is_new_shape(wire):
            self._has_new_shape = True
        elif is_full:
            return
        self._counts[key] = count + 1
        self._has_new_samples = True
        self._sample[wire.number] = Exchange(wire, content_of(wire))
        if count < NEW_KIND_MAX or len(self._sample) > GROWTH_FACTOR * self._inferred_from:
            self.is_stale = True

    def _is_new_shape(self, wire: WireMessage) -> bool:
        lane = self.lane(wire)
        if lane in ("", "post") or len(self._late_shapes) >= NEW_SHAPES_MAX:
            return False
        shape = self._shape_of(lane, self._kind_of(lane, wire), wire)
        if shape in self._forms or shape in self._late_shapes:
            return False
        self._late_shapes.add(shape)
        return True

    def note_roles(self) -> None:
        """Take note that the roles of the hosts have been inferred again."""
        roles = [(host.role, host.name, host.alias) for host in self._hosts.all]
        if roles != self._roles:
            self._roles = roles
            self.is_stale = True

    def merge_hosts(self, part: Host, host: Host) -> None:
        """Give the sampled messages of `part` to `host`."""
        for exchange in self._sample.values():
            for wire in filter(None, (exchange.wire, exchange.reply)):
                wire.sender = host if wire.sender is part else wire.sender
                wire.receiver = host if wire.receiver is part else wire.receiver
        self.is_stale = True

    def infer(self, *, is_last: bool = False) -> None:
        """Bring the conclusions up to date. `is_last`: take everything into account, however little is new."""
        has_grown = len(self._sample) > GROWTH_FACTOR * self._inferred_from
        is_due = self.is_stale and (has_grown or self._has_new_shape or self._messages_inferred_from < EAGER_MAX)
        is_forced = is_last and (self._has_new_samples or self.is_stale)
        if not (is_due or is_forced):
            return
        self.is_stale = self._has_new_samples = self._has_new_shape = False
        self.inferences += 1
        self._inferred_from = len(self._sample)
        self._messages_inferred_from += len(self._sample) + len(self._hosts.all)
        # 1. Sort the sample by destination, and then by shape.
        lanes: dict[Lane, list[Exchange]] = defaultdict(list)
        for exchange in self._sample.values():
            lanes[self.lane(exchange.wire)].append(exchange)
        names = server_names(self._hosts.all, lanes["reference"], self._hosts.reassigned_addresses)
        self._server_words = {*names, *map(first_word, names)}
        groups = self._find_kinds_and_group(lanes, {*names, *(exchange.wire.topic for exchange in lanes["post"])})
        # 2. Infer the clients' requests.
        client_groups = {shape: group for shape, group in groups.items() if shape.lane == "client"}
        chat = self._client_protocol = ClientProtocol(client_groups, lanes["post"], has_direct=self._has_direct)
        time_counts = [
            sum(not leaf.is_listed for leaf in answer.times)
            for exchange in lanes["client"]
            if (answer := exchange.answer)
        ]
        # Texts that are a single word are left out: a bot may send a word of the protocol, such as "ok", as chat.
        client_data = (chat.channels | chat.users | {text for text in chat.texts if not text.isalpha()}) - {self.topic}
        # 3. Infer the servers' messages; those with the clients' data are replication.
        coordinator_key = key_of(self._corrections.coordinator_field)
        self._server_protocol = ServerProtocol(
            groups, names, client_data, max(median_low(time_counts or [1]), 1), coordinator_key
        )
        # 4. Apply the corrections, and study the numbers that may be clocks.
        self._forms = chat.forms | self._server_protocol.forms
        self._correct(groups)
        self._counters = Counters(self._sample.values())

    def snapshot(self) -> Meaning:
        """Return the present conclusions. They can be read in another thread while this object goes on learning."""
        self.infer()
        frozen = copy(self)
        frozen.is_stale = frozen._has_new_samples = False
        return frozen

    def _sampling_key(self, wire: WireMessage) -> Hashable:
        """Return a cheap stand-in for a message's sender and shape, by which the sample is limited."""
        payload = wire.payload
        value = payload.value
        hint: object = payload.kind
        if (path := self._usual_kind_path) is not None:
            inner = value.get(path[0]) if len(path) == 1 and type(value) is dict else content_of(wire).fields.get(path)
            hint = inner if type(inner) in (str, int) else hint
        outline: Hashable = 0  # without a kind, the keys or the length tell messages apart
        if not hint and type(value) is dict:
            outline = tuple(value)[:8]
        elif not hint and type(value) is list:
            outline = len(value)
        return wire.sender, payload.route, self.is_on_election_topic(wire), hint, outline

    def _is_rare(self, wire: WireMessage) -> bool:
        return self._counts.get(self._sampling_key(wire), 0) <= NEW_KIND_MAX

    def _find_kinds_and_group(self, lanes: dict[Lane, list[Exchange]], names: set[str]) -> Groups:
        """Find the field with the kind for each destination, and return the sample by shape.

        Between servers, a number that only rises is an epoch and no kind. A destination without a field of its own
        tries that of the others.
        """
        order: tuple[Lane, ...] = ("client", "reference", "peer", "topic")
        self._kind_paths = {
            lane: field_called(lanes[lane], self._corrections.kind_field) or kind_field(lanes[lane], names)
            for lane in order
        }
        usual_path = next((path for path in self._kind_paths.values() if path is not None), None)
        is_worded = any(
            exchange.wire.payload.kind == str(exchange.content.fields.get(usual_path or ()))
            for exchange in lanes["client"][:1]
        )
        self._usual_kind_path = None if is_worded else usual_path
        for lane in order:
            path = self._kind_paths[lane]
            if (
                lane in ("peer", "topic")
                and path
                and path != self._kind_paths["client"]
                and is_epoch(lanes[lane], path)
            ):
                self._kind_paths[lane] = None
            if (
                self._kind_paths[lane] is None
                and usual_path
                and usual_path != path
                and has_kinds(lanes[lane], usual_path, names)
            ):
                self._kind_paths[lane] = usual_path
        return self._group({lane: lanes[lane] for lane in order})

    def _group(self, lanes: dict[Lane, list[Exchange]]) -> Groups:
        self._client_kinds = {
            exchange.wire.payload.kind for exchange in lanes["client"] if exchange.wire.format != "protobuf"
        }
        ports: dict[tuple[Shape, str], set[int]] = defaultdict(set)
        for exchange in lanes["peer"]:
            shape = shape_of("peer", kind_of(exchange.wire, self._kind_paths["peer"]), exchange.content)
            ports[shape, exchange.wire.receiver.name].add(exchange.wire.port)
        self._at_several_ports = {shape for (shape, _server), server_ports in ports.items() if len(server_ports) > 1}
        groups: Groups = defaultdict(list)
        for lane, sample in lanes.items():
            for exchange in sample:
                exchange.kind = self._kind_of(lane, exchange.wire)
                shape = self._shape_of(lane, exchange.kind, exchange.wire)
                exchange.corrected_act = self._corrections.kinds.get(
                    shape.name, self._corrections.kinds.get(exchange.kind)
                )
                exchange.names = [leaf for leaf in exchange.content.names if leaf.value != exchange.kind]
                groups[shape].append(exchange)
        return groups

    def _kind_of(self, lane: Lane, wire: WireMessage) -> str:
        """Return a message's kind. If a client's request lacks the usual field, take any text in it that is the kind of
        other requests."""
        kind = kind_of(wire, self._kind_paths.get(lane))
        if lane in ("topic", "peer") and kind in self._server_words:
            # Otherwise each winner that publishes just its name would send another kind of message.
            # A saved correction may refer to such a kind. The kinds then stay as its author saw them.
            corrected_kinds = {name.rpartition("/")[2].partition("#")[0] for name in self._corrections.kinds}
            return kind if corrected_kinds & self._server_words else ""
        if kind or lane != "client":
            return kind
        return next((str(leaf.value) for leaf in content_of(wire).names if leaf.value in self._client_kinds), "")

    def _shape_of(self, lane: Lane, kind: str, wire: WireMessage) -> Shape:
        """Return a message's shape. It includes the port if a server takes this kind at two ports, perhaps for two
        purposes."""
        shape = shape_of(lane, kind, content_of(wire))
        return Shape(lane, f"{shape.name}:{wire.port}") if shape in self._at_several_ports else shape

    def _correct(self, groups: Groups) -> None:
        for shape, group in groups.items():
            form = self._forms.get(shape, _UNKNOWN)
            if (act := group[0].corrected_act) is not None:
                form = replace(form, act=act, reason="corrected")
            if form.act in ("publish", "direct"):
                form = replace(form, text=field_called(group, self._corrections.text_field) or form.text)
            self._forms[shape] = form

    # What a message is.

    def lane(self, wire: WireMessage) -> Lane:
        """Return where a message goes (see `Lane`). A reply has the lane of its request."""
        if wire.pattern == "publication":
            return "topic" if self.is_on_election_topic(wire) else "post"
        wire = first_hop(wire.request or wire)
        sender = wire.sender.role
        receiver = wire.receiver.role
        if wire.pattern in ("subscription", "reply") or sender in ("broker", "proxy", "reference"):
            return ""
        if receiver == "reference":
            return "reference"
        if sender == "client" or (sender == "unknown" and receiver == "broker" and wire.pattern == "request"):
            return "client"
        if wire.receiver.is_socket and receiver == "unknown":  # a port that may be any server's
            return "peer"
        return "peer" if receiver == "server" or (receiver == "broker" and wire.was_forwarded) else ""

    def is_on_election_topic(self, wire: WireMessage) -> bool:
        return bool(wire.topic) and _is_topic(wire.topic, self.topic)

    def act(self, wire: WireMessage) -> Act:
        """Return what a message is for, or an empty string if that is not known."""
        return self.classify(wire).act

    def _act_of(self, wire: WireMessage, lane: Lane, kind: str, form: Form) -> Act:
        if lane == "post" and self._chat_name_in(wire.topic):
            return "post"
        may_be_copy = lane in ("post", "topic") and form.reason != "corrected"
        return "copy" if may_be_copy and self._server_protocol.has_data(content_of(wire), kind) else form.act

    def _chat_name_in(self, topic: str) -> str:
        """Return the known channel or user that a topic stands for, or an empty string."""
        if topic in self._client_protocol.channels:
            return topic
        for names in (self._client_protocol.channels, self._client_protocol.users):
            if (name := name_in_topic(topic, names)) in names:
                return name
        return ""

    def reason(self, wire: WireMessage) -> str:
        return self.classify(wire).form.reason

    def kind(self, wire: WireMessage) -> str:
        return self.classify(wire).kind

    def shape(self, wire: WireMessage) -> Shape:
        return self.classify(wire).shape

    def form(self, wire: WireMessage) -> Form:
        return self.classify(wire).form

    def classify(self, wire: WireMessage) -> Classification:
        """Return the kind, shape and form of a message, or of the request that it answers. The result is kept in the
        message's content until the next inference."""
        if self.is_stale:
            self.infer()
        if wire.request is not None:
            wire = wire.request
        while wire.origin is not None:
            wire = wire.origin
        content = wire.payload.content or content_of(wire)
        if content.reading is None or content.reading[0] != self.inferences:
            lane = self.lane(wire)
            kind = self._kind_of(lane, wire)
            shape = self._shape_of(lane, kind, wire)
            form = self._form_on_topic(wire, kind, shape) if lane == "post" else self._forms.get(shape, _UNKNOWN)
            classification = Classification(kind, shape, form, self._act_of(wire, lane, kind, form))
            if not lane:  # not kept, because the message may yet turn out to be a request
                return classification
            content.reading = self.inferences, classification
        return content.reading[1]  # type: ignore[return-value]

    def _form_on_topic(self, wire: WireMessage, kind: str, shape: Shape) -> Form:
        """Return the form of a publication outside the topic of elections: servers may coordinate on topics of their
        own."""
        if (act := self._corrections.kinds.get(shape.name)) is not None:
            return Form(act, "corrected")
        return Form("time", "named") if says("time request", f"{kind} {wire.topic}") else _UNKNOWN

    # What is in it.

    def channel(self, wire: WireMessage) -> str:
        """Return the channel of a request, or the recipient of a direct message."""
        if wire.pattern == "publication":
            return self._chat_name_in(wire.topic) or wire.topic
        return _text_at(wire, self.form(wire).channel)

    def text(self, wire: WireMessage) -> str:
        """Return the text of a request to publish."""
        return _text_at(wire, self.form(wire).text)

    def user(self, wire: WireMessage) -> str:
        """Return the name in a login."""
        return _text_at(wire, self.form(wire).user)

    def listed(self, reply: WireMessage) -> set[str]:
        """Return the channels in the reply to a request for their list."""
        self.infer()
        return self._client_protocol.listed(content_of(reply))

    def servers_in(self, wire: WireMessage) -> set[str]:
        """Return the servers that a message names, other than as the coordinator."""
        self.infer()
        return {host.name for host in self._server_protocol.servers_in(content_of(wire))}

    def server_names(self) -> dict[str, str]:
        """Return the server for each name that it has in messages."""
        self.infer()
        return {name: host.name for name, host in self._server_protocol.names.items()}

    def announcement(self, wire: WireMessage) -> Announcement | None:
        if self.act(wire) != "announcement":
            return None
        announced = self._server_protocol.announced_coordinator(wire, content_of(wire))
        if announced is None:
            return None
        coordinator, how = announced
        if isinstance(coordinator, str):
            coordinator = self._hosts.find(coordinator, wire.sender) or coordinator
        return Announcement(wire.time, wire.id, wire.sender, coordinator, how)

    def coordinator(self, wire: WireMessage) -> str:
        """Return the server that a message of any kind names as the coordinator, or an empty string."""
        if (announcement := self.announcement(first_hop(wire))) is not None:
            return announcement.name
        host = self.named_coordinator(wire)
        return host.name if host else ""

    def named_coordinator(self, wire: WireMessage) -> Host | None:
        """Return the server in a message's field for the coordinator."""
        leaf = self._server_protocol.coordinator_field(content_of(wire))
        return self._server_protocol.names.get(str(leaf.value)) if leaf else None

    def names_channel(self, wire: WireMessage) -> bool:
        return not self._client_protocol.channels.isdisjoint(content_of(wire).texts)

    def is_chat_name(self, topic: str) -> bool:
        """Whether a topic stands for a known channel or user."""
        return bool(self._chat_name_in(topic))

    def time(self, wire: WireMessage) -> float | None:
        """Return the time in a message, in Unix seconds, or None.

        The reply to a request for the time may have several. Then prefer one that the request has neither as a value
        nor as a field, because the others are an echo or the ordinary timestamp.
        """
        times = [leaf for leaf in content_of(wire).times if not leaf.is_listed]
        if wire.request is not None and self.act(wire) == "time":
            request_fields = content_of(wire.request).fields
            new_times = [leaf for leaf in times if leaf.value not in request_fields.values()] or times
            times = [leaf for leaf in new_times if leaf.path not in request_fields] or new_times
        return next((seconds for leaf in times if (seconds := seconds_in(wire, leaf)) is not None), None)

    def rank(self, reply: WireMessage) -> int | None:
        """Return the rank that a reply of the reference gives to the server that asked.

        That is the small number that is neither a clock nor a part of the request. Protobuf leaves out a rank of 0.
        """
        if reply.request is None or self.lane(reply) != "reference":
            return None
        content = content_of(reply)
        request_fields = content_of(reply.request).fields
        if rank_leaves := [
            leaf for leaf in content.counters if says("rank", leaf.key) and not says("coordinator", leaf.key)
        ]:
            return int(rank_leaves[0].value)  # type: ignore[call-overload,no-any-return]
        clock = self.clock(reply)
        rising_paths = {
            path
            for (role, _pattern, _structure), paths in self._counters.rising.items()
            if role == "reference"
            for path in paths
        }
        candidates = [
            int(leaf.value)  # type: ignore[call-overload]
            for leaf in content.counters
            if leaf != clock
            and request_fields.get(leaf.path) != leaf.value
            and leaf.path != self._kind_paths.get("reference")
            and leaf.path not in rising_paths
        ]
        if len(candidates) != 1 or candidates[0] > RANK_MAX:
            return None
        is_first = self._sample.get(reply.request.number) in self._server_protocol.first_requests
        return candidates[0] if is_first or self.act(reply) == "rank" else None

    def is_refusal(self, reply: WireMessage) -> bool:
        """Whether the words of a reply say that its request failed. The effects of the request are not considered."""
        content = content_of(reply)
        if content.is_refusal is None:
            status = status_of([(path[-1] if path else "", value) for path, value in content.fields.items()])
            content.is_refusal = status is not None and status.is_success is False
        return content.is_refusal

    def revises_clock(self, wire: WireMessage) -> bool:
        """Whether `clock` finds another number in a message than `LamportField`, on which the tap's findings rest."""
        quick_stamp = self._lamport.read(wire.payload)
        leaf = self.clock(wire)
        return quick_stamp is not None and leaf is not None and leaf.key.isdigit() and leaf.value != quick_stamp.value

    def clock(self, wire: WireMessage) -> Leaf | None:
        """Return the logical clock in a message, or None if it has none that is certain.

        That is the field that follows Lamport's rule or has the name of a clock. A program that breaks the rule, in
        words of its own, still has a clock if only one of its numbers rises.
        """
        content = content_of(wire)
        stamp = self._lamport.read(wire.payload)
        stamp_leaf = content.counter_at(stamp.key) if stamp else None
        if self._lamport.reason == "corrected" or (stamp_leaf and not stamp_leaf.key.isdigit()):
            return stamp_leaf
        if named_leaves := [leaf for leaf in content.counters if names_logical_clock(leaf.key)]:
            return named_leaves[0]
        return self._counters.clock(wire, stamp_leaf, self._kind_paths.get(self.classify(wire).shape.lane))


@lru_cache(maxsize=1024)
def _is_topic(topic: str, name: str) -> bool:
    return has_whole_name(topic, name, at_start=True)


def _text_at(wire: WireMessage, path: Path | None) -> str:
    value = None if path is None else content_of(wire.request or wire).fields.get(path)
    return value if type(value) is str else ""
