"""A client that times out and asks again makes no correct server guilty."""

import pytest

from tests.support.captures import Wire, handshake, messages_of, tapped
from tests.tools.capture.systems import ALFA, ANA, BIA, findings, idle


def test_client_that_retries_on_a_new_socket_has_given_up():
    wire = Wire()
    near, _far = wire.connect(ANA, "REQ", ALFA, "REP")
    near.send(b"", b"price")
    wire.wait(1)
    near.close()
    near, far = wire.connect(ANA, "REQ", ALFA, "REP")
    near.send(b"", b"price")
    far.send(b"", b"nine")
    (found,) = findings(idle(wire, 6))
    assert found.text == "ana gave up on its “price” request to alfa after 1.0 s."
    assert found.cure.startswith("If alfa is only slow, let ana wait longer than 1.0 s.")
    assert [line for line in tapped(wire).summary().unexamined if "stuck" in line] == []


@pytest.mark.parametrize(
    ("ids", "cures"),
    [
        ([[b"\1\0\0\0"], [b"\2\0\0\0"]], []),
        ([[], []], ["In ana, set ZMQ_REQ_CORRELATE together with ZMQ_REQ_RELAXED."]),
    ],
)
def test_relaxed_client_that_retries_needs_request_ids(ids, cures):
    wire = Wire()
    near, far = wire.connect(ANA, "REQ", ALFA, "REP")
    for end, body in ((near, b"price"), (far, b"nine")):
        for request_id in ids:
            end.send(*request_id, b"", body)
            wire.wait(1)
    assert [found.cure for found in findings(idle(wire, 6))] == cures


def test_request_to_a_busy_rep_may_be_unread_when_its_client_leaves():
    wire = Wire()
    near, far = wire.connect(ANA, "DEALER", ALFA, "REP")
    for end, body in ((near, b"first"), (near, b"second"), (far, b"done")):
        end.send(b"", body)
    near.close()
    assert [one.is_doubtful for one in messages_of(wire)] == [False, True, False]


def test_rep_connected_to_two_clients_with_one_routing_id_is_not_blamed():
    wire = Wire()
    for address in (ANA, BIA):
        near, far = wire.tcp(ALFA, address, 5555)
        near.write(handshake("REP"))
        far.write(handshake("REQ", b"client"))
    far.send(b"", b"price")
    (found,) = findings(idle(wire, 6))
    assert found.cure.startswith("bia has the same routing id as ana.")
