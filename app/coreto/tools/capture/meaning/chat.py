"""Infers what the requests of clients are for.

Theory of operation. A request *publishes* if one of its texts is then the topic of a publication, and another is in
that publication. It *lists* if its reply has channels that the request did not name. It *creates* if it is the first
message to have the name of a channel. It is a *login* if a client begins with it, and it has a name that is no channel.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Sequence

from coreto.tools.capture.corrections import Act
from coreto.tools.capture.meaning.content import Content, Leaf, Path, words_in
from coreto.tools.capture.meaning.message_kinds import Exchange, Form, Groups, Shape
from coreto.tools.capture.meaning.words import says
from coreto.tools.capture.message import VISITOR

PUBLISHED_SECONDS, POSTS_MAX = 3.0, 8
"""A publication follows its request within this time, and within so many other publications."""
REPEATS_MIN = 3
_ACTS: tuple[Act, ...] = ("login", "users", "list", "create", "direct", "publish")
"""In the order in which their words are tried: `list_users` lists users."""


class Chat:
    """The forms of the clients' requests, and the names in them."""

    def __init__(self, groups: Groups, posts: Sequence[Exchange]) -> None:
        self.forms: dict[Shape, Form] = {}
        self.channels: set[str] = set()
        self.users: set[str] = set()
        self.texts: set[str] = set()
        self._groups = groups
        self._all = sorted((one for group in groups.values() for one in group), key=lambda one: one.wire.number)
        self._firsts = {one.wire.sender: one for one in reversed(self._all) if one.wire.sender.name != VISITOR}
        self._words: dict[Shape, Act] = {
            shape: next((act for act in _ACTS if own[0].is_called(act)), "") for shape, own in groups.items()
        }
        self._find_posts(posts)
        self._find_unpublished()
        self._find_the_rest()
        self.list_paths = {
            leaf.path
            for shape, form in self.forms.items()
            for answer in (_answers(groups[shape]) if form.act == "list" else ())
            for leaf in answer.leaves
            if leaf.is_listed and type(leaf.value) is str and leaf.value in self.channels
        }

    def listed(self, reply: Content) -> set[str]:
        """Return the channels in a list. An entry may have other texts, and a list of one may look like no list."""
        listed = [
            leaf for leaf in reply.leaves if leaf.is_listed and type(leaf.value) is str and leaf not in reply.times
        ]
        own = {str(leaf.value) for leaf in listed if leaf.path in self.list_paths or not self.list_paths}
        if own:
            return own
        # The names may be the words of one string, or the keys of one map.
        own = self.channels & reply.tokens
        joined = [words for text in reply.texts if len(words := words_in(text)) > 1 and own.intersection(words)]
        maps = {leaf.path[:depth] for leaf in reply.leaves for depth, key in enumerate(leaf.path) if key in own}
        keys = {
            leaf.path[len(outer)]
            for outer in maps
            for leaf in reply.leaves
            if leaf.path[: len(outer)] == outer != leaf.path
        }
        return own.union(keys, *joined) - {""}

    # Publishing.

    def _find_posts(self, posts: Sequence[Exchange]) -> None:
        times = [post.wire.time for post in posts]
        for shape, group in self._groups.items():
            votes: Counter[tuple[Path, Path]] = Counter()
            for one in group if posts and len(group[0].names) > 1 else ():
                first = bisect_left(times, one.wire.time)
                near = [
                    post
                    for post in posts[first : first + POSTS_MAX]
                    if post.wire.time < one.wire.time + PUBLISHED_SECONDS
                ]
                votes.update({pair for post in near for pair in self._echoes(one, post)})
            if votes:
                likely = [pair for pair, count in votes.items() if 2 * count >= max(votes.values())]
                channel, text = max(likely, key=lambda pair: (self._as_text(shape, pair[1]), votes[pair]))
                self.forms[shape] = Form("publish", "published", channel, text)

    def _find_unpublished(self) -> None:
        listed = {text for answer in _answers(self._all) for text in answer.tokens}
        for shape, found in self.forms.items():
            # A server may publish on the author's name. That does not make the name a channel.
            is_author = not self._values(shape, found.channel).isdisjoint(self._begun_with())
            if is_author and (other := self._unpublished(shape, listed)) and other.channel and other.text:
                self.forms[shape] = other
        for shape in self._without_form():
            is_named = self._words[shape] in ("publish", "direct")
            if (is_named or not (self.forms or self._words[shape])) and (form := self._unpublished(shape, listed)):
                self.forms[shape] = form
        for shape, form in self.forms.items():
            self.channels |= self._values(shape, form.channel)
            self.texts |= self._values(shape, form.text)

    def _echoes(self, request: Exchange, post: Exchange) -> Iterable[tuple[Path, Path]]:
        topics = [leaf for leaf in request.names if leaf.value == post.wire.topic]
        for channel in topics or [leaf for leaf in request.names if str(leaf.value) in post.wire.topic]:
            for text in self._own_texts(request, channel):
                if any(str(text.value) in published for published in post.content.texts):
                    yield channel.path, text.path

    def _own_texts(self, request: Exchange, channel: Leaf) -> list[Leaf]:
        """Return the texts of a request that are neither its channel nor something that its sender began with."""
        first = self._firsts.get(request.wire.sender)
        begun = [first] if first else list(self._firsts.values())
        known = {
            leaf.value
            for one in begun
            if (one.kind, one.content.structure) != (request.kind, request.content.structure)
            for leaf in one.names
        }
        return [leaf for leaf in request.names if leaf.value != channel.value and leaf.value not in known]

    def _as_text(self, shape: Shape, path: Path) -> tuple[bool, bool, int]:
        """Rank a field as the text. An identifier is in other requests too."""
        is_common = all(path in group[0].content.structure for group in self._groups.values())
        return not is_common, bool(path) and says("text", path[-1]), max(map(len, self._values(shape, path)), default=0)

    def _unpublished(self, shape: Shape, listed: set[str]) -> Form | None:
        """Recognise a request to publish of which no publication was seen: it repeats a channel, with a text."""
        group, word = self._groups[shape], self._words[shape]
        leaves = [leaf for one in group for leaf in one.names if leaf in self._own_texts(one, Leaf((), None, False))]
        counts = Counter(leaf for leaf in leaves if leaf.value in listed)
        usable = [leaf for leaf, count in counts.items() if word or count >= REPEATS_MIN]
        keyed = [leaf for leaf in group[0].names if says("channel", leaf.key) or leaf.key == "dst"] if word else []
        channel = next((leaf.path for leaf in (*keyed, *usable)), None)
        paths = sorted({leaf.path for leaf in leaves} - {channel})
        text = max(paths, key=lambda path: self._as_text(shape, path), default=None)
        if not word and (channel is None or text is None):
            return None
        return Form("publish", "named" if word else "repeats", channel, text)

    # The other requests.

    def _find_the_rest(self) -> None:
        rest = self._without_form()
        listing = [shape for shape in rest if self._lists(shape) and self._words[shape] not in ("login", "create")]
        lists = [one for shape in listing if self._words[shape] != "users" for one in self._groups[shape]]
        listed = {text for answer in _answers(lists) for text in answer.tokens}
        introducing = {shape: path for shape in rest if (path := self._introduces(shape, listed)) is not None}
        for shape in rest:
            self._find_login(shape, is_needed=[shape] in (listing, list(introducing)))
        self._find_direct()
        for shape in self._without_form():
            if other := self._other(shape, listing, introducing.get(shape)):
                self.forms[shape] = other
        self._find_unlisted_creation(self._without_form())
        for shape, form in self.forms.items():
            self.channels |= self._values(shape, form.channel) if form.act == "create" else set()

    def _without_form(self) -> list[Shape]:
        return [shape for shape in self._groups if shape not in self.forms]

    def _find_login(self, shape: Shape, *, is_needed: bool) -> None:
        """`is_needed`: no other request lists channels, or no other creates them."""
        group, word = self._groups[shape], self._words[shape]
        is_first = any(one in group for one in self._firsts.values()) and bool(group[0].names)
        is_channel = any(leaf.value in self.channels for leaf in group[0].names)
        if word == "login" or (is_first and not (word or is_needed or is_channel)):
            user = self._user_field(group)
            self.forms[shape] = Form("login", "first" if is_first else "named", user=user)
            self.users |= self._values(shape, user)

    def _find_direct(self) -> None:
        for shape, form in self.forms.items():
            values = self._values(shape, form.channel)
            if form.act == "publish" and ((values and values <= self.users) or self._is_named_direct(shape)):
                form.act = "direct"
                self.channels -= values

    def _is_named_direct(self, shape: Shape) -> bool:
        """Some groups call a post `message`; then no other request publishes."""
        others = [other for other, form in self.forms.items() if other != shape and form.act == "publish"]
        return self._words[shape] == "direct" and bool(others)

    def _other(self, shape: Shape, listing: list[Shape], introduced: Path | None) -> Form | None:
        group, word = self._groups[shape], self._words[shape]
        if introduced is not None and word not in ("users", "list"):
            return Form("create", "introduces", introduced)
        if shape in listing:
            tokens = {text for answer in _answers(group) for text in answer.tokens}
            has_only_users = len(listing) > 1 and tokens & self.users and not tokens & self.channels
            return Form("users" if word == "users" or (has_only_users and not word) else "list", "lists")
        if word == "create":
            names = [leaf for leaf in group[0].names if leaf.value not in self.users]
            names.sort(key=lambda leaf: not says("channel", leaf.key))
            return Form("create", "named", names[0].path if names else None)
        return Form(word, "named") if word in ("users", "list") else None

    def _find_unlisted_creation(self, shapes: list[Shape]) -> None:
        """If nothing else creates channels, the one request that is left does, if it brings a name of its own."""
        if len(shapes) == 1 and all(form.act != "create" for form in self.forms.values()):
            group = self._groups[shapes[0]]
            others = {leaf.value for one in self._all if one not in group for leaf in one.names}
            fresh = [leaf for leaf in group[0].names if leaf.value not in others and not self._is_everywhere(leaf.path)]
            if fresh and len(self.forms) > 1:
                self.forms[shapes[0]] = Form("create", "left", fresh[0].path)

    def _is_everywhere(self, path: Path) -> bool:
        return all(any(leaf.path == path for leaf in group[0].names) for group in self._groups.values())

    def _lists(self, shape: Shape) -> bool:
        """A request that names a channel asks for its history, or joins it."""
        for one in self._groups[shape]:
            answer = one.answer
            if answer is None or any(leaf.value in self.channels for leaf in one.names):
                continue
            earlier = {
                leaf.value for other in self._all[:50] if other.wire.number < one.wire.number for leaf in other.names
            }
            named = (self.channels | earlier) - {leaf.value for leaf in one.names} - self._begun_with()
            is_joined = not one.names and any("," in text and " " not in text for text in answer.texts)
            if is_joined or named & answer.tokens or any(leaf.is_listed or leaf.value == [] for leaf in answer.leaves):
                return True
        return False

    def _begun_with(self) -> set[object]:
        return {leaf.value for one in self._firsts.values() for leaf in one.names}

    def _introduces(self, shape: Shape, listed: set[str]) -> Path | None:
        """Return the field in which a request has the name of a channel before any other message has."""
        votes: Counter[Path] = Counter()
        for one in self._groups[shape][:6]:
            for leaf in one.names:
                if leaf.value in self.channels or leaf.value in listed:
                    before = [other for other in self._all if other.wire.number < one.wire.number]
                    replies = [other for other in before if other.reply and other.reply.number < one.wire.number]
                    is_new = not any(leaf.value in other.content.texts for other in before)
                    if is_new and not any(leaf.value in answer.tokens for answer in _answers(replies)):
                        votes[leaf.path] += 1 + (leaf.value in self.channels)
        return max(votes, key=votes.__getitem__, default=None)

    def _user_field(self, group: list[Exchange]) -> Path | None:
        def rank(leaf: Leaf) -> tuple[bool, bool]:
            is_own = len({one.content.fields.get(leaf.path) for one in group if one.names}) > 1
            return is_own, says("user", leaf.key)

        return max(group[0].names, key=rank).path if group[0].names else None

    def _values(self, shape: Shape, path: Path | None) -> set[str]:
        return {str(leaf.value) for one in self._groups[shape] for leaf in one.names if leaf.path == path}


def _answers(group: Iterable[Exchange]) -> list[Content]:
    return [answer for one in group if (answer := one.answer) is not None]
