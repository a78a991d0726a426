"""The commands of protocol scripts, one function for each (docs/design/scripts.md is their manual).

A script steers a virtual cluster, the `Stage`, in which no message arrives and no time passes without a command:

    stage 3             three servers: s1, s2, s3
    run 1               let one second pass, and deliver all messages
    crash s1
    expect s1 down

`@command` registers a function under its usage. The function receives the stage and the words after the command's name,
and raises `UsageError` if they are wrong. Helpers named `…_in` convert words to a value, and raise the same error:
`server_in(stage, "s1")` returns that server.

An epoch (Raft's term) is written `3.s1`: counter 3, begun by s1. `3.s1/7` is the log position of entry 7 in it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import get_args

import msgspec

from coreto.core.server.node import Node
from coreto.journal.sink import Sink
from coreto.simulator.cluster import BROKER, REFERENCE
from coreto.simulator.script_stage import ANY, FLAGS, QueuedMessage, Selector, Stage, new_geneses, new_stage
from coreto.simulator.script_text import ROLE_NAMES, Line, entry_text, epoch_text, messages_of, role_text, server_text
from coreto.simulator.server import Server
from coreto.simulator.server_inputs import ConnectionBroken, RankReply
from coreto.texts import N_
from coreto.wire.broker_messages import AnyBackendMessage
from coreto.wire.log import POSITION_ZERO, Command, Epoch, Position
from coreto.wire.peer import AnyPeerMessage, PeerMessage

PEER_KINDS: dict[str, type[PeerMessage]] = {str(kind.__struct_config__.tag): kind for kind in get_args(AnyPeerMessage)}
BACKEND_KINDS = [str(kind.__struct_config__.tag) for kind in get_args(AnyBackendMessage)]
KINDS = {*PEER_KINDS, *BACKEND_KINDS, "publication", "announcement", "rank", "heartbeat", ANY}
"""The words that select messages by their kind."""
SECONDS_MAX = 10_000.0
"""Maximum virtual seconds of one command."""
NTH_MAX = 10_000
"""Maximum position by which a message can be selected. It also limits counts, ranks and log indexes in commands."""

SERVERS_MAX = 9
"""Maximum servers in a `Stage`."""
CLOCK_JUMP_MAX = 1e9
"""Maximum jump of a wall clock, in seconds."""
COUNT_MAX = 1e6
"""Maximum number in an `expect`."""
ROWS_MAX = 1_000_000
"""Limit for reading all messages."""
OPERATOR = "operator"
"""The name of the client that changes members."""
STAGE_USAGE = "stage SERVERS [silent] [broker] [reference] [small] [no-preempt] [together]"
GENESIS_USAGE = "genesis NAME ... | NAME ..."

Handler = Callable[[Stage, list[str]], None]
COMMANDS: dict[str, tuple[Handler, str]] = {}
"""Function and usage of each command, by name."""


class UsageError(Exception):
    """Raised if the arguments of a command are wrong."""

    def __init__(self, message: str, /, **fields: str | int) -> None:
        self.why = Line(message, tuple(fields.items()))
        super().__init__(self.why.written)


class ExpectationError(AssertionError):
    """Raised if an `expect` of a script is not met."""

    def __init__(self, what: Line) -> None:
        self.what = what
        super().__init__(what.written)


def command(usage: str) -> Callable[[Handler], Handler]:
    """Register a command under the first word of its usage."""

    def register(handler: Handler) -> Handler:
        COMMANDS[usage.partition(" ")[0]] = handler, usage
        return handler

    return register


def number_in(word: str, high: float) -> float:
    """Convert an argument to a number; raise `UsageError` unless it is a number between 0 and `high`."""
    try:
        value = float(word)
    except ValueError:
        raise UsageError(N_("`{word}` is not a number"), word=word) from None
    if not 0 <= value <= high:
        raise UsageError(N_("{word} is not between 0 and {most}"), word=word, most=f"{high:g}")
    return value


def server_in(stage: Stage, name: str) -> Server:
    if name not in stage.servers:
        raise UsageError(N_("there is no server `{name}`"), name=name)
    return stage.servers[name]


def running_in(stage: Stage, name: str) -> Server:
    """Return the server with this name. Raise `UsageError` if it is down."""
    server = server_in(stage, name)
    if not server.is_up:
        raise UsageError(N_("{name} is down"), name=name)
    return server


def undamaged_in(stage: Stage, name: str) -> Server:
    """Return the server with this name. Raise `UsageError` if it is down or repairing its log."""
    server = running_in(stage, name)
    if server.node is None:
        raise UsageError(N_("{name} is damaged"), name=name)
    return server


def servers_in(stage: Stage, names: list[str]) -> list[Server]:
    """Return the servers with these names. `all` means every server."""
    if not names:
        raise UsageError(N_("name at least one server"))
    return list(stage.servers.values()) if names == [ANY] else [server_in(stage, name) for name in names]


def endpoint_in(stage: Stage, name: str) -> str:
    """Return `name` if it is `all` or the name of a possible sender or receiver. Otherwise raise `UsageError`."""
    if name != ANY and name not in stage.endpoint_names:
        raise UsageError(N_("there is no `{name}` here"), name=name)
    return name


def selector_in(stage: Stage, arguments: list[str]) -> Selector:
    """Parse the arguments `[FROM [TO [KIND]]]`, which select messages."""
    if len(arguments) > 3:
        raise UsageError(N_("too many arguments"))
    endpoints = [endpoint_in(stage, word) for word in arguments[:2]]
    if arguments[2:] and arguments[2] not in KINDS:
        raise UsageError(N_("unknown message type `{kind}`"), kind=arguments[2])
    return Selector(*endpoints, *arguments[2:])


def messages_in(stage: Stage, arguments: list[str]) -> list[QueuedMessage]:
    """Return the waiting messages that the arguments `[FROM [TO [KIND [NTH]]]]` select. If there are none, say so in
    the output."""
    messages = stage.links.select(selector_in(stage, arguments[:3]))
    if len(arguments) > 4:
        raise UsageError(N_("too many arguments"))
    if arguments[3:]:
        nth = int(number_in(arguments[3], NTH_MAX))
        messages = messages[nth - 1 : nth] if nth else []
    if not messages:
        stage.say(N_("no such message is on its way"))
    return messages


def parsed_options(arguments: list[str], *option_names: str) -> tuple[list[str], dict[str, str]]:
    """Split off option pairs such as `at SERVER` or `id ID` at the end of the arguments."""
    options: dict[str, str] = {}
    while len(arguments) >= 2 and arguments[-2] in option_names:
        *arguments, key, value = arguments
        options[key] = value
    return arguments, options


def groups_in(arguments: list[str]) -> list[list[str]]:
    """Return the groups of names, which are separated by `|`."""
    groups: list[list[str]] = [[]]
    for word in arguments:
        if word == "|":
            groups.append([])
        else:
            groups[-1].append(word)
    if not all(groups):
        raise UsageError(N_("a group is empty: write at least one name in it"))
    return groups


def epoch_in(word: str) -> Epoch:
    """Parse an epoch such as `3.s1`."""
    counter, _, name = word.partition(".")
    if not counter.isdigit() or not name:
        raise UsageError(N_("I can't read `{word}` as an epoch: try 2.s1"), word=word)
    return Epoch(int(counter), f"r-{name}")


def position_in(word: str) -> Position:
    """Parse a log position such as `3.s1/7`."""
    epoch, _, index = word.partition("/")
    if not index.isdigit():
        raise UsageError(N_("I can't read `{word}` as a position: try 2.s1/7"), word=word)
    return Position(epoch_in(epoch), int(index))


def one_argument(arguments: list[str]) -> str:
    if len(arguments) != 1:
        raise UsageError(N_("this command takes one word"))
    return arguments[0]


def two_arguments(arguments: list[str]) -> tuple[str, str]:
    if len(arguments) != 2:
        raise UsageError(N_("this command takes two words"))
    return arguments[0], arguments[1]


def no_arguments(arguments: list[str]) -> None:
    if arguments:
        raise UsageError(N_("this command takes no arguments"))


# Creating a `Stage`.


def stage_in(arguments: list[str], sink: Sink | None = None) -> Stage:
    """Execute the command `stage N [flags]`: return a new `Stage` with N servers."""
    count = int(number_in(arguments[0], SERVERS_MAX)) if arguments else 0
    if not count or any(flag not in FLAGS for flag in arguments[1:]):
        raise UsageError(
            N_("enter how many servers you want, up to {most}; you can add {flags}"),
            most=SERVERS_MAX,
            flags=", ".join(FLAGS),
        )
    return new_stage(count, arguments[1:], sink)


def geneses_in(arguments: list[str], sink: Sink | None = None) -> Stage:
    """Execute the command `genesis NAMES | NAMES`: return a new `Stage` with one cluster for each group of names."""
    return new_geneses(groups_in(arguments), sink)


# Messages.


@command("deliver [FROM [TO [KIND [NTH]]]]")
def _deliver(stage: Stage, arguments: list[str]) -> None:
    for message in messages_in(stage, arguments):
        stage.deliver(message)


@command("drop [FROM [TO [KIND [NTH]]]]")
def _drop(stage: Stage, arguments: list[str]) -> None:
    for message in messages_in(stage, arguments):
        stage.links.take(message)
        if not message.quiet:
            stage.detail(
                N_("the message from {who} to {peer} is lost: {what}"),
                who=message.source,
                peer=message.target,
                what=message.text,
            )


@command("duplicate [FROM [TO [KIND [NTH]]]]")
def _duplicate(stage: Stage, arguments: list[str]) -> None:
    for message in messages_in(stage, arguments):
        stage.links.duplicate(message)


@command("hold [FROM [TO [KIND]]]")
def _hold(stage: Stage, arguments: list[str]) -> None:
    stage.links.hold(selector_in(stage, arguments))


@command("release")
def _release(stage: Stage, arguments: list[str]) -> None:
    no_arguments(arguments)
    stage.links.release()


@command("forge FROM TO KIND FIELD=VALUE ...")
def _forge(stage: Stage, arguments: list[str]) -> None:
    """Send a message that FROM never sent."""
    if len(arguments) < 3 or arguments[2] not in PEER_KINDS:
        raise UsageError(N_("a message between servers"))
    source, target = server_in(stage, arguments[0]), server_in(stage, arguments[1])
    kind = PEER_KINDS[arguments[2]]
    fields = dict(_parse_field(word) for word in arguments[3:])
    if not fields.keys() <= set(kind.__struct_encode_fields__):
        raise UsageError(N_("this message has the fields {fields}"), fields=", ".join(kind.__struct_encode_fields__))
    header = {"cluster": source.disk.cluster, "sender": source.disk.replica, "incarnation": source.disk.incarnation}
    try:
        message: PeerMessage = msgspec.convert({**_FORGED_DEFAULTS, **header, **fields}, kind)
    except msgspec.ValidationError as error:
        raise UsageError("{error}", error=str(error)) from None
    stage.send_peer(source.name, target.name, message)


_FORGED_DEFAULTS = {"batches": [], "published": 0, "nonce": 1, "commit": 0, "prev": POSITION_ZERO}
"""Values for the fields that `forge` does not require."""


def _parse_field(word: str) -> tuple[str, object]:
    name, equals, value = word.partition("=")
    if not equals:
        raise UsageError(N_("`{word}` does not have the form FIELD=VALUE"), word=word)
    if name in ("epoch", "promised"):
        return name, epoch_in(value)
    if name in ("prev", "last"):
        return name, position_in(value)
    return name, int(number_in(value, 10**9))


# Disks, time, crashes and restarts.


@command("sync NAME ...")
def _sync(stage: Stage, arguments: list[str]) -> None:
    """Finish the oldest unfinished write of each server."""
    for server in servers_in(stage, arguments):
        if server.paused:
            raise UsageError(N_("{name} is paused"), name=server.name)
        if server.has_unsynced:
            server.sync()
        else:
            stage.say(N_("{who} has nothing to write"), who=server.name)


@command("slow NAME SECONDS")
def _slow(stage: Stage, arguments: list[str]) -> None:
    """Make every write of a server take longer."""
    name, seconds = two_arguments(arguments)
    server_in(stage, name).sync_seconds = number_in(seconds, SECONDS_MAX)


@command("fail NAME")
def _fail(stage: Stage, arguments: list[str]) -> None:
    """Make the next write of a server fail."""
    server_in(stage, one_argument(arguments)).disk_fails = True


@command("tick SECONDS")
def _tick(stage: Stage, arguments: list[str]) -> None:
    stage.tick(number_in(one_argument(arguments), SECONDS_MAX))


@command("run SECONDS")
def _run(stage: Stage, arguments: list[str]) -> None:
    stage.run(number_in(one_argument(arguments), SECONDS_MAX))


@command("crash NAME [keep N]")
def _crash(stage: Stage, arguments: list[str]) -> None:
    """Crash a role. `keep N`: the oldest N unfinished writes of a server still reach its disk."""
    names, options = parsed_options(arguments, "keep")
    keep = int(number_in(options.get("keep", "0"), NTH_MAX))
    if names == [BROKER] and stage.broker is not None and stage.broker.is_up:
        stage.crash_broker()
    elif names == [REFERENCE] and stage.reference is not None and stage.reference.is_up:
        stage.reference.crash(forgets=True)
    else:
        for server in servers_in(stage, names):
            running_in(stage, server.name).crash(keep)


@command("restart NAME")
def _restart(stage: Stage, arguments: list[str]) -> None:
    if arguments == [BROKER] and stage.broker is not None and not stage.broker.is_up:
        stage.broker.start()
    elif arguments == [REFERENCE] and stage.reference is not None and not stage.reference.is_up:
        stage.reference.start()
    else:
        for server in servers_in(stage, arguments):
            if server.is_up:
                raise UsageError(N_("{name} is running"), name=server.name)
            server.start()


@command("pause NAME ...")
def _pause(stage: Stage, arguments: list[str]) -> None:
    for server in servers_in(stage, arguments):
        running_in(stage, server.name).pause()


@command("resume NAME ...")
def _resume(stage: Stage, arguments: list[str]) -> None:
    for server in servers_in(stage, arguments):
        server.resume()


@command("elect NAME")
def _elect(stage: Stage, arguments: list[str]) -> None:
    undamaged_in(stage, one_argument(arguments)).elect()


@command("disconnect NAME FROM")
def _disconnect(stage: Stage, arguments: list[str]) -> None:
    """Tell NAME that its connection to FROM broke."""
    name, peer = two_arguments(arguments)
    running_in(stage, name).receive(ConnectionBroken(server_in(stage, peer).disk.replica))


@command("rank NAME NUMBER")
def _rank(stage: Stage, arguments: list[str]) -> None:
    name, rank = two_arguments(arguments)
    value = int(number_in(rank, NTH_MAX))
    if not value:
        raise UsageError(N_("ranks begin at 1"))
    server_in(stage, name).receive(RankReply(value))


@command("clock NAME SECONDS")
def _clock(stage: Stage, arguments: list[str]) -> None:
    name, seconds = two_arguments(arguments)
    sign = -1 if seconds.startswith("-") else 1
    digits = seconds.removeprefix("-")
    undamaged_in(stage, name).set_clock(sign * number_in(digits, CLOCK_JUMP_MAX))


# The network.


@command("partition NAMES | NAMES ...")
def _partition(stage: Stage, arguments: list[str]) -> None:
    groups = groups_in(arguments)
    if len(groups) < 2:
        raise UsageError(N_("at least two groups"))
    for source, target in _pairs(groups):
        stage.cut(endpoint_in(stage, source), endpoint_in(stage, target))


def _pairs(groups: list[list[str]]) -> Iterator[tuple[str, str]]:
    """Yield every (source, target) whose two names are in different groups."""
    for group in groups:
        for other_group in groups:
            if other_group is not group:
                yield from ((source, target) for source in group for target in other_group)


@command("cut FROM TO")
def _cut(stage: Stage, arguments: list[str]) -> None:
    source, target = two_arguments(arguments)
    stage.cut(endpoint_in(stage, source), endpoint_in(stage, target))


@command("heal")
def _heal(stage: Stage, arguments: list[str]) -> None:
    no_arguments(arguments)
    stage.heal()


# Clients.


@command("client NAME session")
def _client(stage: Stage, arguments: list[str]) -> None:
    if len(arguments) != 2 or arguments[1] != "session":
        raise UsageError(N_("write `client NAME session`; plain clients need no command"))
    stage.clients.add_session(arguments[0])


@command("subscribe NAME CHANNEL")
def _subscribe(stage: Stage, arguments: list[str]) -> None:
    # This raises if there is no broker, through which a subscriber reads the history.
    _receiver_in(stage, {})
    stage.clients.add_subscriber(*two_arguments(arguments))


@command("propose SERVER NAME")
def _propose(stage: Stage, arguments: list[str]) -> None:
    """Append an entry to the log, by sending the server a login of NAME."""
    server, name = two_arguments(arguments)
    stage.clients.ask(name, "login", {"user": name}, server_in(stage, server).name)


@command("fill SERVER COUNT")
def _fill(stage: Stage, arguments: list[str]) -> None:
    """Make the log longer by COUNT logins."""
    server, count = two_arguments(arguments)
    with stage.without_details():
        stage.clients.fill(int(number_in(count, NTH_MAX)), undamaged_in(stage, server).name)


@command("login NAME [at SERVER] [id ID]")
def _login(stage: Stage, arguments: list[str]) -> None:
    _ask(stage, "login", arguments, ("user",))


@command("channel NAME CHANNEL [at SERVER] [id ID]")
def _channel(stage: Stage, arguments: list[str]) -> None:
    _ask(stage, "channel", arguments, ("user", "channel"))


@command("publish NAME CHANNEL TEXT [at SERVER] [id ID]")
def _publish(stage: Stage, arguments: list[str]) -> None:
    _ask(stage, "publish", arguments, ("user", "channel", "message"))


@command("message NAME USER TEXT [at SERVER] [id ID]")
def _message(stage: Stage, arguments: list[str]) -> None:
    _ask(stage, "message", arguments, ("src", "dst", "message"))


@command("read NAME CHANNEL [level local|session|linear] [at SERVER]")
def _read(stage: Stage, arguments: list[str]) -> None:
    arguments, options = parsed_options(arguments, "level", "at")
    name, channel = two_arguments(arguments)
    level = options.get("level", "session")
    if level not in ("local", "session", "linear"):
        raise UsageError(N_("there is no read level `{level}`"), level=level)
    receiver = _receiver_in(stage, options)
    stage.clients.ask(name, "history", {"channel": channel, "level": level}, receiver)


def _receiver_in(stage: Stage, options: dict[str, str]) -> str:
    """Return the name of the server that receives the request directly, or an empty string if the broker receives
    it."""
    if "at" in options:
        return server_in(stage, options["at"]).name
    if stage.broker is None:
        raise UsageError(N_("there is no broker to send this request to: name a server with `at SERVER`"))
    return ""


def _ask(stage: Stage, service: str, arguments: list[str], fields: tuple[str, ...]) -> None:
    """Send a request. `fields` names its arguments, of which the first is also the name of the client."""
    arguments, options = parsed_options(arguments, "at", "id")
    if len(arguments) != len(fields):
        raise UsageError(N_("wrong number of arguments"))
    data = dict(zip(fields, arguments, strict=True))
    if "id" in options:
        data["id"] = options["id"]
    receiver = _receiver_in(stage, options)
    stage.clients.ask(arguments[0], service, data, receiver)


# Members.


@command("add NAME")
def _add(stage: Stage, arguments: list[str]) -> None:
    name = one_argument(arguments)
    if name in stage.endpoint_names:
        raise UsageError(N_("the name `{name}` is already in use"), name=name)
    if len(stage.checkers_by_cluster) != 1 or len(stage.servers) >= SERVERS_MAX:
        raise UsageError(N_("this command needs a single cluster with fewer than {most} servers"), most=SERVERS_MAX)
    stage.add_server(name).start()


@command("promote NAME [at SERVER]")
def _promote(stage: Stage, arguments: list[str]) -> None:
    _change_members(stage, "promote", arguments)


@command("remove NAME [at SERVER]")
def _remove(stage: Stage, arguments: list[str]) -> None:
    _change_members(stage, "remove", arguments)


@command("members NAME")
def _members(stage: Stage, arguments: list[str]) -> None:
    stage.clients.ask(OPERATOR, "members", {}, undamaged_in(stage, one_argument(arguments)).name)


def _change_members(stage: Stage, service: str, arguments: list[str]) -> None:
    arguments, options = parsed_options(arguments, "at")
    servers = [options["at"]] if "at" in options else stage.coordinators()
    if len(servers) != 1:
        raise UsageError(N_("it is not clear which server is the coordinator: name one with `at SERVER`"))
    stage.clients.ask(OPERATOR, service, {"name": one_argument(arguments)}, undamaged_in(stage, servers[0]).name)


# Folders and memory.


def _down_in(stage: Stage, name: str) -> Server:
    server = server_in(stage, name)
    if server.is_up:
        raise UsageError(N_("{name} is running"), name=name)
    return server


@command("erase NAME")
def _erase(stage: Stage, arguments: list[str]) -> None:
    """Give a stopped server an empty data folder. It keeps only its rank."""
    server = _down_in(stage, one_argument(arguments))
    rank = {key: value for key, value in server.disk.meta.items() if key == "rank"}
    server.insert(stage.blank_disk(server.name, server.disk.cluster, server.disk.initial_config))
    server.disk.meta.update(rank)


@command("copy NAME")
def _copy(stage: Stage, arguments: list[str]) -> None:
    server = server_in(stage, one_argument(arguments))
    stage.disk_copies[server.name] = server.disk.copy()


@command("put back NAME")
def _put(stage: Stage, arguments: list[str]) -> None:
    """Replace the data folder of a stopped server with the one that `copy` saved."""
    if arguments[:1] != ["back"]:
        raise UsageError(N_("write `put back NAME`"))
    server = _down_in(stage, one_argument(arguments[1:]))
    if server.name not in stage.disk_copies:
        raise UsageError(N_("there is no copy of {name}'s folder"), name=server.name)
    server.insert(stage.disk_copies[server.name].copy())
    server.may_halt = True


@command("damage NAME INDEX [header]")
def _damage(stage: Stage, arguments: list[str]) -> None:
    """Damage the batch of log entries that holds INDEX. With `header`, its chain hash (checksum) is lost too."""
    if len(arguments) not in (2, 3) or arguments[2:] not in ([], ["header"]):
        raise UsageError(N_("this command takes a server and an index"))
    disk = server_in(stage, arguments[0]).disk
    index = int(number_in(arguments[1], NTH_MAX))
    batches = [batch for batch in disk.batches if batch.first <= index <= batch.last]
    if not batches:
        raise UsageError(N_("entry {index} is not on the disk of {name}"), index=index, name=disk.name)
    disk.damaged[batches[0].first] = not arguments[2:]


@command("garble NAME")
def _garble(stage: Stage, arguments: list[str]) -> None:
    """Corrupt the state in a server's memory."""
    undamaged_in(stage, one_argument(arguments)).garble()


# Output and expectations.


def _require(is_met: bool, message: str, /, **fields: Line | str | int) -> None:
    if not is_met:
        raise ExpectationError(Line(message, tuple(fields.items())))


@command("show NAME ...|links")
def _show(stage: Stage, arguments: list[str]) -> None:
    if arguments != ["links"]:
        for server in servers_in(stage, arguments):
            stage.say("{what}", what=server_text(server))
        return
    messages = [message for message in stage.links.select(Selector()) if not message.quiet]
    for message in messages:
        stage.say("{who} -> {peer} {what}", who=message.source, peer=message.target, what=message.text)
    if not messages:
        stage.say(N_("no message is on its way"))


@command("expect SERVER|CLIENT|SUBSCRIBER|coordinator|coordinators|effects|reference WHAT ...")
def _expect(stage: Stage, arguments: list[str]) -> None:
    if len(arguments) < 2:
        raise UsageError(N_("write a name and its expected state, for example: expect s1 follower"))
    subject, *expectation = arguments
    expect_of_cluster = _CLUSTER_EXPECTATIONS.get(subject)
    if expect_of_cluster is not None:
        expect_of_cluster(stage, expectation)
    elif subject in stage.servers:
        _expect_server(stage, server_in(stage, subject), expectation)
    elif expectation[0] == "sees":
        _expect_received(stage, subject, expectation[1:])
    else:
        _expect_answer(stage, subject, expectation)


# The whole cluster.


def _expect_coordinator(stage: Stage, arguments: list[str]) -> None:
    actual = stage.coordinators()
    expected = [] if arguments == ["none"] else sorted(arguments)
    _require(actual == expected, N_("coordinators: {names}"), names=" ".join(actual) or Line(N_("none")))


def _expect_coordinators(stage: Stage, arguments: list[str]) -> None:
    """Check `expect coordinators at most N`: how many epochs have had a coordinator."""
    count_max = number_in(one_argument([word for word in arguments if word not in ("at", "most")]), COUNT_MAX)
    count = sum(checkers.coordinators for checkers in stage.checkers_by_cluster)
    _require(count <= count_max, N_("{count} epochs had a coordinator"), count=count)


def _expect_effects(stage: Stage, arguments: list[str]) -> None:
    """Check how many stored messages have this text."""
    if len(arguments) != 2:
        raise UsageError("effects TEXT COUNT")
    nodes = [server.node for server in stage.servers.values() if server.node is not None]
    node = max(nodes, key=lambda node: node.chat.applied)
    rows = node.chat.tables.scan("messages", (), limit=ROWS_MAX)
    # A row of this table begins with the log index of the message. The text is only in the log.
    entries = [node.log.entry(int(value[0])) for _, value in rows]
    bodies = [entry.body for entry in entries if entry is not None]
    count = sum(isinstance(body, Command) and body.text == arguments[0] for body in bodies)
    _require(
        count == number_in(arguments[1], COUNT_MAX),
        N_("the number of stored messages with the text {text} is {count}"),
        text=arguments[0],
        count=count,
    )


def _expect_reference(stage: Stage, arguments: list[str]) -> None:
    if stage.reference is None or arguments[0] != "lists":
        raise UsageError(N_("begin with `stage N reference`, and write `expect reference lists NAMES`"))
    listed_names = stage.reference.listed()
    _require(
        sorted(listed_names) == sorted(arguments[1:]), N_("the reference lists {names}"), names=" ".join(listed_names)
    )


_CLUSTER_EXPECTATIONS: dict[str, Callable[[Stage, list[str]], None]] = {
    "coordinator": _expect_coordinator,
    "coordinators": _expect_coordinators,
    "effects": _expect_effects,
    "reference": _expect_reference,
}


# A server.


def _expect_server(stage: Stage, server: Server, arguments: list[str]) -> None:
    """Check `expect SERVER ASPECT …`. The aspect is `disk` (its last index there), `calls` (the pre-votes that it
    started), `halted`, a role such as `follower`, or a key of `_NODE_STATES`."""
    aspect, *expected = arguments
    if aspect == "disk":
        last_index = server.disk.batches[-1].last if server.disk.batches else 0
        _require(
            last_index == number_in(one_argument(expected), COUNT_MAX),
            N_("the log on the disk of {name} ends at entry {index}"),
            name=server.name,
            index=last_index,
        )
    elif aspect == "calls":
        _require(
            stage.pre_vote_counts[server.name] == number_in(one_argument(expected), COUNT_MAX),
            N_("{name} started {count} pre-votes"),
            name=server.name,
            count=stage.pre_vote_counts[server.name],
        )
    elif aspect == "halted":
        _require(
            bool(server.halted),
            N_("{name} is still running, with the role {role}"),
            name=server.name,
            role=Line(role_text(server)),
        )
    elif aspect in ROLE_NAMES and not expected:
        _require(role_text(server) == aspect, N_("{name} is {role}"), name=server.name, role=Line(role_text(server)))
    elif aspect in _NODE_STATES and server.node is None:
        _require(False, N_("{name} is {role}"), name=server.name, role=Line(role_text(server)))
    elif aspect in _NODE_STATES and server.node is not None:
        actual = _NODE_STATES[aspect](server.node)
        _require(actual == expected, N_("{what} is {found}"), what=aspect, found=" ".join(actual) or Line(N_("empty")))
    else:
        raise UsageError(
            N_("choose one of these: {words}"), words=", ".join([*_NODE_STATES, "disk", "calls", "halted", *ROLE_NAMES])
        )


_NODE_STATES: dict[str, Callable[[Node], list[str]]] = {
    "log": lambda node: [entry_text(entry) for _, entry in node.log.entries(1, node.log.last.index)],
    "commit": lambda node: [str(node.replica.commit_index)],
    "promised": lambda node: [epoch_text(node.replica.promised)],
    "follows": lambda node: [node.coordinator_name() or "nobody"],
    "voters": lambda node: [voter.name for voter in node.log.config.voters],
}


# A client.


def _expect_received(stage: Stage, name: str, arguments: list[str]) -> None:
    subscriber = stage.clients.subscribers.get(name)
    if subscriber is None:
        raise UsageError(N_("no subscriber is named `{name}`"), name=name)
    texts = [publication.message for publication in subscriber.shown]
    _require(texts == arguments, N_("{name} received {texts}"), name=name, texts=" ".join(texts) or Line(N_("nothing")))


def _expect_answer(stage: Stage, name: str, arguments: list[str]) -> None:
    """Check the reply to a client's last request: `CODE`, then optionally `index N`, `reads TEXTS` or `rule NAME`."""
    operation = stage.clients.last(name)
    if operation is None:
        raise UsageError(N_("no client named `{name}` has sent a request"), name=name)
    code = operation.code if operation.answers else "waiting"
    message = N_("the reply to {name} is {code}") if operation.answers else N_("{name} is still waiting for a reply")
    _require(arguments[0] == code, message, name=name, code=code)
    if arguments[1:2] == ["index"]:
        index = operation.answer.get("index")
        _require(
            index == number_in(one_argument(arguments[2:]), COUNT_MAX),
            N_("the index in the reply to {name} is {index}"),
            name=name,
            index=str(index),
        )
    elif arguments[1:2] == ["reads"]:
        texts = messages_of(operation)
        _require(
            texts == arguments[2:], N_("{name} reads {texts}"), name=name, texts=" ".join(texts) or Line(N_("nothing"))
        )
    elif arguments[1:2] == ["rule"]:
        rule = str(operation.answer.get("rule", ""))
        _require(
            rule == one_argument(arguments[2:]),
            N_("the request of {name} broke the rule {rule}") if rule else N_("the request of {name} broke no rule"),
            name=name,
            rule=rule,
        )
    elif arguments[1:]:
        raise UsageError("CODE, then `index N`, `reads TEXTS` or `rule NAME`")
