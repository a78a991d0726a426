"""Groups the sockets on a shared address into programs.

Each socket starts as its own program. Evidence is applied from strongest to weakest, and never merges two programs
known to be distinct: they talk to each other, have different names, or both have a kind of socket that occurs only once
per program. A socket with no evidence stays on its own.

A *vote* (see `sockets`) is a message suggesting that two sockets belong to one program, because one seems to continue
the other's work. A *ballot* is any message that could have been a vote.

A *relay* is a broker or a proxy. `_SocketJoiner.programs` lists the steps.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import combinations, filterfalse
from typing import NamedTuple

from coreto.projects.tap.delivery import has_whole_name
from coreto.projects.tap.hosts import is_own_name
from coreto.projects.tap.layout import Program, SocketId, write_endpoint
from coreto.projects.tap.meaning.words import says
from coreto.projects.tap.message import Host
from coreto.projects.tap.survey.sockets import ObservedSocket

START_SECONDS = 0.06
END_SECONDS = 0.005
"""The sockets of a program connect, and are closed, with no longer pause than this between them."""
VOTES_SHARE = 0.6
"""A socket is joined to another only if at least this share of its ballots voted for that one."""
VOTES_SURE = 3
"""This many votes are stronger evidence than an equal name. Fewer votes are used only after names, ports and times."""
CONFLICTS_SHARE = 0.15
"""Two sockets have different clocks if more than this share of their messages conflict (see `ObservedSocket`). A few
conflicts prove nothing, because the threads of one program may send their Lamport timestamps out of order."""
TOGETHER_MAX = 40
"""More sockets than this at one moment are not those of one program."""

_PORT = re.compile(r"(?:.*:)?(\d{2,5})")
_SINGLE = ("REP", "SUB")
"""The types of which a program has at most one socket with the same `_Purpose` at a time."""


class _Purpose(NamedTuple):
    """A key shared by sockets that do the same job in different programs."""

    socket_type: str
    target: Hashable
    """The host that it connects to, or the socket itself if it listens."""
    follows_elections: bool
    """Whether it subscribes to the topic of elections."""


@dataclass(eq=False, slots=True)
class _SocketGroup:
    """The sockets currently believed to form one program."""

    sockets: list[ObservedSocket]
    in_other_programs: set[ObservedSocket]
    """The sockets that are known not to belong to it."""
    names: dict[tuple[_Purpose, str], str] = field(default_factory=dict)
    """The names that its sockets send, by the socket's purpose and the field's key."""
    is_relay: bool = False
    """Whether it is a broker or a proxy, and so has no further sockets."""
    is_whole: bool = False
    """Whether its start was seen, with all the sockets that connected then. It counts as a program even with one
    socket."""

    def has(self, *kinds: str) -> bool:
        return any(socket.kind in kinds for socket in self.sockets)


def join_sockets(sockets: dict[Host, ObservedSocket], election_topic: str) -> dict[SocketId, Program]:
    """Return the program of each socket."""
    return _SocketJoiner(sockets, election_topic).programs()


class _SocketJoiner:
    def __init__(self, sockets: dict[Host, ObservedSocket], election_topic: str) -> None:
        self._socket_by_host = sockets
        self._sockets = list(sockets.values())
        self._election_topic = election_topic
        self._groups = {socket: _SocketGroup([socket], set(socket.in_other_programs)) for socket in self._sockets}
        self._by_purpose = _grouped((socket for socket in self._sockets if not socket.listens), self._purpose)
        self._references = {socket.peer for socket in self._sockets if socket.peer and _asks_reference(socket)}
        """The listening sockets, as hosts, that are asked for ranks or get heartbeats."""
        self._broker_frontends: set[ObservedSocket] = set()
        """The ROUTER sockets to which clients send their requests."""
        self._frontend_hosts: set[Host] = set()
        """The same sockets, as hosts."""
        self._joined_by_one_vote: set[ObservedSocket] = set()
        self._sure_names: dict[ObservedSocket, dict[str, str]] = defaultdict(dict)
        """Each socket's names, by the field's key, if both the key and the values say that the field names the
        sender (see `_find_names`)."""

    def programs(self) -> dict[SocketId, Program]:
        self._join_relays()
        names = self._find_names()
        self._join_by_votes(VOTES_SURE)
        self._join_by_name(names)
        self._join_by_ports()
        self._join_simultaneous(
            [candidate for candidate in self._sockets if candidate.shows_start],
            lambda candidate: candidate.began,
            START_SECONDS,
        )
        self._join_simultaneous(
            [candidate for candidate in self._sockets if candidate.closes],
            lambda candidate: candidate.ended,
            END_SECONDS,
        )
        self._join_by_mention(names)
        self._join_by_votes(1)
        self._distribute_leftovers()
        self._place_listeners()
        self._join_successors()
        program_by_id: dict[SocketId, Program] = {}
        fragments = self._fragments()
        for group in self._distinct_groups():
            program = self._program(group, is_fragment=group in fragments)
            program_by_id |= dict.fromkeys((socket.id for socket in group.sockets), program)
        return program_by_id

    # Evidence, the strongest first.

    def _join_relays(self) -> None:
        """Join the two listening sockets of each broker and proxy."""
        listeners = [socket for socket in self._sockets if socket.listens]
        for socket in listeners:
            for inlet in socket.relays:
                self._join(socket, inlet)
        # A broker or a proxy that has passed nothing on.
        for kinds in (("ROUTER", "DEALER"), ("XSUB", "XPUB")):
            idle_listeners = [
                listener
                for listener in listeners
                if listener.kind in kinds and len(self._groups[listener].sockets) == 1 and not listener.sent
            ]
            if sorted(listener.kind for listener in idle_listeners) == sorted(kinds):
                self._join(*idle_listeners)
        # Other programs bind a plain SUB or PUB too, so these must also have neighbouring ports.
        unjoined = [listener for listener in listeners if self._is_unjoined(listener)]
        outlets = {(outlet.id.machine, outlet.id.port): outlet for outlet in unjoined if outlet.kind == "PUB"}
        for inlet in unjoined:
            outlet = outlets.get((inlet.id.machine, inlet.id.port + 1))
            if inlet.kind == "SUB" and outlet and not outlet.sent:
                self._join(inlet, outlet)
        for group in self._distinct_groups():
            group.is_relay = len(group.sockets) > 1
        self._broker_frontends = {
            listener
            for listener in listeners
            if listener.kind == "ROUTER"
            and (listener.relays or listener.owes_reply)
            and not self._is_broker_backend(listener)
        }
        self._frontend_hosts = {
            host for host, socket in self._socket_by_host.items() if socket in self._broker_frontends
        }

    def _find_names(self) -> dict[ObservedSocket, list[str]]:
        """Return the names that each socket gives itself.

        A field holds a name if its key says so, like `name` or `user`. It also does if several sockets with the same
        purpose are open together, and each always sends a value of its own in it.
        """
        names: dict[ObservedSocket, list[str]] = defaultdict(list)
        for purpose, same_purpose in self._by_purpose.items():
            senders = [socket for socket in same_purpose if socket.field_values]
            concurrent = [
                socket for socket in senders[:TOGETHER_MAX] if socket.sent > 1 and _overlap(socket, senders[0])
            ]
            for key in sorted({key for socket in senders for key in socket.field_values}):
                values = [socket.field_values[key] for socket in concurrent if key in socket.field_values]
                are_distinct = len(set(values)) == len(values) > 1
                are_words = all(value and not value.isdigit() for value in values)
                is_telling = are_distinct and are_words and purpose.socket_type != "PUB"
                if not (is_own_name(key) or is_telling):
                    continue
                for socket in senders:
                    if value := socket.field_values.get(key):
                        names[socket].append(value)
                        self._groups[socket].names[purpose, key] = value
                        if is_own_name(key) and is_telling:
                            self._sure_names[socket][key] = value
        return names

    def _join_by_votes(self, votes_min: int) -> None:
        """Join each socket with the one for which it has clearly voted, the surest pairs first."""
        pairs = []
        for socket in filterfalse(self._is_peer_port, self._sockets):
            # A server's socket and the client that got its reply have seen the same Lamport timestamp, so they get the
            # same votes. The bonus of 0.1 decides for the server's.
            scores = {
                other: votes / socket.ballots + 0.1 * (other.has_replied or other.owes_reply)
                for other, votes in socket.votes.items()
                if votes >= max(votes_min, VOTES_SHARE * socket.ballots)
                and not self._is_peer_port(other)
                and self._may_share_clock(socket, other)
            }
            best_sockets = [other for other, score in scores.items() if score == max(scores.values())]
            if len({self._groups[other] for other in best_sockets}) == 1:
                pairs.append((socket.votes[best_sockets[0]], scores[best_sockets[0]], socket, best_sockets[0]))
        for votes, _score, socket, other in sorted(pairs, key=lambda pair: pair[:2], reverse=True):
            # The clocks of servers stay close to each other, so one vote often goes to the wrong server. That misplaces
            # one request. But a port that went with it would show that server answering all of another's requests.
            if votes > 1:
                self._join(socket, other)
            elif not (self._is_ownerless_port(socket) or self._is_ownerless_port(other)):
                self._joined_by_one_vote.update(filter(self._is_unjoined, (socket, other)))
                self._join(socket, other)

    def _join_by_name(self, names: dict[ObservedSocket, list[str]]) -> None:
        """Join the sockets that send the same name. Each is tried against one socket of each group with that name."""
        sockets_by_name: dict[str, list[ObservedSocket]] = defaultdict(list)
        for socket, socket_names in names.items():
            for name in socket_names:
                sockets_by_name[name].append(socket)
        for sockets in sockets_by_name.values():
            representatives: list[ObservedSocket] = []
            for socket in sockets:
                if not any(
                    self._may_join_by_name(socket, representative) and self._join(socket, representative)
                    for representative in representatives[:TOGETHER_MAX]
                ):
                    representatives.append(socket)

    def _join_by_ports(self) -> None:
        """Join a listening socket with the one program whose messages name its port: a server tells where it
        listens."""
        listeners = {(socket.id.machine, socket.id.port): socket for socket in self._sockets if socket.listens}
        mentions: dict[ObservedSocket, dict[_SocketGroup, ObservedSocket]] = defaultdict(dict)
        for socket in self._sockets:
            if socket.listens:
                continue
            for value in socket.field_values.values():
                match = _PORT.fullmatch(value or "")
                if match and (listener := listeners.get((socket.id.machine, int(match[1])))):
                    mentions[listener][self._groups[socket]] = socket
        for listener, sockets_by_group in mentions.items():
            own_group = self._groups[listener]
            candidates = [socket for group, socket in sockets_by_group.items() if self._may_merge(own_group, group)]
            if len(candidates) == 1:
                self._join(listener, candidates[0])

    def _join_simultaneous(
        self, sockets: list[ObservedSocket], time_of: Callable[[ObservedSocket], float], pause: float
    ) -> None:
        """Join sockets that connect, or close, with no more than `pause` between them, if they can be one program."""
        for burst in _bursts(sockets, time_of, pause):
            groups = list(dict.fromkeys(self._groups[socket] for socket in burst))
            # Two sockets with the same purpose suggest two programs that acted together, unless there is just one REP.
            has_twins = len({self._purpose(socket) for socket in burst}) < len(burst)
            is_one_program = sum(socket.kind == "REP" for socket in burst) == 1 or not has_twins
            if (
                is_one_program
                and len(burst) <= TOGETHER_MAX
                and all(self._may_merge(*pair) for pair in combinations(groups, 2))
            ):
                for socket in burst[1:]:
                    self._join(burst[0], socket)
                # These types may be opened for a single message, long after their program started. So they show no
                # start.
                if pause == START_SECONDS and burst[0].kind not in ("REQ", "DEALER", "PUB"):
                    self._groups[burst[0]].is_whole = True

    def _join_by_mention(self, names: dict[ObservedSocket, list[str]]) -> None:
        """Place a socket whose messages always have the name of one program, in whatever field."""
        socket_by_name = {
            word: socket
            for socket, socket_names in names.items()
            for word in socket_names
            if not self._is_broker_client(socket)
        }
        for socket in self._sockets:
            if self._is_unjoined(socket) and socket.sent:
                named_groups = {
                    self._groups[other]: other
                    for word in socket.field_values.values()
                    if (other := socket_by_name.get(word or ""))
                }
                candidates = [
                    named_socket
                    for group, named_socket in named_groups.items()
                    if self._may_merge(self._groups[socket], group)
                ]
                if len(candidates) == 1 and self._may_share_clock(socket, candidates[0]):
                    self._join(socket, candidates[0])

    def _distribute_leftovers(self) -> None:
        """Hand out the unjoined sockets of one purpose, such as three PUB sockets for three servers without one.

        This is done only if the numbers match and the sockets behaved alike, so that it makes no difference which
        program gets which.
        """
        for purpose, same_purpose in self._by_purpose.items():
            leftovers = [
                candidate
                for candidate in same_purpose
                if self._is_unjoined(candidate)
                and (candidate.kind in ("PUB", "SUB") or candidate.peer in self._references)
            ]
            if not leftovers or len({(candidate.sent, *sorted(candidate.topics)) for candidate in leftovers}) > 1:
                continue
            owners = {self._groups[candidate] for candidate in set(same_purpose).difference(leftovers)}
            if owners:
                for_clients = any(map(self._is_client, owners))
            else:
                for_clients = purpose.socket_type == "SUB" and not purpose.follows_elections
            has_right_role = self._is_client if for_clients else self._is_server
            lacking_groups = [
                group for group in self._distinct_groups() if group not in owners and has_right_role(group)
            ]
            if len(leftovers) == len(lacking_groups):
                for socket, group in zip(leftovers, lacking_groups, strict=True):
                    self._join(socket, group.sockets[0])

    def _place_listeners(self) -> None:
        """Join a listening socket with the only server that may own it. One that has connected to it does not."""
        servers = [group for group in self._distinct_groups() if self._is_server(group)]
        for socket in self._sockets:
            if (
                socket.listens
                and self._is_unjoined(socket)
                and any(self._groups.get(peer) in servers for peer in socket.in_other_programs)
            ):
                candidates = [group for group in servers if self._may_own(group, socket)]
                if len(candidates) == 1 and self._may_share_clock(socket, candidates[0].sockets[0]):
                    self._join(socket, candidates[0].sockets[0])

    def _may_own(self, server: _SocketGroup, listener: ObservedSocket) -> bool:
        """Whether a port may be a server's. One request to it does not rule that out if a single vote has made that
        request the server's."""
        requesters = listener.in_other_programs.intersection(server.sockets)
        is_doubtful = len(requesters) == 1 and requesters <= self._joined_by_one_vote
        return is_doubtful or self._may_merge(self._groups[listener], server)

    def _join_successors(self) -> None:
        """Join sockets with one purpose that follow each other in time. A program that opens one for each request would
        otherwise fill the list of hosts."""
        for same_purpose in self._by_purpose.values():
            previous: ObservedSocket | None = None
            for socket in same_purpose:
                if self._is_unjoined(socket) and socket.kind in ("REQ", "DEALER", "PUSH", "PUB"):
                    if previous is not None and previous.ended <= socket.began + END_SECONDS:
                        self._join(previous, socket)
                    previous = socket

    # What may be joined.

    def _purpose(self, socket: ObservedSocket) -> _Purpose:
        follows_elections = socket.kind == "SUB" and any(
            has_whole_name(topic, self._election_topic, at_start=True) for topic in socket.topics
        )
        return _Purpose(socket.kind, socket.peer or socket, follows_elections)

    def _is_broker_backend(self, listener: ObservedSocket) -> bool:
        """Whether workers connect to this ROUTER of a broker."""
        has_workers = any(peer.has_replied for peer in listener.in_other_programs if not peer.listens)
        return has_workers or not (listener.has_replied or listener.owes_reply)

    def _is_broker_client(self, socket: ObservedSocket) -> bool:
        return socket.peer in self._frontend_hosts

    def _is_peer_port(self, socket: ObservedSocket) -> bool:
        """Whether it is a port at which a server answers the other servers, while its clients go through a broker.

        Votes do not show who owns it. If s1 sends a copy to the port of s2 and then publishes, the publication
        continues the clock of the reply, so the PUB socket of s1 votes for the port of s2 every time.
        """
        return socket.listens and socket.has_replied and bool(self._broker_frontends)

    def _is_reference(self, socket: ObservedSocket) -> bool:
        return socket.listens and any(self._socket_by_host.get(host) is socket for host in self._references)

    def _is_unjoined(self, socket: ObservedSocket) -> bool:
        group = self._groups[socket]
        return len(group.sockets) == 1 and not group.is_whole

    def _is_ownerless_port(self, socket: ObservedSocket) -> bool:
        return socket.listens and self._is_unjoined(socket)

    def _is_server(self, group: _SocketGroup) -> bool:
        asks_reference = any(socket.peer in self._references for socket in group.sockets)
        return any(socket.has_replied and not socket.listens for socket in group.sockets) or (
            asks_reference and len(group.sockets) > 1
        )

    def _is_client(self, group: _SocketGroup) -> bool:
        asks = any(
            self._is_broker_client(socket) or (not self._broker_frontends and socket.kind == "REQ")
            for socket in group.sockets
        )
        return asks and not group.has("REP", "ROUTER", "PUB")

    def _may_share_clock(self, socket: ObservedSocket, other: ObservedSocket) -> bool:
        """Whether the two sockets may belong to one program, and so to one Lamport clock.

        A client's values continue those of the server that answered it, so its votes mislead: its socket to the broker
        may be joined only with a SUB socket. The reference's socket is joined with none.

        A server's values also continue those of the peer that has just written to it. So sockets that surely have
        different names are never joined, however many votes they have.
        """
        other_names = self._sure_names[other]
        if any(other_names.get(key, name) != name for key, name in self._sure_names[socket].items()):
            return False
        for first, second in ((socket, other), (other, socket)):
            if self._is_reference(first) or (self._is_broker_client(first) and second.kind != "SUB"):
                return False
        return not _clocks_conflict(socket, other) and self._may_merge(self._groups[socket], self._groups[other])

    def _may_join_by_name(self, socket: ObservedSocket, other: ObservedSocket) -> bool:
        """Whether an equal name shows that two sockets belong to one program. It does not for a client and a PUB
        socket, because a server publishes a message with the name of the client that wrote it."""
        if self._purpose(socket) == self._purpose(other):
            return not _clocks_conflict(socket, other)
        return not any(
            first.kind == "PUB" and self._is_client(self._groups[second])
            for first, second in ((socket, other), (other, socket))
        )

    def _introductions(self, group: _SocketGroup) -> set[str]:
        """Return the names under which a group presents itself to the broker or to the reference. A name that it sends
        elsewhere may be that of a user whose message it passes on."""
        return {
            name
            for (purpose, key), name in group.names.items()
            if (purpose.target in self._references or purpose.target in self._frontend_hosts) and is_own_name(key)
        }

    def _may_merge(self, first: _SocketGroup, second: _SocketGroup) -> bool:
        """Whether nothing shows that two groups of sockets are different programs."""
        if first is second:
            return True
        small, large = sorted((first, second), key=lambda group: len(group.sockets))
        if small.sockets[0].id.machine != large.sockets[0].id.machine or not large.in_other_programs.isdisjoint(
            small.sockets
        ):
            return False
        if (
            first.is_relay
            or second.is_relay
            or any(large.names.get(key, name) != name for key, name in small.names.items())
        ):
            return False
        small_names, large_names = self._introductions(small), self._introductions(large)
        if small_names and large_names and small_names.isdisjoint(large_names):
            return False
        return not any(
            self._groups[twin] is large and _overlap(socket, twin)
            for socket in small.sockets
            if socket.kind in _SINGLE and not socket.listens
            for twin in self._by_purpose[self._purpose(socket)][: TOGETHER_MAX * 8]
        )

    def _join(self, socket: ObservedSocket, other: ObservedSocket) -> bool:
        small, large = sorted((self._groups[socket], self._groups[other]), key=lambda group: len(group.sockets))
        if not self._may_merge(small, large):
            return False
        if small is not large:
            large.sockets += small.sockets
            large.in_other_programs |= small.in_other_programs
            large.names |= small.names
            large.is_whole |= small.is_whole
            self._groups.update(dict.fromkeys(small.sockets, large))
        return True

    # The result.

    def _distinct_groups(self) -> list[_SocketGroup]:
        return list(dict.fromkeys(self._groups.values()))

    def _fragments(self) -> set[_SocketGroup]:
        """Return the groups that may be further sockets of the servers that give their names to the reference.

        They give no name there themselves. Either they only publish and ask servers or the reference, or they answer
        the broker while a named server has no socket for that.
        """
        groups = self._distinct_groups()
        named = {group for group in groups if any(purpose.target in self._references for purpose, _key in group.names)}
        if not named:
            return set()
        ports = self._references | {host for host, socket in self._socket_by_host.items() if self._is_peer_port(socket)}
        senders = {
            group
            for group in groups
            if all(socket.peer in ports or (socket.kind == "PUB" and not socket.listens) for socket in group.sockets)
        }
        workers = {
            group for group in groups if any(socket.kind == "REP" and not socket.listens for socket in group.sockets)
        }
        has_server_without_worker = bool(named - workers)
        fragments = senders | workers if has_server_without_worker else senders
        return fragments - named

    def _program(self, group: _SocketGroup, *, is_fragment: bool) -> Program:
        """Describe a group. Sockets of only one purpose, without a name or a start, may be just a part of a program."""
        sockets = sorted(group.sockets, key=lambda socket: (not socket.listens, socket.began))
        first = sockets[0]
        is_partial = len(set(map(self._purpose, sockets))) == 1 and not (group.is_whole or group.names)
        is_socket = is_partial and not first.listens and first.kind != "REP" and not self._is_broker_client(first)
        addresses = tuple(write_endpoint(member.address, member.id.port) for member in sockets[:TOGETHER_MAX])
        name = min(
            (word for (_purpose, key), word in group.names.items() if is_own_name(key) or key.isdigit()), default=""
        )
        began = min((member.began for member in sockets if member.shows_start), default=0.0)
        return Program(f"{first.kind}:{first.id.port}", addresses, name, began, is_socket or is_fragment)


def _grouped(
    sockets: Iterable[ObservedSocket], key: Callable[[ObservedSocket], _Purpose]
) -> dict[_Purpose, list[ObservedSocket]]:
    groups = defaultdict(list)
    for socket in sockets:
        groups[key(socket)].append(socket)
    return groups


def _bursts(
    sockets: list[ObservedSocket], time_of: Callable[[ObservedSocket], float], pause: float
) -> Iterator[list[ObservedSocket]]:
    """Yield the sockets in order of time, split wherever more than `pause` seconds lie between two."""
    burst: list[ObservedSocket] = []
    for socket in sorted(sockets, key=time_of):
        if burst and time_of(socket) - time_of(burst[-1]) > pause:
            yield burst
            burst = []
        burst.append(socket)
    if burst:
        yield burst


def _asks_reference(socket: ObservedSocket) -> bool:
    return any(says("asks the reference", word or "") for word in (*socket.kinds, *socket.field_values.values()))


def _overlap(socket: ObservedSocket, other: ObservedSocket) -> bool:
    return socket.began < other.ended and other.began < socket.ended


def _clocks_conflict(socket: ObservedSocket, other: ObservedSocket) -> bool:
    """Whether their Lamport timestamps cannot come from one clock."""
    conflicts = socket.conflicts[other] + other.conflicts[socket]
    return conflicts > CONFLICTS_SHARE * min(socket.sent, other.sent, 2 * TOGETHER_MAX)
