"""Infers the purpose of client requests from the surrounding traffic, whatever language their names are in.

    publish    one of its strings becomes a publication's topic, and another appears in that publication
    direct     the same, but the topic is a user name
    list       its reply contains channels that the request did not name
    create     it is the first message to mention a channel
    login      it is a client's first request, and contains a name that is not a channel

The result is a `Form` for each shape: its purpose (`act`), the reason, and its field paths. If behaviour is
inconclusive, the purpose is inferred from a keyword in the request's kind, such as "login" in `{"op": "login"}` (see
`words`), and the reason is "named".
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Sequence

from coreto.journal.tapped_events import VISITOR
from coreto.projects.tap.corrections import Act
from coreto.projects.tap.delivery import has_whole_name, name_in_topic
from coreto.projects.tap.meaning.content import Content, Leaf, Path, words_in
from coreto.projects.tap.meaning.message_kinds import Exchange, Form, Groups, Shape
from coreto.projects.tap.meaning.words import says

PUBLISHED_SECONDS = 3.0
POSTS_MAX = 8
"""A publication follows its request within this time, and within so many other publications."""
REPEATS_MIN = 3
"""A request without a known word is taken to publish only if it names the same listed channel this often."""
_ACTS: tuple[Act, ...] = ("login", "users", "list", "create", "direct", "publish")
"""In the order in which their words are tried: `list_users` lists users."""


class ClientProtocol:
    """Infers the purpose of each kind of client request, and collects the user and channel names in the requests."""

    def __init__(self, groups: Groups, posts: Sequence[Exchange], *, has_direct: bool = True) -> None:
        """Infer everything at once. `groups` has the sampled requests by shape, and `posts` the sampled
        publications. `has_direct` is false if the assignment has no direct messages."""
        self._has_direct = has_direct
        self.forms: dict[Shape, Form] = {}
        self.channels: set[str] = set()
        self.users: set[str] = set()
        self.texts: set[str] = set()
        self._groups = groups
        self._exchanges = sorted(
            (exchange for group in groups.values() for exchange in group), key=lambda exchange: exchange.wire.number
        )
        self._first_requests = {
            exchange.wire.sender: exchange
            for exchange in reversed(self._exchanges)
            if exchange.wire.sender.name != VISITOR
        }
        """The first request of each client. It is usually the login, so its texts are probably the user's name."""
        self._acts_by_name: dict[Shape, Act] = {
            shape: next((act for act in _ACTS if group[0].is_called(act)), "") for shape, group in groups.items()
        }
        """The act that the word in each shape's kind suggests, or an empty string."""
        self._find_posts(posts)
        self._find_unpublished()
        self._find_other_requests()
        self.list_paths = self._find_list_paths()

    def _find_list_paths(self) -> set[Path]:
        """Return the fields in which the replies to `list` have the names of channels."""
        paths = set()
        for shape, form in self.forms.items():
            if form.act != "list":
                continue
            for reply in _reply_contents(self._groups[shape]):
                for leaf in reply.leaves:
                    if leaf.is_listed and type(leaf.value) is str and leaf.value in self.channels:
                        paths.add(leaf.path)
        return paths

    def listed(self, reply: Content) -> set[str]:
        """Return the channels in the reply to a `list` request.

        An entry may have other texts too, such as its creator, so only the fields in `list_paths` count if any are
        known.
        """
        listed_texts = [
            leaf for leaf in reply.leaves if leaf.is_listed and type(leaf.value) is str and leaf not in reply.times
        ]
        names = {str(leaf.value) for leaf in listed_texts if leaf.path in self.list_paths or not self.list_paths}
        if names:
            return names
        # No list has names. They may be the words of one string, or the keys of one map: take all words or keys beside
        # a known channel. This also covers a list of one, which may look like no list.
        names = self.channels & reply.tokens
        word_lists = [words for text in reply.texts if len(words := words_in(text)) > 1 and names.intersection(words)]
        maps = {leaf.path[:depth] for leaf in reply.leaves for depth, key in enumerate(leaf.path) if key in names}
        keys = {
            leaf.path[len(outer)]
            for outer in maps
            for leaf in reply.leaves
            if leaf.path[: len(outer)] == outer != leaf.path
        }
        return names.union(keys, *word_lists) - {""}

    # Publishing.

    def _find_posts(self, posts: Sequence[Exchange]) -> None:
        """Find the requests to publish. Each request votes for the fields that a following post has as topic and
        text."""
        times = [post.wire.time for post in posts]
        for shape, group in self._groups.items():
            if not posts or len(group[0].names) < 2:  # a request to publish has a channel and a text
                continue
            votes: Counter[tuple[Path, Path]] = Counter()
            for exchange in group:
                first_index = bisect_left(times, exchange.wire.time)
                following_posts = [
                    post
                    for post in posts[first_index : first_index + POSTS_MAX]
                    if post.wire.time < exchange.wire.time + PUBLISHED_SECONDS
                ]
                votes.update(set(self._echoed_fields(exchange, following_posts)))
            if votes:
                # A post repeats the user's name as well as the text, so the votes alone cannot tell the two fields
                # apart.
                likely_pairs = [pair for pair, count in votes.items() if 2 * count >= max(votes.values())]
                channel, text = max(likely_pairs, key=lambda pair: (self._rank_as_text(shape, pair[1]), votes[pair]))
                self.forms[shape] = Form("publish", "published", channel, text)

    def _find_unpublished(self) -> None:
        """Find the requests to publish of which no post was seen. Then collect the channels and texts of all that
        publish."""
        reply_tokens = {text for answer in _reply_contents(self._exchanges) for text in answer.tokens}
        for shape, published_form in self.forms.items():
            # A server may use the author's name as the topic. The field that was taken for the channel then holds user
            # names, so look for the real channel in another field.
            is_author = not self._values(shape, published_form.channel).isdisjoint(self._first_request_values())
            if (
                is_author
                and (other_form := self._unpublished_form(shape, reply_tokens))
                and other_form.channel
                and other_form.text
            ):
                self.forms[shape] = other_form
        for shape in self._shapes_without_form():
            # A request without any known word is tried only while no other has been found to publish.
            is_named = self._acts_by_name[shape] in ("publish", "direct")
            if (is_named or not (self.forms or self._acts_by_name[shape])) and (
                form := self._unpublished_form(shape, reply_tokens)
            ):
                self.forms[shape] = form
        for shape, form in self.forms.items():
            self.channels |= self._values(shape, form.channel)
            self.texts |= self._values(shape, form.text)

    def _echoed_fields(self, request: Exchange, posts: Iterable[Exchange]) -> Iterable[tuple[Path, Path]]:
        """Yield each pair of a request's fields of which the first is in a post's topic, and the second in its text."""
        pairs_by_topic: dict[str, list[tuple[Leaf, Leaf]]] = {}
        for post in posts:
            topic = post.wire.topic
            if topic not in pairs_by_topic:
                pairs_by_topic[topic] = self._channels_and_texts(request, topic)
            for channel, text in pairs_by_topic[topic]:
                if any(str(text.value) in published_text for published_text in post.content.texts):
                    yield channel.path, text.path

    def _channels_and_texts(self, request: Exchange, topic: str) -> list[tuple[Leaf, Leaf]]:
        """Return each field of a request that is in a topic, with each other field that could be the chat text."""
        name = name_in_topic(topic, {str(leaf.value) for leaf in request.names})
        channels = [leaf for leaf in request.names if leaf.value == name]
        channels = channels or [leaf for leaf in request.names if has_whole_name(topic, str(leaf.value))]
        return [(channel, text) for channel in channels for text in self._own_texts(request, channel)]

    def _own_texts(self, request: Exchange, channel: Leaf) -> list[Leaf]:
        """Return the texts of a request that could be the chat text: not its channel, and not a value of its sender's
        first request, such as the user's name."""
        first_request = self._first_requests.get(request.wire.sender)
        first_requests = [first_request] if first_request else list(self._first_requests.values())
        initial_values = {
            leaf.value
            for exchange in first_requests
            if (exchange.kind, exchange.content.structure) != (request.kind, request.content.structure)
            for leaf in exchange.names
        }
        return [leaf for leaf in request.names if leaf.value != channel.value and leaf.value not in initial_values]

    def _rank_as_text(self, shape: Shape, path: Path) -> tuple[bool, bool, int]:
        """Return how likely a field is the chat text. Best is one that some requests lack, since an identifier is in
        all; then one with a key such as `message`; then the longest."""
        is_common = all(path in group[0].content.structure for group in self._groups.values())
        return not is_common, bool(path) and says("text", path[-1]), max(map(len, self._values(shape, path)), default=0)

    def _unpublished_form(self, shape: Shape, reply_tokens: set[str]) -> Form | None:
        """Recognise a request to publish of which no publication was seen, or return None.

        Its channel is a text that also occurs in replies (`reply_tokens`), as in a list of channels. It must name that
        channel `REPEATS_MIN` times, and have another text. If its kind has a word for publishing, neither is required,
        and a field with a key such as `channel` is preferred.
        """
        group = self._groups[shape]
        named_act = self._acts_by_name[shape]
        leaves = [
            leaf
            for exchange in group
            for leaf in exchange.names
            if leaf in self._own_texts(exchange, Leaf((), None, False))
        ]
        counts = Counter(leaf for leaf in leaves if leaf.value in reply_tokens)
        usable_leaves = [leaf for leaf, count in counts.items() if named_act or count >= REPEATS_MIN]
        keyed_leaves = (
            [leaf for leaf in group[0].names if says("channel", leaf.key) or leaf.key == "dst"] if named_act else []
        )
        channel = next((leaf.path for leaf in (*keyed_leaves, *usable_leaves)), None)
        paths = sorted({leaf.path for leaf in leaves} - {channel})
        text = max(paths, key=lambda path: self._rank_as_text(shape, path), default=None)
        if not named_act and (channel is None or text is None):
            return None
        return Form("publish", "named" if named_act else "repeats", channel, text)

    # The other requests.

    def _find_other_requests(self) -> None:
        """Find the logins, the direct messages, the lists and the creation of channels, in this order."""
        remaining_shapes = self._shapes_without_form()
        listing_shapes = [
            shape
            for shape in remaining_shapes
            if self._lists_names(shape) and self._acts_by_name[shape] not in ("login", "create")
        ]
        list_requests = [
            exchange
            for shape in listing_shapes
            if self._acts_by_name[shape] != "users"
            for exchange in self._groups[shape]
        ]
        reply_tokens = {text for answer in _reply_contents(list_requests) for text in answer.tokens}
        introduced_paths = {
            shape: path
            for shape in remaining_shapes
            if (path := self._introducing_field(shape, reply_tokens)) is not None
        }
        for shape in remaining_shapes:
            # `is_needed`: this shape is the only one that could list channels, or the only one that could create them.
            self._find_login(shape, is_needed=[shape] in (listing_shapes, list(introduced_paths)))
        self._find_direct()
        for shape in self._shapes_without_form():
            if other_form := self._list_or_create_form(shape, listing_shapes, introduced_paths.get(shape)):
                self.forms[shape] = other_form
        self._find_unlisted_creation(self._shapes_without_form())
        for shape, form in self.forms.items():
            if form.act == "create":
                self.channels |= self._values(shape, form.channel)

    def _shapes_without_form(self) -> list[Shape]:
        return [shape for shape in self._groups if shape not in self.forms]

    def _find_login(self, shape: Shape, *, is_needed: bool) -> None:
        """Take a shape for the login if it is called so, or if a client begins with it and it has no other use.

        `is_needed`: it has another use, because no other request lists channels, or no other creates them.
        """
        group = self._groups[shape]
        named_act = self._acts_by_name[shape]
        is_first = any(exchange in group for exchange in self._first_requests.values()) and bool(group[0].names)
        is_channel = any(leaf.value in self.channels for leaf in group[0].names)
        if named_act == "login" or (is_first and not (named_act or is_needed or is_channel)):
            user = self._user_field(group)
            self.forms[shape] = Form("login", "first" if is_first else "named", user=user)
            self.users |= self._values(shape, user)

    def _find_direct(self) -> None:
        """Turn a request to publish into a direct message if its channels are users, or its name says so.

        If the assignment has none, a channel may just be named after a bot. But a group may add them as an extra.
        """
        for shape, form in self.forms.items():
            values = self._values(shape, form.channel)
            goes_to_users = bool(values) and values <= self.users
            if self._has_direct:
                is_direct = goes_to_users or self._is_named_direct(shape)
            else:
                is_direct = goes_to_users and self._senders_publish_otherwise(shape)
            if form.act == "publish" and is_direct:
                form.act = "direct"
                self.channels -= values

    def _senders_publish_otherwise(self, shape: Shape) -> bool:
        senders = {exchange.wire.sender for exchange in self._groups[shape]}
        others = (other for other, form in self.forms.items() if other != shape and form.act == "publish")
        return any(exchange.wire.sender in senders for other in others for exchange in self._groups[other])

    def _is_named_direct(self, shape: Shape) -> bool:
        """Whether its name means a direct message. If no other request publishes, `message` is just the word for a
        post."""
        others = [other for other, form in self.forms.items() if other != shape and form.act == "publish"]
        return self._acts_by_name[shape] == "direct" and bool(others)

    def _list_or_create_form(
        self, shape: Shape, listing_shapes: list[Shape], introduced_path: Path | None
    ) -> Form | None:
        """Return the form of a request that creates a channel, or lists channels or users; None for any other.

        `introduced_path` is the result of `_introducing_field`.
        """
        group = self._groups[shape]
        named_act = self._acts_by_name[shape]
        if introduced_path is not None and named_act not in ("users", "list"):
            return Form("create", "introduces", introduced_path)
        if shape in listing_shapes:
            tokens = {text for answer in _reply_contents(group) for text in answer.tokens}
            has_only_users = len(listing_shapes) > 1 and tokens & self.users and not tokens & self.channels
            return Form("users" if named_act == "users" or (has_only_users and not named_act) else "list", "lists")
        if named_act == "create":
            names = [leaf for leaf in group[0].names if leaf.value not in self.users]
            names.sort(key=lambda leaf: not says("channel", leaf.key))
            return Form("create", "named", names[0].path if names else None)
        return Form(named_act, "named") if named_act in ("users", "list") else None

    def _find_unlisted_creation(self, shapes: list[Shape]) -> None:
        """Find `create` by elimination: no request is known to create channels, just one shape is left, and it has a
        text that no other request has."""
        if len(shapes) == 1 and all(form.act != "create" for form in self.forms.values()):
            group = self._groups[shapes[0]]
            other_values = {
                leaf.value for exchange in self._exchanges if exchange not in group for leaf in exchange.names
            }
            new_names = [
                leaf for leaf in group[0].names if leaf.value not in other_values and not self._is_everywhere(leaf.path)
            ]
            if new_names and len(self.forms) > 1:
                self.forms[shapes[0]] = Form("create", "left", new_names[0].path)

    def _is_everywhere(self, path: Path) -> bool:
        return all(any(leaf.path == path for leaf in group[0].names) for group in self._groups.values())

    def _lists_names(self, shape: Shape) -> bool:
        """Whether the replies to these requests look like a list of names: they have a list, a text such as `a,b,c`, or
        a text of an earlier request. A request that itself names a channel does not count: it asks for the channel's
        history, or joins it."""
        first_request_values = self._first_request_values()
        for exchange in self._groups[shape]:
            answer = exchange.answer
            if answer is None or any(leaf.value in self.channels for leaf in exchange.names):
                continue
            earlier_values = {
                leaf.value
                for other in self._exchanges[:50]
                if other.wire.number < exchange.wire.number
                for leaf in other.names
            }
            possible_channels = (
                (self.channels | earlier_values) - {leaf.value for leaf in exchange.names} - first_request_values
            )
            is_joined = not exchange.names and any("," in text and " " not in text for text in answer.texts)
            if (
                is_joined
                or possible_channels & answer.tokens
                or any(leaf.is_listed or leaf.value == [] for leaf in answer.leaves)
            ):
                return True
        return False

    def _first_request_values(self) -> set[object]:
        return {leaf.value for exchange in self._first_requests.values() for leaf in exchange.names}

    def _introducing_field(self, shape: Shape, reply_tokens: set[str]) -> Path | None:
        """Return the field in which a request has the name of a channel before any other message has."""
        votes: Counter[Path] = Counter()
        for exchange in self._groups[shape][:6]:
            for leaf in exchange.names:
                if leaf.value in self.channels or leaf.value in reply_tokens:
                    earlier_requests = [other for other in self._exchanges if other.wire.number < exchange.wire.number]
                    answered_requests = [
                        other for other in earlier_requests if other.reply and other.reply.number < exchange.wire.number
                    ]
                    is_new = not any(leaf.value in other.content.texts for other in earlier_requests)
                    if is_new and not any(leaf.value in answer.tokens for answer in _reply_contents(answered_requests)):
                        votes[leaf.path] += 1 + (leaf.value in self.channels)
        return max(votes, key=votes.__getitem__, default=None)

    def _user_field(self, group: list[Exchange]) -> Path | None:
        """Return the field of a login with the user: one whose value varies, if possible with a key such as `user`."""

        def rank(leaf: Leaf) -> tuple[bool, bool]:
            is_own = len({exchange.content.fields.get(leaf.path) for exchange in group if exchange.names}) > 1
            return is_own, says("user", leaf.key)

        return max(group[0].names, key=rank).path if group[0].names else None

    def _values(self, shape: Shape, path: Path | None) -> set[str]:
        """Return the texts that the requests of a shape have in one field."""
        return {str(leaf.value) for exchange in self._groups[shape] for leaf in exchange.names if leaf.path == path}


def _reply_contents(group: Iterable[Exchange]) -> list[Content]:
    return [answer for exchange in group if (answer := exchange.answer) is not None]
