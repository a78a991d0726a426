"""Logs in, creates channels, subscribes to them, and sends messages for ever."""

import random
import sys
import time

import msgpack
import zmq

USER = sys.argv[1]
context = zmq.Context()
requests, publications = context.socket(zmq.REQ), context.socket(zmq.SUB)
requests.connect("tcp://broker:5555")
publications.connect("tcp://proxy:5558")


def ask(kind: str, **fields: str) -> dict:
    request = {"type": kind, "user": USER, **fields, "timestamp": time.time()}
    requests.send(msgpack.packb(request))
    reply = msgpack.unpackb(requests.recv())
    print("sent", request, "and got", reply)
    return reply


def listen(seconds: float) -> None:
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        if publications.poll(left * 1000):
            topic, body = publications.recv_multipart()
            print("received on", topic.decode(), msgpack.unpackb(body), "at", time.time())


ask("login")
known, subscribed = set(), set()
while True:
    known.update(ask("list_channels")["channels"])
    if len(known) < 5:
        known.add(new := f"{USER}-{len(known)}")
        ask("create_channel", channel=new)
    if len(subscribed) < 3:
        subscribed.add(topic := random.choice(sorted(known - subscribed)))
        publications.subscribe(topic)
    channel = random.choice(sorted(known))
    for number in range(10):
        ask("publish", channel=channel, message=f"hello {number + 1} from {USER}")
        listen(1)
