"""A reference as students write it for a compose file. Its arguments are its habits and its defects."""

import itertools
import sys
import time

import msgpack
import zmq

HAS = set(sys.argv[1:]).__contains__
EXPIRY_SECONDS = 30 if HAS("long-expiry") else 3

socket = zmq.Context().socket(zmq.REP)
socket.bind("tcp://*:6100" if HAS("other-port") else "tcp://*:5559")
ranks, clock = itertools.count(0), 0
servers: list[dict[str, float | str]] = []
while True:
    try:
        request = msgpack.unpackb(socket.recv())
        service, data = request["service"], request["data"]
        clock = max(clock, data["clock"]) + 1
        servers = [one for one in servers if time.monotonic() - float(one["heard"]) < EXPIRY_SECONDS]
        reply: dict[str, object] = {"timestamp": time.strftime("%H:%M:%S"), "clock": clock}
        if HAS("wants-text-time") and not isinstance(data["timestamp"], str):
            reply["status"] = "erro"
        elif service == "list":
            rows = [{"name": one["name"], "rank": one["rank"]} for one in servers] * (2 if HAS("lists-twice") else 1)
            reply["list"] = [list(row.values()) for row in rows] if HAS("pairs") else rows
        else:
            own = next((one for one in servers if one["name"] == data["user"]), None)
            if own is None:  # a server that returns gets a new rank
                servers.append(own := {"name": data["user"], "rank": next(ranks)})
            own["heard"], reply["rank"] = time.monotonic(), own["rank"]
        socket.send(msgpack.packb({"service": service, "data": reply}))
    except Exception as error:  # the socket still owes a reply, and never receives again
        print(error)
        time.sleep(1)
