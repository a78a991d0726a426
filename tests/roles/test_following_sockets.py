"""The sockets of a server whose first machine is replaced while it still runs."""

import pytest
import zmq

from coreto.core.settings import DEFAULTS
from coreto.net.security import make_key
from coreto.net.sockets import inner_socket
from coreto.net.worker import Worker
from coreto.net.zap_handler import ZapHandler
from coreto.roles.server_sockets import ServerAddresses, ServerSockets
from tests.support.ports import free_base_port
from tests.support.sockets import ending_context

pytestmark = pytest.mark.processes

WAIT_MS = 20_000
MOVES, SETTLE_MS = 20, 10
"""By chance, a single move may finish without polling."""


class IdleServer(Worker):
    def open(self):
        self.sockets = ServerSockets(self, self._context, self.addresses, DEFAULTS)

    def on_message(self, message):
        self.sockets.follow(message.decode())

    def close(self):
        self.sockets.close()


def test_server_that_publishes_nothing_closes_its_connection_to_the_former_proxy():
    """libzmq aborts the process if that connection gets a subscription, and then breaks."""
    key, base = make_key(), free_base_port()
    own, proxy, unused = (f"tcp://127.0.0.1:{base + offset}" for offset in range(3))
    with ending_context() as context:
        zap_handler, server = ZapHandler(context, key), IdleServer("s1", context)
        server.addresses = ServerAddresses(
            bind=[own], advertise=own, reference=unused, broker="", proxy=proxy, proxy_sub="", peers={}, key=key
        )
        zap_handler.start()
        with (
            inner_socket(context, zmq.XSUB, [proxy], "", key) as former,
            former.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED) as events,
        ):
            server.start()
            try:
                for host in [b"127.0.0.2", b"127.0.0.1"] * MOVES:
                    assert events.poll(WAIT_MS), "the connection opens and closes in turn"
                    events.recv_multipart()
                    former.poll(SETTLE_MS)
                    server.send_command(host)
            finally:
                former.disable_monitor()
                server.stop()
                server.join()
                zap_handler.stop()
