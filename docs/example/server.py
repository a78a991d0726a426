"""Answers requests, stores them, and publishes messages."""

import json
import time
from pathlib import Path

import msgpack
import zmq

context = zmq.Context()
requests, publications = context.socket(zmq.REP), context.socket(zmq.PUB)
requests.connect("tcp://broker:5556")
publications.connect("tcp://proxy:5558")

FILE = Path("/data/requests.jsonl")
FILE.touch()
stored = [json.loads(line) for line in FILE.read_text("utf-8").splitlines()]

while True:
    request = msgpack.unpackb(requests.recv())
    reply = {"type": request["type"], "status": "ok", "timestamp": time.time()}
    if request["type"] == "list_channels":
        reply["channels"] = sorted({one["channel"] for one in stored if one["type"] == "create_channel"})
    else:
        stored.append(request)
        with FILE.open("a", encoding="utf-8") as file:
            file.write(json.dumps(request) + "\n")
    if request["type"] == "publish":
        publications.send_multipart([request["channel"].encode(), msgpack.packb(request | {"timestamp": time.time()})])
    print("got", request, "and answered", reply)
    requests.send(msgpack.packb(reply))
