"""Codes, repeated writes and Coreto's own services wait until the connection's servers are known."""

import pytest

from coreto.core.broker.served_cluster import REPLACE_AFTER
from coreto.core.client.identity import GREETING_TOKEN, TRUST_SECONDS, ClusterCode, Identity, Outgoing

PLAIN = Outgoing(b"1", "publish", {"user": "ana"})
WITH_CODE = PLAIN._replace(data={"user": "ana", "name_code": ClusterCode("secret", "one")})
AS_SENT = PLAIN._replace(data={"user": "ana", "name_code": "secret"})
REPEATED = PLAIN._replace(is_repeated_write=True)
PLACES = Outgoing(b"2", "places", {}, needs_coreto=True)
STUDENTS = {"users": []}
STRANDED = {"status": "erro", "code": "unknown"}


def coretos(cluster="one"):
    return {"epoch_id": f"{cluster}-s1", "entrances": {"cluster": cluster}}


def greet(identity, request, reply, now=0.0):
    assert identity.admit(request, now).token == GREETING_TOKEN
    identity.on_reply(b"1", reply)
    return identity.on_greeted(reply, now)


@pytest.fixture
def known():
    identity = Identity()
    assert identity.admit(PLAIN, 0.0) == PLAIN
    identity.on_reply(b"1", coretos())
    return identity


@pytest.mark.parametrize(
    ("request_", "reply", "sent", "failures"),
    [
        (WITH_CODE, coretos(), [AS_SENT], []),
        (WITH_CODE, coretos("two"), [PLAIN], []),
        (WITH_CODE, STUDENTS, [PLAIN], []),
        (WITH_CODE, STRANDED, [], ["no_coordinator"]),
        (AS_SENT, coretos("two"), [AS_SENT], []),
        (AS_SENT, STUDENTS, [PLAIN], []),
        (REPEATED, coretos(), [REPEATED], []),
        (REPEATED, STUDENTS, [], []),
        (REPEATED, STRANDED | {"final": True}, [], []),
        (PLACES, coretos(), [PLACES], []),
        (PLACES, STUDENTS, [], ["unsupported"]),
    ],
)
def test_greeting_on_a_new_connection_decides_what_is_sent(request_, reply, sent, failures):
    release = greet(Identity(), request_, reply)
    assert (release.requests, [error["code"] for _token, error in release.failures]) == (sent, failures)


def test_busy_connection_needs_no_further_greeting(known):
    for second in range(60):
        assert known.admit(WITH_CODE, second) == AS_SENT
        known.on_reply(b"1", {"epoch_id": "one-s1"})


@pytest.mark.parametrize("reply", [STRANDED, STUDENTS, {"epoch_id": "two-s1"}])
def test_code_waits_again_after_a_sign_of_other_servers(known, reply):
    known.on_reply(b"1", reply)
    assert greet(known, WITH_CODE, coretos("two")).requests == [PLAIN]


def test_code_waits_again_before_the_broker_could_have_changed_clusters(known):
    assert TRUST_SECONDS < REPLACE_AFTER
    assert greet(known, WITH_CODE, coretos("two"), now=TRUST_SECONDS).requests == [PLAIN]


def test_unanswered_write_is_not_repeated_to_servers_swapped_behind_the_broker(known):
    assert known.admit(PLAIN, 1.0) == PLAIN
    assert greet(known, REPEATED, STUDENTS, now=2.0).requests == []


def test_held_requests_share_one_greeting():
    identity = Identity()
    assert identity.admit(PLACES, 0.0).token == GREETING_TOKEN
    assert identity.admit(WITH_CODE, 0.1) is None
    identity.on_reply(b"1", coretos())
    assert identity.on_greeted(coretos(), 0.2).requests == [PLACES, AS_SENT]
