"""Joins the sockets on a shared address into programs.

Theory of operation. Each socket begins as a program of its own. The evidence is applied from the strongest to the
weakest, and never joins two programs that are known to differ: they talk to each other, they have different names, or
both have a socket of which a program has only one. A socket that no evidence places stays by itself.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import combinations

from coreto.tools.capture.hosts import is_own_name
from coreto.tools.capture.layout import Place, Program, write_place
from coreto.tools.capture.meaning.words import says
from coreto.tools.capture.message import Host
from coreto.tools.capture.survey.sockets import Socket

START_SECONDS, END_SECONDS = 0.06, 0.005
"""The sockets of a program connect, and are closed, with no longer pause than this between them."""
VOTES_SHARE, VOTES_SURE = 0.6, 3
"""The share of a socket's tries that must vote for another one, and the votes that count more than a name."""
CONFLICTS_SHARE = 0.15
"""Threads may send their values a little out of order."""
TOGETHER_MAX = 40
"""More sockets than this at one moment are not those of one program."""

_PORT = re.compile(r"(?:.*:)?(\d{2,5})")
_SINGLE = ("REP", "SUB")
"""A program has at most one of each of these, for one port and one purpose."""


@dataclass(eq=False, slots=True)
class _Group:
    sockets: list[Socket]
    strangers: set[Socket]
    names: dict[tuple[Hashable, str], str] = field(default_factory=dict)
    is_relay: bool = False
    """Whether it is a broker or a proxy, and so has no further sockets."""
    is_whole: bool = False
    """Whether it was seen to start by itself."""

    def has(self, *kinds: str) -> bool:
        return any(socket.kind in kinds for socket in self.sockets)


def join_sockets(sockets: dict[Host, Socket], election_topic: str) -> dict[Place, Program]:
    """Return the program of each socket."""
    return _Joining(sockets, election_topic).programs()


class _Joining:
    def __init__(self, sockets: dict[Host, Socket], election_topic: str) -> None:
        self._of = sockets
        self._all = list(sockets.values())
        self._election_topic = election_topic
        self._groups = {socket: _Group([socket], set(socket.strangers)) for socket in self._all}
        self._twins = _grouped((socket for socket in self._all if not socket.listens), self._purpose)
        self._references = {socket.peer for socket in self._all if socket.peer and _asks_reference(socket)}
        self._fronts: set[Socket] = set()

    def programs(self) -> dict[Place, Program]:
        self._join_relays()
        names = self._find_names()
        self._join_by_votes(VOTES_SURE)
        self._join_equal(names)
        self._join_by_ports()
        self._join_together([one for one in self._all if one.shows_start], lambda one: one.began, START_SECONDS)
        self._join_together([one for one in self._all if one.closes], lambda one: one.ended, END_SECONDS)
        self._join_by_mention(names)
        self._join_by_votes(1)
        self._hand_out()
        self._place_listeners()
        self._join_successors()
        places: dict[Place, Program] = {}
        for group in self._distinct():
            places |= dict.fromkeys((socket.place for socket in group.sockets), self._program(group))
        return places

    # Evidence, the strongest first.

    def _join_relays(self) -> None:
        listeners = [socket for socket in self._all if socket.listens]
        for socket in listeners:
            for inlet in socket.relays:
                self._join(socket, inlet)
        # A broker or a proxy that has passed nothing on.
        for kinds in (("ROUTER", "DEALER"), ("XSUB", "XPUB")):
            idle = [
                one for one in listeners if one.kind in kinds and len(self._groups[one].sockets) == 1 and not one.sent
            ]
            if sorted(one.kind for one in idle) == sorted(kinds):
                self._join(*idle)
        # Other programs bind a plain SUB or PUB too, so these must also have neighbouring ports.
        outlets = {one.place[:2]: one for one in listeners if one.kind == "PUB" and self._is_loose(one)}
        for inlet in (one for one in listeners if one.kind == "SUB" and self._is_loose(one)):
            if (outlet := outlets.get((inlet.place[0], inlet.place[1] + 1))) and not outlet.sent:
                self._join(inlet, outlet)
        for group in self._distinct():
            group.is_relay = len(group.sockets) > 1
        self._fronts = {
            one for one in listeners if one.kind == "ROUTER" and (one.relays or one.owes) and not self._is_back(one)
        }

    def _find_names(self) -> dict[Socket, list[str]]:
        """A name is the value of a field that is called so, or that is fixed in each of several sockets with one
        purpose and differs between them."""
        names: dict[Socket, list[str]] = defaultdict(list)
        for purpose, twins in self._twins.items():
            speaking = [one for one in twins if one.words]
            at_once = [one for one in speaking[:TOGETHER_MAX] if one.sent > 1 and _overlap(one, speaking[0])]
            for key in sorted({key for one in speaking for key in one.words}):
                words = [one.words[key] for one in at_once if key in one.words]
                is_telling = len(set(words)) == len(words) > 1 and all(word and not word.isdigit() for word in words)
                for one in speaking if is_own_name(key) or (is_telling and twins[0].kind != "PUB") else ():
                    if word := one.words.get(key):
                        names[one].append(word)
                        self._groups[one].names[purpose, key] = word
        return names

    def _join_by_votes(self, votes_min: int) -> None:
        pairs = []
        for socket in self._all:
            # The socket that did the work gets the same votes as the client that gets the result.
            scores = {
                other: votes / socket.tries + 0.1 * (other.answers or other.owes)
                for other, votes in socket.votes.items()
                if votes >= max(votes_min, VOTES_SHARE * socket.tries) and self._may_share(socket, other)
            }
            best = [other for other, score in scores.items() if score == max(scores.values())]
            if len({self._groups[other] for other in best}) == 1:
                pairs.append((socket.votes[best[0]], scores[best[0]], socket, best[0]))
        for _votes, _score, socket, other in sorted(pairs, key=lambda pair: pair[:2], reverse=True):
            self._join(socket, other)

    def _join_equal(self, names: dict[Socket, list[str]]) -> None:
        bearers: dict[str, list[Socket]] = defaultdict(list)
        for socket, words in names.items():
            for word in words:
                bearers[word].append(socket)
        for sockets in bearers.values():
            homes: list[Socket] = []
            for socket in sockets:
                if not any(self._may_bear(socket, home) and self._join(socket, home) for home in homes[:TOGETHER_MAX]):
                    homes.append(socket)

    def _join_by_ports(self) -> None:
        """A server tells the others where it listens."""
        listeners = {socket.place[:2]: socket for socket in self._all if socket.listens}
        tellers: dict[Socket, dict[_Group, Socket]] = defaultdict(dict)
        for socket in self._all:
            for word in filter(None, () if socket.listens else socket.words.values()):
                if (found := _PORT.fullmatch(word)) and (listener := listeners.get((socket.place[0], int(found[1])))):
                    tellers[listener][self._groups[socket]] = socket
        for listener, groups in tellers.items():
            if len(fitting := [one for group, one in groups.items() if self._fit(self._groups[listener], group)]) == 1:
                self._join(listener, fitting[0])

    def _join_together(self, sockets: list[Socket], when: Callable[[Socket], float], pause: float) -> None:
        for burst in _bursts(sockets, when, pause):
            groups = list(dict.fromkeys(self._groups[socket] for socket in burst))
            has_twins = len({self._purpose(socket) for socket in burst}) < len(burst)
            is_one = sum(socket.kind == "REP" for socket in burst) == 1 or not has_twins
            if is_one and len(burst) <= TOGETHER_MAX and all(self._fit(*both) for both in combinations(groups, 2)):
                for socket in burst[1:]:
                    self._join(burst[0], socket)
                # A socket that is opened for one question is alone at its moment too.
                self._groups[burst[0]].is_whole |= pause == START_SECONDS and burst[0].kind not in (
                    "REQ",
                    "DEALER",
                    "PUB",
                )

    def _join_by_mention(self, names: dict[Socket, list[str]]) -> None:
        """Place a socket whose messages always have the name of one program, in whatever field."""
        bearers = {word: socket for socket, words in names.items() for word in words if not self._asks_front(socket)}
        for socket in self._all:
            if self._is_loose(socket) and socket.sent:
                named = {
                    self._groups[other]: other for word in socket.words.values() if (other := bearers.get(word or ""))
                }
                fitting = [one for group, one in named.items() if self._fit(self._groups[socket], group)]
                if len(fitting) == 1 and self._may_share(socket, fitting[0]):
                    self._join(socket, fitting[0])

    def _hand_out(self) -> None:
        """If as many sockets are left as programs lack one, and it makes no difference which gets which."""
        for purpose, twins in self._twins.items():
            left = [
                one
                for one in twins
                if self._is_loose(one) and (one.kind in ("PUB", "SUB") or one.peer in self._references)
            ]
            if not left or len({(one.sent, *sorted(one.topics)) for one in left}) > 1:
                continue
            owners = {self._groups[one] for one in set(twins).difference(left)}
            for_clients = any(map(self._is_client, owners)) if owners else purpose[0] == "SUB" and not purpose[2]
            lacking = [
                group for group in self._distinct()
                if group not in owners and (self._is_client(group) if for_clients else self._is_server(group))
            ]  # fmt: skip
            for socket, group in zip(left, lacking, strict=True) if len(left) == len(lacking) else ():
                self._join(socket, group.sockets[0])

    def _place_listeners(self) -> None:
        """A port that all servers but one have asked belongs to that one."""
        servers = [group for group in self._distinct() if self._is_server(group)]
        for socket in self._all:
            if (
                socket.listens
                and self._is_loose(socket)
                and any(self._groups.get(one) in servers for one in socket.strangers)
            ):
                fitting = [group for group in servers if self._fit(self._groups[socket], group)]
                if len(fitting) == 1 and self._may_share(socket, fitting[0].sockets[0]):
                    self._join(socket, fitting[0].sockets[0])

    def _join_successors(self) -> None:
        """Sockets that are opened for one question each would fill the list of hosts."""
        for twins in self._twins.values():
            last: Socket | None = None
            for socket in twins:
                if self._is_loose(socket) and socket.kind in ("REQ", "DEALER", "PUSH", "PUB"):
                    if last is not None and last.ended <= socket.began + END_SECONDS:
                        self._join(last, socket)
                    last = socket

    # What may be joined.

    def _purpose(self, socket: Socket) -> tuple[str, Hashable, bool]:
        return socket.kind, socket.peer or socket, socket.kind == "SUB" and self._election_topic in socket.topics

    def _is_back(self, listener: Socket) -> bool:
        """Whether workers connect to this ROUTER of a broker."""
        return any(one.answers for one in listener.strangers if not one.listens) or not (
            listener.answers or listener.owes
        )

    def _asks_front(self, socket: Socket) -> bool:
        return socket.peer is not None and self._of.get(socket.peer) in self._fronts

    def _is_reference(self, socket: Socket) -> bool:
        return socket.listens and any(self._of.get(host) is socket for host in self._references)

    def _is_loose(self, socket: Socket) -> bool:
        group = self._groups[socket]
        return len(group.sockets) == 1 and not group.is_whole

    def _is_server(self, group: _Group) -> bool:
        asks_reference = any(one.peer in self._references for one in group.sockets)
        return any(one.answers and not one.listens for one in group.sockets) or (
            asks_reference and len(group.sockets) > 1
        )

    def _is_client(self, group: _Group) -> bool:
        asks = any(self._asks_front(one) or (not self._fronts and one.kind == "REQ") for one in group.sockets)
        return asks and not group.has("REP", "ROUTER", "PUB")

    def _may_share(self, one: Socket, other: Socket) -> bool:
        """Whether the two may have one clock. The votes of a client go to whoever served it, and mean nothing."""
        for first, second in ((one, other), (other, one)):
            if self._is_reference(first) or (self._asks_front(first) and second.kind != "SUB"):
                return False
        return not _conflict(one, other) and self._fit(self._groups[one], self._groups[other])

    def _may_bear(self, one: Socket, other: Socket) -> bool:
        """Whether the same name means the same program. A publication has the name of its client."""
        if self._purpose(one) == self._purpose(other):
            return not _conflict(one, other)
        return not any(
            first.kind == "PUB" and self._is_client(self._groups[second])
            for first, second in ((one, other), (other, one))
        )

    def _fit(self, one: _Group, other: _Group) -> bool:
        if one is other:
            return True
        small, large = sorted((one, other), key=lambda group: len(group.sockets))
        if small.sockets[0].place[0] != large.sockets[0].place[0] or not large.strangers.isdisjoint(small.sockets):
            return False
        if (
            one.is_relay
            or other.is_relay
            or any(large.names.get(key, name) != name for key, name in small.names.items())
        ):
            return False
        return not any(
            self._groups[twin] is large and _overlap(socket, twin)
            for socket in small.sockets
            if socket.kind in _SINGLE and not socket.listens
            for twin in self._twins[self._purpose(socket)][: TOGETHER_MAX * 8]
        )

    def _join(self, one: Socket, other: Socket) -> bool:
        small, large = sorted((self._groups[one], self._groups[other]), key=lambda group: len(group.sockets))
        if not self._fit(small, large):
            return False
        if small is not large:
            large.sockets += small.sockets
            large.strangers |= small.strangers
            large.names |= small.names
            large.is_whole |= small.is_whole
            self._groups.update(dict.fromkeys(small.sockets, large))
        return True

    # The result.

    def _distinct(self) -> list[_Group]:
        return list(dict.fromkeys(self._groups.values()))

    def _program(self, group: _Group) -> Program:
        sockets = sorted(group.sockets, key=lambda socket: (not socket.listens, socket.began))
        first = sockets[0]
        is_partial = len(set(map(self._purpose, sockets))) == 1 and not (group.is_whole or group.names)
        is_socket = is_partial and not first.listens and first.kind != "REP" and not self._asks_front(first)
        addresses = tuple(write_place(one.address, one.place[1]) for one in sockets[:TOGETHER_MAX])
        name = min(
            (word for (_purpose, key), word in group.names.items() if is_own_name(key) or key.isdigit()), default=""
        )
        began = min((one.began for one in sockets if one.shows_start), default=0.0)
        return Program(f"{first.kind}:{first.place[1]}", addresses, name, began, is_socket)


def _grouped(
    sockets: Iterable[Socket], key: Callable[[Socket], tuple[str, Hashable, bool]]
) -> dict[tuple[str, Hashable, bool], list[Socket]]:
    groups = defaultdict(list)
    for socket in sockets:
        groups[key(socket)].append(socket)
    return groups


def _bursts(sockets: list[Socket], when: Callable[[Socket], float], pause: float) -> Iterator[list[Socket]]:
    burst: list[Socket] = []
    for socket in sorted(sockets, key=when):
        if burst and when(socket) - when(burst[-1]) > pause:
            yield burst
            burst = []
        burst.append(socket)
    if burst:
        yield burst


def _asks_reference(socket: Socket) -> bool:
    return any(says("asks the reference", word or "") for word in (*socket.kinds, *socket.words.values()))


def _overlap(one: Socket, other: Socket) -> bool:
    return one.began < other.ended and other.began < one.ended


def _conflict(one: Socket, other: Socket) -> bool:
    """Whether their Lamport values cannot come from one clock."""
    conflicts = one.conflicts[other] + other.conflicts[one]
    return conflicts > CONFLICTS_SHARE * min(one.sent, other.sent, 2 * TOGETHER_MAX)
