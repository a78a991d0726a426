"""Infers what servers say to the reference and to each other, and who coordinates.

Theory of operation. A server's name is what only it tells the reference. It begins by asking for its *rank*; a
*heartbeat* is what it then repeats, with its name. Between servers, a *copy* has the clients' data. A request for the
*time* is answered with one time more than other requests are. A call to an *election* is followed by an announcement.
An *announcement* is a publication on the topic `servers` that has no data of clients, names one server, and does not
keep changing its mind.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise
from typing import NamedTuple

from coreto.tools.capture.formats.payloads import WORD_MAX
from coreto.tools.capture.meaning.content import Content, Leaf, is_identifier, words_in
from coreto.tools.capture.meaning.message_kinds import Exchange, Form, Groups, Shape
from coreto.tools.capture.meaning.words import says
from coreto.tools.capture.message import VISITOR, Host, WireMessage

REPEATS_MIN = 3
ANNOUNCED_SECONDS = 5.0
"""An announcement follows the calls of its election within this time."""
WAVERING_MIN = 6
"""Publications that name another server most of this many times are signs of life, and no announcements."""
SEARCHED_MAX = 20
"""How many of the clients' names are looked for inside a long text."""


class Announcement(NamedTuple):
    """A publication that seems to announce a coordinator."""

    time: float
    message: str
    sender: Host
    coordinator: Host | str
    """The text in the message, if no host is known by that name."""
    how: str
    """named or sender."""

    @property
    def name(self) -> str:
        return self.coordinator if isinstance(self.coordinator, str) else self.coordinator.name

    @property
    def is_own(self) -> bool:
        """Whether the sender announces itself. A server whose name is unknown is taken to do so, as the course asks."""
        if isinstance(self.coordinator, str):
            return not self.sender.alias and self.sender.role == "server"
        return self.coordinator is self.sender


def server_names(hosts: Iterable[Host], upward: Sequence[Exchange]) -> dict[str, Host]:
    """Return the server for each name that it has in messages. `upward` are the requests to the reference."""
    servers = [host for host in hosts if host.role == "server"]
    aliases = Counter(host.alias for host in servers)
    found = _registered_names(upward) | {host.alias: host for host in servers if aliases[host.alias] == 1}
    found |= {name: host for host in servers for name in (host.address, host.name)}
    return {name: host for name, host in found.items() if name and host.role == "server"}


def _registered_names(upward: Sequence[Exchange]) -> dict[str, Host]:
    """Return the texts in a server's first request to the reference that no other server sends."""
    users: dict[str, Counter[Host]] = defaultdict(Counter)
    for one in upward:
        for leaf in one.content.leaves:
            if type(leaf.value) is str and leaf not in one.content.times and not says("coordinator", leaf.key):
                users[leaf.value][one.wire.sender] += 1
    firsts = {one.wire.sender: one for one in reversed(upward)}
    return {
        text: server
        for server, first in firsts.items()
        for text in first.content.texts
        if len(firsts) > 1 and list(users[text]) == [server] and (users[text][server] > 1 or not is_identifier(text))
    }


class Cluster:
    """The forms of the servers' messages."""

    def __init__(self, groups: Groups, names: dict[str, Host], data: Collection[str], times: int, key: str) -> None:
        """`data` are the clients' names and texts, `times` is the number of times in an ordinary reply, and `key` is
        the field that the user has named for the coordinator."""
        self.forms: dict[Shape, Form] = {}
        self.names = names
        self.firsts: set[Exchange] = set()
        """The first request of each server to the reference."""
        self._data = set(data) - set(names)
        self._searched = [text for text in sorted(self._data) if len(text) > 3][:SEARCHED_MAX]
        self._groups, self._key = groups, key
        self._find_upward([shape for shape in groups if shape[0] == "reference"])
        self._find_announcements([shape for shape in groups if shape[0] == "topic"])
        self._find_sideways([shape for shape in groups if shape[0] == "peer"], times)

    # Single messages.

    def servers_in(self, content: Content) -> set[Host]:
        """Return the servers that a message names, other than as the coordinator."""
        leaves = [leaf for leaf in content.leaves if not says("coordinator", leaf.key)]
        texts = [leaf.value for leaf in leaves if type(leaf.value) is str]
        words = [word for text in texts if text not in self.names for word in words_in(text)]
        keys = [key for leaf in leaves for key in leaf.path]
        return {self.names[text] for text in (*texts, *words, *keys) if text in self.names}

    def has_data(self, content: Content, kind: str = "") -> bool:
        return any(
            (text in self._data and text != kind)
            or (len(text) > WORD_MAX and any(one in text for one in self._searched))
            for text in content.texts
        )

    def keyed(self, content: Content) -> Leaf | None:
        """Return the field whose key says that it names the coordinator; one with a server's name, if there is any."""
        plain = [leaf for leaf in content.leaves if not leaf.is_listed and type(leaf.value) in (str, int, type(None))]
        if self._key:
            return next((leaf for leaf in plain if self._key in (leaf.key, ".".join(leaf.path))), None)
        keyed = [leaf for leaf in plain if says("coordinator", leaf.key) and not says("former", leaf.key)]
        keyed = [leaf for leaf in keyed if leaf not in content.times and not says("logical clock", leaf.key)]
        return max(keyed, key=lambda leaf: (str(leaf.value) in self.names, type(leaf.value) is str), default=None)

    def announced(self, wire: WireMessage, content: Content) -> tuple[Host | str, str] | None:
        """Return whom an announcement names, and how; None if it names nobody, or is a list of servers."""
        if (leaf := self.keyed(content)) is not None:
            if leaf.value in ("", None):
                return None
            name = str(leaf.value)[:WORD_MAX]
            return (wire.sender if name == wire.sender.alias else self.names.get(name, name)), "named"
        named = self.servers_in(content)
        others = named - {wire.sender}
        if len(others) > 1 or (others and any(leaf.is_listed for leaf in content.leaves) and len(named) > 1):
            return None
        return (next(iter(others or named)), "named") if named else (wire.sender, "sender")

    # The reference.

    def _find_upward(self, shapes: list[Shape]) -> None:
        everything = sorted((one for shape in shapes for one in self._groups[shape]), key=lambda one: -one.wire.number)
        self.firsts = set({one.wire.sender: one for one in everything if one.wire.sender.name != VISITOR}.values())
        for shape in shapes:
            group = self._groups[shape]
            is_first, lists = not self.firsts.isdisjoint(group), any(map(self._is_listing, group))
            is_for_list = group[0].is_called("list")
            if (is_first or group[0].is_called("rank")) and not is_for_list:
                self.forms[shape] = Form("rank", "first" if is_first else "named")
            elif lists or is_for_list:
                self.forms[shape] = Form("servers", "lists" if lists else "named")
            elif group[0].is_called("time request"):
                self.forms[shape] = Form("time", "named")
        self._find_heartbeats(shapes)

    def _find_heartbeats(self, shapes: list[Shape]) -> None:
        """Unless a word says so, it is the request that servers repeat most; if possible, one without another use."""
        repeats = {shape: max(Counter(one.wire.sender for one in self._groups[shape]).values()) for shape in shapes}
        named = [shape for shape in shapes if self._groups[shape][0].is_called("heartbeat")]
        possible = [shape for shape in shapes if self._may_be_heartbeat(shape, repeats[shape])]
        possible.sort(key=lambda shape: (shape in self.forms, -repeats[shape]))
        for shape in named or possible[:1]:
            self.forms[shape] = Form("heartbeat", "repeats" if repeats[shape] >= REPEATS_MIN else "named")

    def _may_be_heartbeat(self, shape: Shape, repeats: int) -> bool:
        group = self._groups[shape]
        has_name = any(one.wire.sender in self.servers_in(one.content) for one in group[:REPEATS_MIN])
        if shape in self.forms:
            return has_name and repeats >= REPEATS_MIN and not group[0].is_called("list")
        return has_name or bool(group[0].names)

    def _is_listing(self, one: Exchange) -> bool:
        answer = one.answer
        named = self.servers_in(answer) if answer else set()
        is_list = answer is not None and any(leaf.is_listed for leaf in answer.leaves)
        return bool(named - {one.wire.sender}) or (bool(named) and is_list)

    # The topic of elections.

    def _find_announcements(self, shapes: list[Shape]) -> None:
        ranks = {}
        for shape in shapes:
            group = self._groups[shape]
            if group[0].told == "announcement":
                ranks[shape] = 3
            elif group[0].told is not None:
                continue
            elif any(self.has_data(one.content, one.kind) for one in group):
                self.forms[shape] = Form("copy", "has data")
            elif self.keyed(group[0].content) is not None:
                ranks[shape] = 3
            elif (other := self._other_business(group)) is not None:
                self.forms[shape] = other
            elif not self._key and group[0].wire.sender.role not in ("client", "reference"):
                ranks[shape] = 2 if any(says("announcement", word) for word in self._words(group[0])) else 1
        self._choose_announcements(ranks)

    def _choose_announcements(self, ranks: dict[Shape, int]) -> None:
        """`ranks`: 3 if a key names the coordinator, 2 if a word announces one, else 1."""
        best = [shape for shape in ranks if ranks[shape] == max(ranks.values())]
        if len(best) > 1 and ranks[best[0]] == 1:  # the calls of an election come first, and its result last
            last = max(best, key=lambda shape: self._groups[shape][-1].wire.number)
            best = [shape for shape in best if self._groups[shape][0].kind == self._groups[last][0].kind]
        for shape, rank in ranks.items():
            reason = "names a server" if rank == 1 else "named"
            self.forms[shape] = Form("announcement", reason) if shape in best else Form("election", "left")

    def _words(self, one: Exchange) -> list[str]:
        texts = [word for leaf in one.content.names for word in words_in(str(leaf.value))]
        return [one.kind, *(text for text in texts if len(text) <= WORD_MAX and text not in self.names)]

    def _other_business(self, group: list[Exchange]) -> Form | None:
        first, words = group[0], self._words(group[0])
        is_announcement = any(says("announcement", word) for word in words)
        if not any(self.announced(one.wire, one.content) for one in group):
            return Form("servers", "lists")
        if not is_announcement and self._wavers(group):
            is_time, is_call = (any(says(one, word) for word in words) for one in ("time request", "election"))
            return Form("time" if is_time else "election" if is_call else "heartbeat", "repeats")
        for form, concepts in _BY_WORD:
            if any(says(concept, word) for concept in concepts for word in words):
                return form
        if is_announcement:
            return None
        if first.is_called("election"):
            return (
                Form("election", "named") if any(says("candidate", leaf.key) for leaf in first.content.leaves) else None
            )
        is_chat = any(first.is_called(concept) for concept in ("publish", "login", "create", "list", "rank"))
        return Form("", "named") if is_chat else None

    def _wavers(self, group: list[Exchange]) -> bool:
        """Whether publications keep naming another server. Announcements do so too, but only when a server starts."""
        starts = self._times_of("rank")
        steady = [one for one in group if not any(0 <= one.wire.time - time < ANNOUNCED_SECONDS for time in starts)]
        in_one_run = Counter(one.wire.connection for one in steady)
        named = [
            self.announced(one.wire, one.content) for one in steady if in_one_run[one.wire.connection] >= REPEATS_MIN
        ]
        # While the other servers are down, a sign of life keeps naming the same one.
        return len(named) >= WAVERING_MIN and any(
            2 * sum(one != other for one, other in pairwise(own)) > len(own)
            for own in (named, named[: 2 * WAVERING_MIN])
        )

    def _times_of(self, act: str) -> list[float]:
        return [one.wire.time for shape, form in self.forms.items() if form.act == act for one in self._groups[shape]]

    # Between servers.

    def _find_sideways(self, shapes: list[Shape], times: int) -> None:
        announced, recurring = self._times_of("announcement"), {}
        for shape in shapes:
            group = self._groups[shape]
            answers = [answer for one in group if (answer := one.answer) is not None]
            told = max((sum(not leaf.is_listed for leaf in answer.times) for answer in answers), default=0)
            followed = sum(any(0 <= time - one.wire.time < ANNOUNCED_SECONDS for time in announced) for one in group)
            if form := self._by_content(group, answers, tells_time=told > times):
                self.forms[shape] = form
            elif told and group[0].is_called("synchronise"):
                self.forms[shape] = Form("time", "named")
            elif 3 * followed > 2 * len(group):
                self.forms[shape] = Form("election", "is announced")
            elif told and len(group) > 1:
                recurring[shape] = len(group)
        if recurring and all(self.forms[shape].act != "time" for shape in shapes if shape in self.forms):
            self.forms[max(recurring, key=recurring.__getitem__)] = Form("time", "left")

    def _by_content(self, group: list[Exchange], answers: list[Content], *, tells_time: bool) -> Form | None:
        first = group[0]
        if first.is_called("time request"):
            return Form("time", "tells a time" if tells_time else "named")
        if any(self.has_data(content, first.kind) for content in (*(one.content for one in group), *answers)):
            return Form("copy", "has data")
        if first.is_called("election") or first.is_called("announcement"):
            return Form("election", "named")
        if first.is_called("copy") or any(leaf.value == [] for answer in answers for leaf in answer.leaves):
            return Form("copy", "named")
        if tells_time:
            return Form("time", "tells a time")
        return Form("heartbeat", "named") if first.is_called("heartbeat") else None


_BY_WORD = (
    (Form("time", "named"), ("time request", "synchronise")),
    (Form("heartbeat", "named"), ("heartbeat",)),
    (Form("copy", "named"), ("copy",)),
    (Form("election", "named"), ("step of an election",)),
)
