"""Beginners' mistakes, each a small edit of a starter: the report names the mistake, and its advice addresses it."""

import re
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import pytest

from coreto.projects.check.editions import read_edition
from coreto.projects.check.programs.client_steps import BOT_SECONDS
from coreto.projects.check.programs.report import CheckJob, CheckReport, Recipe
from coreto.projects.check.programs.runner import run_enclosed
from coreto.projects.check.reports.formats import report_data
from coreto.projects.check.reports.text_report import report_lines
from tests.projects.check.specimens import KINDS, PATIENCE, STARTERS
from tests.projects.check.students import FURTHER, SLOW, checks_of, require_enclosure
from tests.support.first_server import CODE as FIRST_SERVER
from tests.support.variants import marked

pytestmark = SLOW

SERVER_PORTS = "REP to port 5556 (broker), PUB to port 5557 (proxy), REQ to port 5560 (reference)"
CLIENT_PORTS = "REQ to port 5555 (broker), SUB to port 5558 (proxy)"
CONNECT = "connect to the ports where Coreto listens: "
NOT_BIND = "use connect, not bind, to reach the ports where Coreto listens: "
LAMPORT = "on receipt  clock = max(clock, received);  before sending  clock = clock + 1"
TWO_FRAMES = "send two frames: first exactly the name of the channel or recipient, then the message"
PUBLISH = "publisher.send_multipart([topic.encode(), pack(service, body)])"


class Mistake(NamedTuple):
    """An edit, and what the report must say. A server of part 1 is `FIRST_SERVER`."""

    name: str
    rule: str
    part: int
    old: str
    new: str
    seen: str
    fix: str
    """The report's only advice; empty if it must give none."""

    def __str__(self) -> str:
        return self.name

    def check(self) -> CheckReport:
        kind = KINDS[self.rule[0]]
        text = FIRST_SERVER if (kind, self.part) == ("server", 1) else (STARTERS / f"{kind}.py").read_text("utf-8")
        assert self.old in text
        with tempfile.TemporaryDirectory(prefix="mistake-") as folder:
            (Path(folder) / "program.py").write_text(text.replace(self.old, self.new, 1), "utf-8")
            words = {"client": ("{user}", "{channel}"), "server": ("{name}",), "reference": ()}[kind]
            recipe = Recipe((sys.executable, "program.py", *words), folder)
            edition = read_edition("2025", self.part)
            copies = 2 if self.rule in ("S8", "S9") else 1
            return run_enclosed(
                CheckJob(kind, recipe, copies=copies, only=(self.rule,), edition=edition, timeout_factor=PATIENCE)
            )


MISTAKES = (
    Mistake("rep-on-clients-port", "S1", 1, "5556", "5555", "tried to connect to: 5555.", CONNECT + SERVER_PORTS),
    Mistake("rep-on-closed-port", "S1", 1, "5556", "6555", "tried to connect to: 6555.", CONNECT + SERVER_PORTS),
    Mistake("rep-binds", "S1", 1, 'connect("tcp://localhost', 'bind("tcp://*', "it must connect to port 5556", ""),
    Mistake("wrong-socket-type", "S1", 1, "zmq.REP", "zmq.PULL", "did not connect to the broker",
            "port 5556 is right, but the socket there must be REP"),
    Mistake("reply-as-text", "S2", 1, "socket.send_json(", "(lambda reply: socket.send_string(str(reply)))(",
            "was not a map", "encode the whole map, once, with a MessagePack library (or with JSON, before part 3)"),
    Mistake("no-loop", "S1", 1, "while True:", "if True:", "exits after each reply",
            "keep the program running: receive and reply in an endless loop"),
    Mistake("branch-without-reply", "S1", 1, "    print(", '    if service == "users": continue\n    print(',
            "no reply to the 'users' request",
            "a REQ or REP socket must take turns: exactly one reply for each request, in every branch of the code"),
    Mistake("crash", "S1", 1, "print(service, reply)", 'reply["status"]', "KeyError: 'status'", ""),
    Mistake("field-name", "S2", 1, 'data["user"]', 'data["username"]', "KeyError('username')",
            "read 'user' from the request's 'data'"),
    Mistake("status-word", "S2", 1, '"sucesso"', '"success"', "was 'success'",
            "set 'status' in 'data' to exactly 'sucesso', or to 'erro' if you reject the request"),
    Mistake("empty-replies", "S2", 1, '{**reply, "timestamp"', '{"timestamp"',
            "'login' has no 'status' in 'data'. Fields in 'data': 'timestamp'.", ""),
    Mistake("module-elsewhere", "S1", 1, "import zmq", "import zmq, in_parent_folder", "No module named",
            "only the current folder is copied for the check: keep your own modules and node_modules inside it, and "
            "install any missing library"),
    Mistake("reads-only-json", "S2", 3, "data = unpack(raw)", "data = unpack(msgpack.packb(json.loads(raw)))",
            "only accepts 'login' in JSON", "encode and decode every message with MessagePack"),
    Mistake("announces-elsewhere", "S9", 4, 'b"servers"', 'b"server"', "on the topic 'server',",
            "announce the coordinator in two frames: first exactly 'servers', then the message"),
    Mistake("no-envelope", "S2", 1, '"data": {**reply,', "**{**reply,", "not a map with 'service' and 'data'",
            "send a map with two keys: 'service', and 'data', which is a map with all the other fields"),
    Mistake("wrong-list", "S2", 1, "stored[service]", 'stored["users"]', "missing from the reply to 'channels'",
            "reply with a list of all the stored names, in the field 'channels' of 'data'"),
    Mistake("no-timestamp", "S3", 1, ', "timestamp": time.time()', "", "no 'timestamp'",
            "add 'timestamp', the current time, to the 'data' of every reply"),
    Mistake("never-loaded", "S10", 1, "if file.exists()", "if False", "missing from 'users'",
            "the data was saved: load it when the server starts, and don't overwrite it"),
    Mistake("never-saved", "S10", 1, "file.write_text(", "(", "missing from 'users'",
            "write to a file or database, and close or flush it, before you send the reply"),
    Mistake("pub-on-subscribers-port", "S5", 2, "5557", "5558", "5558", CONNECT + "PUB to port 5557 (proxy)"),
    Mistake("pub-binds", "S1", 2, "publisher.connect(", "publisher.bind(", "already in use", NOT_BIND + SERVER_PORTS),
    Mistake("never-publishes", "S5", 2, PUBLISH, "pass", "accepted, but not published",
            "send every accepted message through a PUB socket that you open once, at the start"),
    Mistake("no-topic", "S5", 2, "[topic.encode(), pack", "[pack", "instead of the topic", TWO_FRAMES),
    Mistake("fixed-topic", "S5", 2, "[topic.encode(),", '[b"chat",', "on the topic 'chat'", TWO_FRAMES),
    Mistake("no-text", "S5", 2, '("user", "channel", "message")', '("user", "channel")', "the message's text",
            "include the request's 'message' in the publication"),
    Mistake("messages-not-saved", "S10", 2, "    write(service, topic, **body)", "    FILE.touch()",
            "the messages were",
            "write to a file or database, and close or flush it, before you send the reply"),
    Mistake("clock-is-received", "S3", 4, "max(clock, heard)", "heard", "the clock went back", LAMPORT),
    Mistake("no-max", "S3", 4, "max(clock, heard)", "clock", "must be at least", LAMPORT),
    Mistake("no-rank", "S7", 4, 'ask(REFERENCE, "rank", user=NAME, address=ADDRESS)', '{"rank": 0}', "its 'rank'",
            "send a 'rank' request with the server's name at startup"),
    Mistake("req-binds", "C1", 1, "socket.connect(", "socket.bind(", "already in use", NOT_BIND + CLIENT_PORTS),
    Mistake("req-on-servers-port", "C1", 1, "5555", "5556", "tried to connect to: 5556", CONNECT + CLIENT_PORTS),
    Mistake("menu-after-wrong-port", "C1", 1, "main(*sys.argv[1:])",
            'chat = Chat("tcp://localhost:5556"); input("Opção: ")', "connect to: 5556", CONNECT + CLIENT_PORTS),
    Mistake("hangs-after-login", "C17", 2, "    channel = chat.ask(", "    time.sleep(999)\n    channel = chat.ask(",
            "After its 'login' request, the client sent nothing more", ""),
    Mistake("topic-not-decoded", "C10", 3, 'frames[0].decode(errors="replace"))', "frames[0]) or time.sleep(999)",
            "two frames: that topic as bytes, then a map in MessagePack", ""),
    Mistake("error-quotes-publication", "C10", 3, "topic.chat.hear(frames)\n            topic.catch_up()",
            'try: msgpack.unpackb(frames[-1]); clock += 1\n            except Exception as e: print("!", repr(e))',
            "the client printed: ! UnboundLocalError", ""),
    Mistake("ends-after-login", "C17", 1, "    channel = chat.ask(", "    return\n    channel = chat.ask(",
            "Coreto expects it to keep running", ""),
    Mistake("ends-after-a-later-reply", "C17", 1, "    channel = chat.ask(",
            '    chat.ask("channels")\n    return\n    channel = chat.ask(', "reply to 'channels', but", ""),
    Mistake("request-field-name", "C2", 1, '"login", user=', '"login", username=', "You sent: 'username'",
            "put 'user' in the 'data' of this request"),
    Mistake("request-without-timestamp", "C3", 1, '"timestamp": time.time(), ', "", "missing 'timestamp'",
            "put 'timestamp' in the 'data' of this request"),
    Mistake("sub-on-publishers-port", "C9", 2, "5558", "5557", "5557", CONNECT + "SUB to port 5558 (proxy)"),
    Mistake("sub-binds", "C9", 2, "sub.connect(", "sub.bind(", "already in use", NOT_BIND + "SUB to port 5558 (proxy)"),
    Mistake("name-in-use", "C9", 2, "threading.Thread(target=listen, args=(proxy, topics), daemon=True).start()",
            'print("Login failed: name already in use", flush=True)', "reported an error after logging in", ""),
    Mistake("never-subscribes", "C9", 2, "sub.subscribe(topic.name)", "pass", "subscribed to: nothing",
            "after logging in, subscribe your SUB socket to exactly the user's name"),
    Mistake("listener-crashes", "C10", 2, "sub.recv_multipart()", "sub.recv_json()", "printed: json.decoder", ""),
    Mistake("reference-connects", "R1", 4, 'bind(f"tcp://*', 'connect(f"tcp://localhost',
            "Bind its REP socket to port 5560", ""),
    Mistake("rank-as-text", "R1", 4, "len(ranks) + 1", "str(len(ranks) + 1)", "not a whole number",
            "reply with 'rank', a whole number, in 'data'"),
    Mistake("reference-clock-is-received", "R4", 4, "max(clock, min(", "max(0, min(", "the clock went back", LAMPORT),
)  # fmt: skip
IN_CI = ("field-name", "no-timestamp", "never-loaded", "no-loop", "clock-is-received", "req-binds", "rank-as-text")

PEER_REPLY = '{"status": "OK", "coordinator": coordinator'
CLIENT = (STARTERS / "client.py").read_text("utf-8")
MIXED_CLIENT = """
import sys, threading, time, msgpack, zmq
user, channel = sys.argv[1:]
req = zmq.Context.instance().socket(zmq.REQ); req.connect("tcp://localhost:5555")
def ask(service, **data):
    req.send_json(dict(service=service, data=dict(data, user=user, timestamp=time.time()))); req.recv()
def listen():
    sub = zmq.Context.instance().socket(zmq.SUB); sub.connect("tcp://localhost:5558")
    sub.subscribe(user); sub.subscribe(channel)
    while message := msgpack.unpackb(sub.recv_multipart()[1]): print({})
threading.Thread(target=listen, daemon=True).start()
ask("login"); time.sleep(0.3)
for line in sys.stdin: ask("publish", channel=channel, message=line.strip())
"""
"""In part 2, a client may ask in JSON and read MessagePack."""
HARMLESS = (
    Mistake("time-in-every-peer-reply", "S8", 4, PEER_REPLY, PEER_REPLY + ', "time": time.time()', "", ""),
    Mistake(
        "json-and-messagepack", "C10", 2, CLIENT, MIXED_CLIENT.format("message['user'], message['message']"), "", ""
    ),
    Mistake("prints-the-whole-map", "C10", 2, CLIENT, MIXED_CLIENT.format("message"), "", ""),
)


@pytest.fixture(scope="module")
def checks(request):
    require_enclosure()
    yield from checks_of(request, Mistake.check)


@pytest.mark.parametrize("case", marked(MISTAKES, FURTHER, but=IN_CI), ids=str)
def test_report_names_a_beginners_mistake_and_gives_advice_only_for_it(checks, case):
    report = checks[str(case)].result()
    text = "\n".join(report_lines(report))
    assert case.seen in text, text
    assert "--dialect" not in text
    assert re.findall(r"Fix: +(.*)", text) == ([case.fix] if case.fix else []), text
    assert [rule["help"] for rule in report_data(report)["rules"]] == [case.fix]


@pytest.mark.parametrize("case", marked(HARMLESS, FURTHER, but=["json-and-messagepack"]), ids=str)
def test_unusual_but_harmless_edit_is_not_a_mistake(checks, case):
    assert [verdict.result for verdict in checks[str(case)].result().verdicts] == ["ok"]


@pytest.mark.nightly("waits out a bot's longest pause, which is the time that it measures")
def test_client_that_hangs_after_several_requests_is_not_awaited_in_full_in_every_dialect():
    require_enclosure()
    report = Mistake("hangs", "C17", 2, "    topics = {", "    time.sleep(999)\n    topics = {", "", "").check()
    assert "After its 'channel' request, the client sent nothing more" in report.verdicts[0].cause
    assert report.seconds - report.stalled_seconds < 3 * BOT_SECONDS
