"""The addresses behind the connections of a ROUTER."""

import zmq

from coreto.net.client_hosts import CONNECTIONS_MAX, ClientHosts
from coreto.net.sockets import receive_all

ARRIVE_MS = 3000


def arrived(context, address, machines):
    """Send a message to a ROUTER, and return the number of its connection."""
    with context.socket(zmq.ROUTER) as router, context.socket(zmq.DEALER) as dealer:
        router.bind(address)
        dealer.connect(router.get_string(zmq.LAST_ENDPOINT))
        dealer.send(b"oi")
        assert router.poll(ARRIVE_MS)
        ((connection, _),) = receive_all(router, 1, on_first_frame=machines.register)
        return connection


def test_address_of_the_machine_behind_a_tcp_connection_is_known(context):
    machines = ClientHosts()
    assert machines.address_of(arrived(context, "tcp://127.0.0.1:*", machines)) == "127.0.0.1"


def test_connection_inside_the_process_has_no_address(context):
    machines = ClientHosts()
    assert machines.address_of(arrived(context, "inproc://here", machines)) == ""


def test_number_of_remembered_connections_is_limited():
    machines = ClientHosts()
    for number in range(CONNECTIONS_MAX + 1):
        machines.register(zmq.Frame(str(number).encode()))
    assert len(machines) == CONNECTIONS_MAX
