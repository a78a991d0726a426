"""The rows about the servers' data: the messages that each one `lacks`, and the `channels` that it lists.

They lead to findings only in a system that replicates, which its first recognised copy shows. Servers copy nothing
before part 5 of the assignment, or if they share a database, and neither is a bug.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from itertools import takewhile

from coreto.journal.table_events import Cell
from coreto.projects.tap.chat_message_paths import Post, Posts
from coreto.projects.tap.findings.listing import Case, Key
from coreto.projects.tap.findings.publishing import RECONNECT_SECONDS
from coreto.projects.tap.formats.payloads import WORD_MAX
from coreto.projects.tap.hosts import Hosts
from coreto.projects.tap.meaning.message_kinds import Shape
from coreto.projects.tap.meaning.reading import Meaning
from coreto.projects.tap.message import Host, WireMessage
from coreto.projects.tap.outages import Outages
from coreto.projects.tap.table.row import Comparison, TableRow, move_entry

COPY_SECONDS = 15.0
"""The least time that a copy gets to arrive. Some servers exchange their data only with each heartbeat."""
TRAVEL_SECONDS = 1.0
"""The copies of a younger message are probably on their way, so no server lacks it yet."""
STARTUP_SECONDS = 10.0
"""A server may open a socket this long before the first one that is known to be its own."""
DOUBTFUL_SHARE = 0.25
"""If it is unknown for more than this share of the posts whether a server has them, its cell is unknown."""
POSTS_SHOWN = 50
CHANNELS_MAX = 200


def _settle_seconds(posts: Posts) -> float:
    return max(COPY_SECONDS, 2 * posts.slowest_copy_seconds)


class LacksRow(TableRow):
    """Follows each accepted post until it has reached every server, including those that start later."""

    name = "lacks"
    code = "not_copied"
    is_about_loss = True

    def __init__(
        self, meaning: Meaning, posts: Posts, hosts: Hosts, outages: Outages, has_unread: Callable[[Host], bool]
    ) -> None:
        super().__init__(meaning)
        self._outages = outages
        self._posts = posts
        self._hosts = hosts
        self._has_unread = has_unread
        self._missing: dict[Host, list[Post]] = {}
        self._examined_until: dict[Host, int] = {}
        """For each server, the `serial` of the latest post that was examined."""
        self._reported_until: dict[Host | None, int] = {}
        """For each server, the `serial` of the latest post that a finding has counted."""
        self._doubtful_counts: Counter[Host] = Counter()
        """How many posts each server may or may not have got."""
        self._doubtful: dict[Host, list[Post]] = defaultdict(list)
        """Those of them that are still followed. A server may yet show that it has one, by sending it to another."""
        self._waiting_since = 0.0
        self._short_of_copies: dict[Post, int] = {}
        """The posts with fewer copies than servers, where the sockets' owners are unknown. Each has the number of
        servers that it should reach, or 0 before they are counted."""

    def compare(self, servers: Sequence[Host], now: float) -> Comparison:
        # Before the part with the reference, servers know nothing of each other.
        has_reference = any(host.role == "reference" for host in self._hosts.all)
        if not self._posts.copy_count or not has_reference or self._hosts.is_partial:
            return Comparison(is_seen=False)
        comparison = Comparison()
        self._waiting_since = self._waiting_since or now
        settle_seconds = _settle_seconds(self._posts)
        readable_servers = [host for host in servers if not self._has_unread(host)]
        for host in servers:
            self.cells.pop(host, None)
        for host in readable_servers:
            missing = self._update_missing(host, servers, now)
            doubtful_count = self._count_doubtful(host)
            total = self._posts.accepted_count - doubtful_count
            if missing:
                ids = tuple(post.id for post in missing[-POSTS_SHOWN:])
                self.cells[host] = Cell(len(missing), missing[0].accepted_at, missing[0].id, total, posts=ids)
                comparison.differing.add(host)
            elif doubtful_count <= DOUBTFUL_SHARE * self._posts.accepted_count:
                latest = next((post for post in reversed(self._posts.accepted) if host in post.routes_by_server), None)
                self.cells[host] = Cell(0, now, latest.id if latest else "", total)
            elif total:
                comparison.bounds[host] = Cell(doubtful_count, now, total=self._posts.accepted_count)
            if overdue := self._overdue(host, missing, now - settle_seconds):
                comparison.cases.append(_case(Key(self.code, (host,)), overdue))
        self._update_short_of_copies(servers)
        if overdue := self._overdue(None, self._short_of_copies, now - settle_seconds):
            comparison.cases.append(_case(Key(self.code, (), "shared_address"), overdue))
        return comparison

    def start_again(self) -> None:
        self._waiting_since = 0.0

    def _update_short_of_copies(self, servers: Sequence[Host]) -> None:
        """A server that ends after a post was reported is no excuse for it, so such a post keeps its number."""
        reported_until = self._reported_until.get(None, 0)
        due_counts = {
            post: due_count if due_count and post.serial <= reported_until else _count_running_since(post, servers)
            for post, due_count in self._short_of_copies.items()
            if self._posts.is_followed(post)
        }
        self._short_of_copies = {post: count for post, count in due_counts.items() if _is_short(post, count)}

    def _overdue(self, host: Host | None, missing: Iterable[Post], deadline: float) -> list[Post]:
        """Return the posts that have been missing since before `deadline`, or were reported already. The time to settle
        may grow, and a finding's count must still follow the posts that arrive. `host` is None if it is unknown who
        lacks them."""
        reported_until = self._reported_until.get(host, 0)
        since = max(host.life.sure_since if host else 0.0, self._waiting_since)
        overdue = [
            post for post in missing if post.serial <= reported_until or max(post.accepted_at, since) <= deadline
        ]
        # What is published while the only proxy is down is lost, and no publisher can notice that.
        for start, end in self._outages.absences_of("proxy") if overdue else ():
            overdue = [
                post for post in overdue if not start - TRAVEL_SECONDS <= post.accepted_at <= end + RECONNECT_SECONDS
            ]
        if overdue:
            self._reported_until[host] = max(reported_until, overdue[-1].serial)
        return overdue

    def _count_doubtful(self, host: Host) -> int:
        unproven = [post for post in self._doubtful[host] if host not in post.routes_by_server]
        self._doubtful_counts[host] -= len(self._doubtful[host]) - len(unproven)
        self._doubtful[host] = list(filter(self._posts.is_followed, unproven))
        return self._doubtful_counts[host]

    def _update_missing(self, host: Host, servers: Sequence[Host], now: float) -> list[Post]:
        """Return the posts that a server certainly lacks, and that a running server could give it."""
        examined_until = self._examined_until.get(host, 0)
        unexamined = takewhile(lambda post: post.serial > examined_until, reversed(self._posts.accepted))
        new_posts = [post for post in unexamined if now - post.accepted_at >= TRAVEL_SECONDS][::-1]
        if new_posts:
            self._examined_until[host] = new_posts[-1].serial
        missing = []
        for post in (*self._missing.get(host, ()), *new_posts):
            if host in post.routes_by_server:
                continue
            if _may_have_loaded(post, host) or post.may_have_hidden_copies or not self._posts.is_followed(post):
                self._doubtful_counts[host] += 1
                self._doubtful[host].append(post)
            elif _may_have_arrived_unseen(post, host):
                self._doubtful_counts[host] += 1
                self._doubtful[host].append(post)
                self._short_of_copies.setdefault(post, 0)
            else:
                missing.append(post)
        self._missing[host] = missing
        return [post for post in missing if not post.routes_by_server.keys().isdisjoint(servers)]


def _may_have_loaded(post: Post, host: Host) -> bool:
    """Whether a server may have read a post from a shared folder when it started, which no capture shows."""
    return post.accepted_at < (host.life.started if host.shares_folder else host.first_time)


def _may_have_arrived_unseen(post: Post, host: Host) -> bool:
    """Whether a loose socket that got a post could be this server's.

    It could not if the server was down at the time, and the socket is older than that absence: the server's sockets
    closed when it ended.
    """
    if not post.last_loose_arrival:
        return False
    if post.last_loose_arrival >= host.life.started or post.accepted_at <= host.life.absent_since:
        return True
    return post.newest_loose_socket >= (host.life.absent_since or host.life.started - STARTUP_SECONDS)


def _count_running_since(post: Post, servers: Sequence[Host]) -> int:
    running = (host for host in servers if host.life.sure_since <= post.accepted_at and not host.life.may_have_ended)
    return len({host.alias for host in running if host.alias})


def _is_short(post: Post, server_count: int) -> bool:
    """Whether a post had too few arrivals for the servers that were running: two cannot have reached three."""
    return not (post.has_common_text or post.may_have_hidden_copies) and post.arrival_count < server_count


def _case(key: Key, posts: list[Post]) -> Case:
    fields = {"text": posts[0].text, "count": str(len(posts)), "cause": key.detail}
    return Case(key, posts[0].accepted_at, posts[0].id, fields)


class ChannelsRow(TableRow):
    """Compares the lists of channels that the servers give to clients."""

    name = "channels"
    code = "channels_differ"

    def __init__(self, meaning: Meaning, posts: Posts) -> None:
        super().__init__(meaning)
        self._posts = posts
        self._listed_since: dict[Host, dict[str, float]] = {}
        """The channels in each server's latest list, each with the time since which that server has listed it."""
        self._reported: dict[Host, tuple[str, Host]] = {}
        """The channel that each server was last found to omit, and who lists it. Naming another would withdraw that."""
        self._list_shapes: dict[Host, Shape] = {}
        """The kind of request to which each server gave its latest list."""
        self._history_shapes: set[Shape] = set()
        """The kinds of requests that have named a channel. Their replies may look like lists, but are about it."""

    def on_reply(self, reply: WireMessage, request: WireMessage) -> None:
        shape = self._meaning.shape(request)
        if shape not in self._history_shapes and self._meaning.names_channel(request):
            self._history_shapes.add(shape)
            for host in [host for host, its_shape in self._list_shapes.items() if its_shape == shape]:
                self.cells.pop(host, None)
        if shape in self._history_shapes or self._meaning.is_refusal(reply):
            return
        channels = sorted(self._meaning.listed(reply))
        if len(channels) > CHANNELS_MAX:
            return
        self._list_shapes[reply.sender] = shape
        earlier = self._listed_since.get(reply.sender, {})
        self._listed_since[reply.sender] = {channel: earlier.get(channel, reply.time) for channel in channels}
        self.cells[reply.sender] = Cell(tuple(channel[:WORD_MAX] for channel in channels), reply.time, reply.id)

    def merge_hosts(self, part: Host, host: Host) -> None:
        super().merge_hosts(part, host)
        move_entry(self._listed_since, part, host)
        move_entry(self._list_shapes, part, host)

    def compare(self, servers: Sequence[Host], now: float) -> Comparison:
        cells = self._current(servers)
        # An older list that lacks a new channel shows no difference, but no agreement either.
        comparison = Comparison(is_seen=len({cell.value for cell in cells.values()}) == 1)
        for host, cell in cells.items():
            # Only a list that came after the other's shows a difference, because the channel may be newer.
            omissions = [
                (max(since, host.life.started), channel, other)
                for other in cells
                for channel, since in self._listed_since[other].items()
                if since < cell.time and channel not in self._listed_since[host]
            ]
            if not omissions:
                continue
            comparison.differing.add(host)
            settle_seconds = _settle_seconds(self._posts)
            # The other must still list it afterwards too, or the channel may have been deleted.
            lasting = [
                (since, channel, other)
                for since, channel, other in omissions
                if min(cell.time, cells[other].time) - since >= settle_seconds
            ]
            if not lasting or not self._posts.copy_count:
                continue
            still_omitted = [omission for omission in omissions if omission[1:] == self._reported.get(host)]
            since, channel, other = min(still_omitted or lasting, key=lambda omission: omission[:2])
            self._reported[host] = channel, other
            fields = {"channel": channel[:WORD_MAX], "seconds": f"{settle_seconds:.0f}"}
            comparison.cases.append(Case(Key(self.code, (host, other)), since, cell.message, fields))
        return comparison
