"""The thread that accepts or refuses CURVE connections."""

import pytest
import zmq

from coreto.net.zap_handler import ZapHandler

pytestmark = pytest.mark.processes


def test_handler_starts_again_at_once_after_a_stop(key):
    with zmq.Context() as context:
        for _ in range(300):
            handler = ZapHandler(context, key)
            handler.start()
            handler.stop()
        with context.socket(zmq.REP) as successor:
            successor.bind("inproc://zeromq.zap.01")
            assert successor.last_endpoint == b"inproc://zeromq.zap.01"


def test_failed_start_leaves_no_socket_open(key):
    with zmq.Context() as context:
        first = ZapHandler(context, key)
        first.start()
        with pytest.raises(zmq.ZMQError) as failure:
            ZapHandler(context, key).start()
        first.stop()
        assert failure.value.errno == zmq.EADDRINUSE
        assert all(socket.closed for socket in context._sockets)
