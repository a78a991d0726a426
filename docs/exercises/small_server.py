"""A server for the course's chat, whose log is your replicated_chat.py. It needs pyzmq, msgpack and zmq_driver.py.

    python small_server.py replicated_chat.py 1 3        server 1 of 3; `coreto guide small-server` has all steps

Each write of a client (a login, a new channel, a message) becomes one text. The server repeats that text to the nodes,
as the clients of the exercise do, until its own node shows it. Your nodes agree on the order of the texts, and every
server executes them in that order. So all servers have the same users, channels and messages, and only your node
stores them.

Like a node, the server never waits: one loop reads all sockets, and a request that has no answer yet stays in a list.
"""

import argparse
import hashlib
import json
import math
import socket
import sys
import time
import traceback
import uuid
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import msgpack
import zmq
from zmq.utils.monitor import recv_monitor_message
from zmq_driver import Driver, connect, load_node_class, send_or_lose

REPEAT_SECONDS = 0.25  # until a text goes to the next node, as in the exercise
HEARTBEAT_SECONDS = 0.5
ANSWER_SECONDS = 4.0  # the broker gives up a little later
SILENCE_SECONDS = 3.0  # until a role that does not answer is named
SYNC_EVERY = 10  # requests between two corrections of the clock
CLOCK_MAX = 2**31  # a greater Lamport timestamp is a mistake, and would spoil ours for ever
WAITING_MAX = 1000  # requests, and writes
ROWS_MAX = 100  # in one reply to `history`
NAME_BYTES_MAX, MESSAGE_BYTES_MAX = 128, 4096
READS = ("users", "channels", "history")
WRITES = {
    "login": ("user",),
    "channel": ("channel",),
    "publish": ("user", "channel", "message"),
    "message": ("src", "dst", "message"),
}


def error(description, code="refused", rule="", **fields):
    """The description is in the course's language. By `rule` and `fields`, Coreto's prompt says it in the user's."""
    details = {"code": code, "rule": rule, "fields": fields}
    return {"status": "erro", "description": description, "message": description, **details}


def key_of(text):
    """What a client asked for. If it repeats its request at another server, two texts have the same key."""
    return json.dumps(json.loads(text)["write"])


class Chat:
    """The users, channels and messages that follow from a list of texts. The same list always gives the same chat."""

    def __init__(self):
        self.texts = []
        self.users = set()
        self.channels = set()
        self.histories = defaultdict(list)  # by service and topic
        self.first_texts = {}  # by key
        self.replies = {}  # by key

    def apply(self, text):
        self.texts.append(text)
        key = key_of(text)
        if self.first_texts.setdefault(key, text) == text:
            entry = json.loads(text)
            reply = self.execute({**entry["write"], **entry["stamps"], "index": len(self.texts)})
            self.replies.setdefault(key, reply)

    def execute(self, write):
        """A write is refused only here, in its turn: the channel that it names may be created just before it."""
        service = write["service"]
        if service == "start":
            return {}
        if service == "login":
            self.users.add(write["user"])
            return {"status": "sucesso", "user": write["user"], "seq": len(self.histories["message", write["user"]])}
        if service == "channel":
            if write["channel"] in self.channels:
                return error(f"O canal {write['channel']} já existe.", rule="channel_exists", name=write["channel"])
            self.channels.add(write["channel"])
            return {"status": "sucesso", "channel": write["channel"]}
        topic, known = (write["channel"], self.channels) if service == "publish" else (write["dst"], self.users)
        if topic not in known:
            rule = "channel_unknown" if service == "publish" else "user_unknown"
            return error(f"{topic} não existe.", rule=rule, name=topic)
        history = self.histories[service, topic]
        history.append({**write, "seq": len(history) + 1})
        return {"status": "OK", "id": write["id"], "seq": len(history), "index": write["index"]}

    def read(self, service, data):
        if service == "users":
            return {"users": sorted(self.users)}
        if service == "channels":
            return {"channels": sorted(self.channels)}
        position = "seq"
        if "channel" in data:
            if data["channel"] not in self.channels:
                return error(f"{data['channel']} não existe.", rule="channel_unknown", name=data["channel"])
            rows = self.histories["publish", data["channel"]]
        elif data.get("peer"):  # a direct chat has messages on two topics, so their `seq` does not order them
            position, pair = "index", {data["user"], data["peer"]}
            rows = [row for user in pair for row in self.histories.get(("message", user), [])]
            rows = sorted((row for row in rows if {row["src"], row["dst"]} == pair), key=lambda row: row["index"])
        else:
            rows = self.histories.get(("message", data["user"]), [])
        rows = [row for row in rows if data.get("after", 0) < row[position] < data.get("before", math.inf)]
        limit = max(1, min(data.get("limit", ROWS_MAX), ROWS_MAX))
        page = rows[:limit] if "after" in data else rows[-limit:]
        return {"status": "OK", "messages": page, "more": len(rows) > limit, "index": len(self.texts)}


@dataclass
class Write:
    """A write that came to this server, until this server has executed it."""

    text: str
    next_node: int
    repeat_at: float = 0.0


@dataclass
class Request:
    """A client's request, which is answered when this server has executed the writes with the `awaited` keys."""

    route: list
    service: str
    data: dict
    awaited: list
    deadline: float


class Role:
    """The connection to the broker, the proxy or the reference. ZeroMQ would wait for it for ever, and in silence."""

    def __init__(self, role_socket, address, command):
        self.events = role_socket.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED)
        role_socket.connect(address)
        self.address, self.command = address, command
        self.is_connected = False
        self.warn_at = time.monotonic() + SILENCE_SECONDS

    def warn_if_silent(self, server_name):
        while self.events.poll(0):
            is_connected = recv_monitor_message(self.events)["event"] == zmq.EVENT_HANDSHAKE_SUCCEEDED
            if is_connected != self.is_connected:
                self.is_connected = is_connected
                self.warn_at = math.inf if is_connected else time.monotonic() + SILENCE_SECONDS
        if time.monotonic() >= self.warn_at:
            self.warn_at = math.inf
            print(f"{server_name} gets no answer from {self.address}. Is `{self.command}` running?")


class Server:
    """Carries requests to the node, and its results to clients, subscribers and the other servers."""

    def __init__(self, options):
        self.number, self.count = options.number, options.count
        self.name = f"server-{self.number}"
        self.address = f"tcp://{socket.gethostbyname(options.host)}:{options.port or 7000 + self.number}"
        self.context = zmq.Context()
        self.context.linger = 0
        self.inbox = self.context.socket(zmq.ROUTER)  # for the other servers
        self.inbox.bind(self.address)
        self.inbox.bind("inproc://inbox")  # a message to itself needs no reference, and is never lost
        self.broker = self.context.socket(zmq.ROUTER)  # unlike REP, it takes further requests while one waits
        self.proxy = self.context.socket(zmq.PUB)
        self.reference = self.context.socket(zmq.DEALER)
        self.reference.immediate = True  # old heartbeats must not wait for a reference that is down
        self.roles = [
            Role(self.broker, options.broker, "coreto broker --foreign-servers"),
            Role(self.proxy, options.proxy, "coreto proxy"),
            Role(self.reference, options.reference, "coreto reference"),
        ]
        self.addresses = {}  # of the other servers, by name
        self.outboxes = {self.name: connect(self.context, zmq.DEALER, "inproc://inbox")}
        self.rank, self.heartbeat_at = None, 0.0
        self.candidate, self.coordinator = "", ""
        self.clock = 0  # Lamport's
        self.offset, self.time_source = 0.0, ""  # what is added to this computer's time, and who gave it
        self.asked_time_at, self.request_count = 0.0, 0
        self.chat = Chat()
        self.writes, self.requests = {}, []
        self.driver = Driver(disk_of(self.number), self.send_node_message, self.on_report)
        self.confirmer = self.number  # the node that confirmed last; new texts go there first
        self.start_time = time.time()
        # A read waits for two writes. After a restart the node's chat may be old, so the first is one of our own,
        # which changes nothing: a chat that has it also has everything from before the restart.
        self.first_write = self.submit({"service": "start", "id": uuid.uuid4().hex})
        self.latest_write = self.first_write  # the last one for which, as far as we know, some client has a ✓

    def run(self, node_class):
        self.driver.start(node_class, self.number, self.count)
        while True:
            sockets = [self.inbox, self.broker, self.reference, *self.outboxes.values()]
            seconds = self.driver.seconds_to_next_timer(at_most=REPEAT_SECONDS / 5)
            for ready in zmq.select(sockets, [], [], seconds + 0.001)[0]:
                # Clients wait for the inbox to be empty: it may hold a confirmation of what they are about to read.
                if ready is not self.broker or not self.inbox.poll(0):
                    self.receive(ready)
            self.driver.fire_due_timer()
            self.finish_writes()
            self.repeat_writes()
            self.answer_requests()
            self.send_heartbeat()

    # Messages, with their Lamport clock and their time

    def stamps(self):
        self.clock += 1
        return {"timestamp": time.time() + self.offset, "clock": self.clock}

    def send(self, to_socket, route, service, data):
        send_or_lose(to_socket, *route, msgpack.packb({"service": service, "data": data | self.stamps()}))

    def send_to_server(self, name, service, **data):
        """An empty first frame marks a request that gets a reply, as with a REQ socket."""
        if name in self.outboxes:
            self.send(self.outboxes[name], [b""] if service in ("clock", "election") else [], service, data)

    def send_to_all(self, service, **data):
        for name in self.outboxes:
            self.send_to_server(name, service, sender=self.number, **data)

    def receive(self, from_socket):
        *route, raw = from_socket.recv_multipart()
        try:
            message = msgpack.unpackb(raw, strict_map_key=False)
            service, data = str(message["service"]), dict(message["data"])
        except (ValueError, TypeError, KeyError):
            service, data = "error", {}
        if isinstance(data.get("clock"), int) and data["clock"] <= CLOCK_MAX:
            self.clock = max(self.clock, data["clock"])
        if from_socket is self.broker:
            self.on_client_request(route, service, data)
        elif from_socket is self.inbox:
            self.on_server_request(route, service, data)
        else:
            self.on_reply(service, data)

    # Clients

    def on_client_request(self, route, service, data):
        self.request_count += 1
        if self.request_count % SYNC_EVERY == 0:
            self.ask_for_time()
        if reply := self.immediate_reply(service, data):
            self.send(self.broker, route, service, reply)
            return
        if service in WRITES:
            fields = {name: data[name] for name in WRITES[service]}
            awaited = [self.submit({"service": service, "id": str(data.get("id") or uuid.uuid4().hex), **fields})]
        else:
            awaited = [self.first_write, self.latest_write]
        self.requests.append(Request(route, service, data, awaited, time.monotonic() + ANSWER_SECONDS))

    def immediate_reply(self, service, data):
        """Return the reply to a request that does not need the node, or else None."""
        if service == "clock":
            return {"status": "OK", "time": time.time() + self.offset}
        if service == "election":
            return {"election": "OK", "coordinator": self.coordinator}
        if service not in (*READS, *WRITES):
            return error(f"O serviço {service} não existe.", "bad_request", "unknown_service", service=service)
        for name in WRITES.get(service, ()):
            value, limit = data.get(name), MESSAGE_BYTES_MAX if name == "message" else NAME_BYTES_MAX
            if not isinstance(value, str) or not 0 < len(value.encode()) <= limit:
                rule = "text_long" if name == "message" and isinstance(value, str) and value else ""
                return error(f"{name} deve ser um texto de 1 a {limit} bytes.", "bad_request", rule, limit=limit)
            if value == "servers" and name != "message":
                return error("O nome servers é reservado.", "bad_request", "name_reserved", name=value)
        if max(len(self.requests), len(self.writes) if service in WRITES else 0) >= WAITING_MAX:
            return error("Há requisições demais à espera.", "overloaded", "overloaded")
        return None

    def answer_requests(self):
        for request in list(self.requests):
            if all(key in self.chat.replies for key in request.awaited):
                reply = self.result_of(request)
            elif time.monotonic() < request.deadline:
                continue
            elif request.service in WRITES:  # the server goes on repeating the text
                reply = error("Nenhum nó confirmou a escrita até agora.", "unknown", "unknown")
            else:
                reply = error("O nó deste servidor ainda não mostrou o chat atual.", "no_quorum", "no_quorum")
            self.requests.remove(request)
            self.send(self.broker, request.route, request.service, reply)

    def result_of(self, request):
        if request.service in WRITES:
            return self.chat.replies[request.awaited[0]]
        try:
            return self.chat.read(request.service, request.data)
        except (KeyError, TypeError):
            return error("history precisa de channel ou user; after, before e limit são números.", "bad_request")

    # The node

    def submit(self, write):
        text = json.dumps({"write": write, "server": self.number, "stamps": self.stamps()}, ensure_ascii=False)
        self.writes.setdefault(key_of(text), Write(text, self.confirmer))
        return key_of(text)

    def repeat_writes(self):
        for write in self.writes.values():
            if time.monotonic() >= write.repeat_at:
                self.send_to_server(f"server-{write.next_node}", "request", text=write.text)
                write.next_node = write.next_node % self.count + 1
                write.repeat_at = time.monotonic() + REPEAT_SECONDS

    def finish_writes(self):
        """A text in the node's chat keeps its place for ever. So it is done, even if its `confirmed` was lost.

        Only the server that took a write publishes it, so it is published once.
        """
        for key, write in list(self.writes.items()):
            if key in self.chat.replies:
                del self.writes[key]
                self.send_to_all("executed", text=write.text)
                fields, reply = json.loads(key), self.chat.replies[key]
                if reply.get("status") == "OK" and self.chat.first_texts[key] == write.text:
                    topic = fields.get("channel") or fields["dst"]
                    publication = fields | {"seq": reply["seq"], "index": reply["index"]}
                    self.send(self.proxy, [topic.encode()], fields["service"], publication)

    def send_node_message(self, receiver, message):
        self.send_to_server(f"server-{receiver}", "node", sender=self.number, message=message)

    def on_report(self, result):
        if "confirmed" in result:
            self.on_confirmed(result["confirmed"])
        if "chat" in result:
            texts = list(result["chat"])
            if any(old != new for old, new in zip(self.chat.texts, texts, strict=False)):
                print(f"{self.name}: the node has changed a part of its chat that it had shown")
                self.chat = Chat()
            for text in texts[len(self.chat.texts) :]:
                self.chat.apply(text)

    def on_confirmed(self, text):
        entry = json.loads(text)
        if entry["stamps"]["timestamp"] < self.start_time + self.offset:
            return  # after a restart, a node may confirm its whole log again
        write = entry["write"]
        if write["service"] != "start":
            print(f"{self.name} confirms:", write["service"], *(repr(write[name]) for name in WRITES[write["service"]]))
        self.send_to_all("confirmed", text=text)

    # The other servers, and the reference

    def on_server_request(self, route, service, data):
        if service == "node":
            self.driver.node.on_message(data["sender"], data["message"])
        elif service == "request":
            self.driver.node.on_request({"text": data["text"]})
        elif service in ("confirmed", "executed"):
            if service == "confirmed":
                self.confirmer = data["sender"]
            if key_of(data["text"]) not in self.chat.replies:
                self.latest_write = key_of(data["text"])
        else:
            if service == "clock" and isinstance(data.get("time"), int | float) and math.isfinite(data["time"]):
                self.offset = data["time"] - time.time()
            reply = self.immediate_reply(service, data) or error("Peça isso ao broker.", "bad_request")
            self.send(self.inbox, route, service, reply)

    def send_heartbeat(self):
        if time.monotonic() >= self.heartbeat_at:
            self.heartbeat_at = time.monotonic() + HEARTBEAT_SECONDS
            about_me = {"user": self.name, "address": self.address, "coordinator": self.coordinator == self.name}
            self.send(self.reference, [b""], "rank" if self.rank is None else "heartbeat", about_me)
            self.send(self.reference, [b""], "list", {})
            for role in self.roles:
                role.warn_if_silent(self.name)

    def on_reply(self, service, data):
        if service == "rank" and "rank" in data and self.rank is None:
            self.rank = data["rank"]
            print(f"{self.name} has rank {self.rank}")
        elif service == "list" and "list" in data:
            names = [f"server-{number}" for number in range(1, self.count + 1)]
            self.on_live_servers([row for row in data["list"] if row["name"] in names])
        elif service == "election" and data.get("coordinator") == self.candidate:
            self.coordinator = self.candidate
            self.ask_for_time()
        elif service == "clock" and "time" in data:
            round_trip = time.monotonic() - self.asked_time_at
            self.offset = data["time"] + round_trip / 2 - time.time()
            self.time_source = self.coordinator

    def on_live_servers(self, rows):
        """Elect the live server with the highest rank to coordinate the clocks. The node has its own election."""
        for row in rows:
            if row["name"] != self.name and self.addresses.get(row["name"]) != row["addr"]:
                self.addresses[row["name"]] = row["addr"]
                self.outboxes[row["name"]] = connect(self.context, zmq.DEALER, row["addr"])
        self.candidate = max(rows, key=lambda row: row["rank"])["name"] if rows else ""
        if self.candidate == self.name != self.coordinator:
            self.coordinator = self.name
            self.send(self.proxy, [b"servers"], "election", {"coordinator": self.name})
        elif self.candidate != self.coordinator:
            self.coordinator = ""  # until the candidate answers that it coordinates
            self.send_to_server(self.candidate, "election")
        elif self.coordinator != self.time_source:
            self.ask_for_time()

    def ask_for_time(self):
        if self.coordinator != self.name:
            self.asked_time_at = time.monotonic()
            self.send_to_server(self.coordinator, "clock")


def disk_of(number):
    return Path(f"server-{number}.msgpack")


def is_disk_of_other_code(disk, file):
    """A file beside the disk remembers which code began it. Other code may not understand what is stored there."""
    digest = hashlib.sha256(Path(file).read_bytes()).hexdigest()
    note = disk.with_suffix(".code")
    if not disk.exists():
        note.write_text(digest)
    return not note.exists() or note.read_text() != digest


def serve(server, node_class, file):
    disk = server.driver.file
    advice = "If it is another design's, stop all servers and delete server-*.msgpack."
    is_foreign = is_disk_of_other_code(disk, file)
    if is_foreign:
        print(f"{disk} may be from other code than this {file}. {advice}")
    try:
        server.run(node_class)
    except Exception as failure:
        lines = [frame.lineno for frame in traceback.extract_tb(failure.__traceback__) if frame.filename == file]
        if not is_foreign or not lines:
            raise
        sys.exit(f"{file}:{lines[-1]} raised {failure!r}, and {disk} may be from other code. {advice}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", help="your solution of the exercise replicated-chat")
    parser.add_argument("number", type=int, help="of this server, from 1")
    parser.add_argument("count", type=int, help="of all servers")
    parser.add_argument("--broker", default="tcp://127.0.0.1:5556")
    parser.add_argument("--proxy", default="tcp://127.0.0.1:5557")
    parser.add_argument("--reference", default="tcp://127.0.0.1:5560")
    parser.add_argument("--host", default="127.0.0.1", help="where the other servers reach this one")
    parser.add_argument("--port", type=int, help="default: 7000 + number")
    options = parser.parse_args()
    if not 1 <= options.number <= options.count:
        parser.error("the number must be between 1 and the count")
    node_class = load_node_class(options.file)
    if node_class.exercise != "replicated-chat":
        parser.error(f"{options.file} solves {node_class.exercise}, and not replicated-chat")
    sys.stdout.reconfigure(line_buffering=True, errors="backslashreplace")
    try:
        server = Server(options)
    except (zmq.ZMQError, OSError) as reason:
        sys.exit(f"Server {options.number} cannot start: {reason}")
    with suppress(KeyboardInterrupt):
        serve(server, node_class, options.file)
