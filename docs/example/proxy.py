"""Passes the publications of the servers to the subscribers."""

import zmq

context = zmq.Context()
publishers, subscribers = context.socket(zmq.XSUB), context.socket(zmq.XPUB)
publishers.bind("tcp://*:5557")
subscribers.bind("tcp://*:5558")
zmq.proxy(publishers, subscribers)
