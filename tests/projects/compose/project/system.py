"""A small system with words of its own, for the tap to find out about: `system.py ROLE [NAME]`.

The servers ask each other whether they live. Each that hears no server with an earlier name announces itself, so a cut
between them gives two coordinators.
"""

import sys
import time
from pathlib import Path

import msgpack
import zmq

SERVERS = ("alfa", "beta")
BEAT_SECONDS, SILENT_SECONDS = 0.5, 4.0
context = zmq.Context()
counter = 0


def opened(kind, *, bind=0, connect=""):
    socket = context.socket(kind)
    socket.linger = 0
    socket.bind(f"tcp://*:{bind}") if bind else socket.connect(f"tcp://{connect}")
    return socket


def packed(op, **fields):
    global counter
    counter += 1
    return msgpack.packb({"op": op, "at": time.time(), "counter": counter, **fields})


def unpacked(raw):
    global counter
    message = msgpack.unpackb(raw)
    counter = max(counter, message.get("counter", 0))
    return message


def broker():
    zmq.proxy(opened(zmq.ROUTER, bind=5555), opened(zmq.DEALER, bind=5556))


def proxy():
    zmq.proxy(opened(zmq.XSUB, bind=5557), opened(zmq.XPUB, bind=5558))


def reference():
    socket, names = opened(zmq.REP, bind=5559), []
    while True:
        message = unpacked(socket.recv())
        names += [] if message["name"] in names else [message["name"]]
        socket.send(packed(message["op"], rank=names.index(message["name"]) + 1))


def server(name):
    work, out = opened(zmq.REP, connect="broker:5556"), opened(zmq.PUB, connect="proxy:5557")
    registry, inbox = opened(zmq.REQ, connect="reference:5559"), opened(zmq.PULL, bind=6000)
    peers = [opened(zmq.PUSH, connect=f"{other}:6000") for other in SERVERS if other != name]
    poller = zmq.Poller()
    poller.register(work, zmq.POLLIN)
    poller.register(inbox, zmq.POLLIN)
    beaten, heard, leads = 0.0, time.monotonic(), False
    print(f"{name} is ready")
    while True:
        ready, now = dict(poller.poll(100)), time.monotonic()
        if work in ready:
            text = unpacked(work.recv())["text"]
            with Path("/data/texts").open("a") as file:
                print(text, file=file)
            out.send_multipart([b"news", packed("news", text=text)])
            work.send(packed("post", by=name))
        if inbox in ready and unpacked(inbox.recv())["name"] < name:
            heard, leads = now, False
        if now > beaten + BEAT_SECONDS:
            beaten = now
            registry.send(packed("heartbeat", name=name))
            unpacked(registry.recv())
            for peer in peers:
                if peer.poll(0, zmq.POLLOUT):
                    peer.send(packed("alive", name=name))
        if not leads and now > heard + SILENT_SECONDS:
            leads = True
            print(f"{name} leads")
            out.send_multipart([b"servers", packed("elected", leader=name)])


def bot():
    news = opened(zmq.SUB, connect="proxy:5558")
    news.subscribe("")
    requests = opened(zmq.REQ, connect="broker:5555")
    requests.setsockopt(zmq.REQ_RELAXED, 1)
    requests.setsockopt(zmq.REQ_CORRELATE, 1)
    while True:
        requests.send(packed("post", text="<img src=x onerror=alert(1)>"))
        if requests.poll(2000):
            print("\x1b]0;title\x07<b>stored</b> by", unpacked(requests.recv())["by"])
        while news.poll(0):
            unpacked(news.recv_multipart()[1])
        time.sleep(BEAT_SECONDS)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
