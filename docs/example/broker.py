"""Passes each request of a client to one of the servers."""

import zmq

context = zmq.Context()
clients, servers = context.socket(zmq.ROUTER), context.socket(zmq.DEALER)
clients.bind("tcp://*:5555")
servers.bind("tcp://*:5556")
zmq.proxy(clients, servers)
