"""A small server to begin your own from. It needs: pip install pyzmq msgpack

Start `coreto up --foreign-servers`, then `python server.py NAME [BROKER] [PROXY] [REFERENCE] [PROXY_SUB]`, several if
you like. Each stores everything in a file of its own, sends it to the others, and fetches from them what it missed.
"""

import contextlib
import itertools
import json
import pathlib
import sys
import threading
import time
import uuid

import msgpack
import zmq

USUAL = ["server-1", "tcp://127.0.0.1:5556", "tcp://127.0.0.1:5557", "tcp://127.0.0.1:5560", "tcp://127.0.0.1:5558"]
NAME, BROKER, PROXY, REFERENCE, PROXY_SUB = sys.argv[1:] + USUAL[len(sys.argv) - 1 :]
FILE = pathlib.Path(f"{NAME}.log")
ANSWER_MS = 2000  # a server that needs longer is taken for dead
CLOCK_MAX = 2**31  # a greater Lamport timestamp is a mistake, and would spoil ours for ever
SYNC_EVERY = 10  # requests

context = zmq.Context()
lock = threading.Lock()  # one thread answers clients, one answers servers, one listens, and one looks around
clock, offset = 0, 0.0  # Lamport's clock, and how far the coordinator's clock is ahead of this machine's (s)
events, users, channels = {}, set(), set()  # all that is stored, by id; the names in it
others, seen, coordinator = {}, {}, ""  # of each other server: its address, how many of its events we have


def pack(service, data):
    """Return a message with its stamps."""
    global clock
    with lock:
        clock += 1
        return msgpack.packb({"service": service, "data": {**data, "timestamp": time.time() + offset, "clock": clock}})


def unpack(raw):
    """Return service and data of a message, and follow its Lamport clock."""
    global clock
    message = msgpack.unpackb(raw)
    heard = message["data"].get("clock")
    with lock:
        if isinstance(heard, int) and heard <= CLOCK_MAX:
            clock = max(clock, heard)
    return message["service"], message["data"]


def ask(address, service, /, **data):
    """Return the reply of another program, None if there is none in time."""
    with context.socket(zmq.REQ) as socket:  # a new one each time: without a reply it could send nothing else
        socket.linger = 0
        socket.connect(address)
        socket.send(pack(service, data))
        return unpack(socket.recv())[1] if socket.poll(ANSWER_MS) else None


# What is stored: events, the same at every server, though perhaps in another order.


def keep(event):
    events[event["id"]] = event
    {"login": users, "channel": channels}.get(event["service"], set()).add(event["name"])


def store(found):
    """Store new events, on the disk first."""
    with lock, FILE.open("a") as file:
        for event in found:
            if event["id"] not in events:
                file.write("\n" + json.dumps(event))  # in a new line, as a crash may have cut off the last one
                file.flush()
                keep(event)


def write(service, name, **body):
    """Store an event here and at the other servers, before the client gets its reply."""
    event = {"id": uuid.uuid4().hex, "service": service, "name": name, **body}
    store([event])
    for address in others.values():
        ask(address, "store", events=[event])


# Replies.


def serve_client(service, data):
    """Do what a client asks for, and return the data of the reply."""
    if service == "users":
        return {"users": sorted(users)}
    if service == "channels":
        return {"channels": sorted(channels)}
    if service == "login":
        write(service, data["user"])
        return {"status": "sucesso"}
    if service == "channel":
        if data["channel"] in channels | {"servers"}:
            raise ValueError(f"o canal {data['channel']} já existe")
        write(service, data["channel"])
        return {"status": "sucesso"}
    if service == "publish":
        return publish(service, data["channel"], channels, {key: data[key] for key in ("user", "channel", "message")})
    if service == "message":
        return publish(service, data["dst"], users, {key: data[key] for key in ("src", "dst", "message")})
    if service == "history":
        wanted = ("publish", data["channel"]) if "channel" in data else ("message", data["user"])
        rows = [event for event in events.copy().values() if (event["service"], event["name"]) == wanted]
        first = data.get("after", max(0, len(rows) - 10))
        return {"messages": [{**row, "seq": number} for number, row in enumerate(rows[first:], first + 1)]}
    raise ValueError(f"não conheço o serviço {service}")


def publish(service, topic, known, body):
    """Publish a message to a channel or user that is known."""
    if topic not in known:
        raise ValueError(f"{topic} não existe")
    write(service, topic, **body)
    publisher.send_multipart([topic.encode(), pack(service, body)])
    return {"status": "OK"}


def serve_server(service, data):
    """Do what another server asks for."""
    global offset
    if service == "store":
        store(data["events"])
    if service == "events":
        return {"events": list(events.values())[data["after"] :][:100]}
    if service == "clock":
        offset = data.get("time", time.time() + offset) - time.time()
        return {"time": time.time() + offset}
    return {"status": "OK", "coordinator": coordinator}


def answer(socket, serve):
    """Reply to each request exactly once: a REP socket that skips one never gets another."""
    global offset
    for number in itertools.count(1):
        raw, service = socket.recv(), "error"
        try:
            service, data = unpack(raw)
            reply = serve(service, data)
        except Exception as error:
            reply = {"status": "erro", "message": str(error), "description": str(error)}
        socket.send(pack(service, reply))
        if number % SYNC_EVERY == 0 and coordinator in others:
            shown = ask(others[coordinator], "clock")
            offset = shown["time"] - time.time() if shown else offset


# The servers among themselves.


def fetch(name, address):
    """Fetch what another server has and we lack; return whether it answered."""
    while reply := ask(address, "events", after=seen.get(name, 0)):
        found = reply.get("events", [])
        store(found)
        seen[name] = seen.get(name, 0) + len(found)
        if not found:
            return True
    return False


def look_around(news):
    """Say that we live, and find the others. Of all that live, the one with the highest rank coordinates."""
    global others, coordinator
    ask(REFERENCE, "heartbeat", user=NAME, address=ADDRESS)
    rows = {row["name"]: row for row in (ask(REFERENCE, "list") or {}).get("list", [])}
    others = {name: row["addr"] for name, row in rows.items() if name != NAME and fetch(name, row["addr"])}
    alive = rows.keys() & {NAME, *others}
    former, coordinator = coordinator, max(alive, key=lambda name: rows[name]["rank"], default="")
    if coordinator == NAME != former:
        for address in others.values():  # the assignment's election: ask the others, then announce the winner
            ask(address, "election")
        news.send_multipart([b"servers", pack("election", {"coordinator": NAME})])


def listen():
    """Learn the coordinator from its announcements. ZeroMQ sends them only if somebody has subscribed."""
    global coordinator
    socket = context.socket(zmq.SUB)
    socket.connect(PROXY_SUB)
    socket.subscribe("servers")
    while True:
        frames = socket.recv_multipart()
        with contextlib.suppress(Exception):  # anybody can publish anything
            coordinator = str(unpack(frames[-1])[1]["coordinator"])


FILE.touch()
for line in FILE.read_text().splitlines():
    with contextlib.suppress(ValueError):
        keep(json.loads(line))
peers, clients = context.socket(zmq.REP), context.socket(zmq.REP)
publisher, news = context.socket(zmq.PUB), context.socket(zmq.PUB)  # one for each thread, made only once
publisher.connect(PROXY)
news.connect(PROXY)
ADDRESS = f"tcp://127.0.0.1:{peers.bind_to_random_port('tcp://127.0.0.1')}"
threading.Thread(target=answer, args=(peers, serve_server), daemon=True).start()
threading.Thread(target=listen, daemon=True).start()
while not (mine := ask(REFERENCE, "rank", user=NAME, address=ADDRESS)):
    print("the reference is not responding:", REFERENCE)
look_around(news)
clients.connect(BROKER)
threading.Thread(target=answer, args=(clients, serve_client), daemon=True).start()
print(f"{NAME} has rank {mine['rank']}", flush=True)
while True:
    time.sleep(1)
    look_around(news)
