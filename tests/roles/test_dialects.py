"""Every role that answers does it in the dialect it was started with (protocol.md §4, 7)."""

import msgpack
import pytest

from coreto.core.settings import DEFAULTS, Settings
from coreto.launcher.config.dialects import join_dialects
from coreto.roles.broker import BrokerRole
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import Shared
from coreto.roles.server import ServerAddresses, ServerRole
from coreto.texts import Catalogue
from tests.support.logs import bootstrap_record
from tests.support.plain import PlainClient
from tests.support.raw import RawClient
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

CATALOGUE = Catalogue("en")
TOO_MANY = (b"", *[b"part"] * 9)


@pytest.fixture(params=[True, False], ids=["wide", "narrow"])
def settings(request):
    return Settings(dialect=join_dialects(["wide"], None)) if request.param else DEFAULTS


def test_reference_answers_in_the_chosen_dialect(context, launch, tmp_path, connect, settings):
    address = free_address()
    launch(ReferenceRole(Shared(context, CATALOGUE, settings=settings), [address], tmp_path))
    client = connect(address)
    client.ask("rank", user="s1", address="tcp://127.0.0.1:1")
    listed = client.ask("list")
    assert client.envelope.get("success", False) is (settings.dialect is not None)
    assert ("lista" in listed) is (settings.dialect is not None)


def test_broker_answers_in_the_chosen_dialect(context, launch, settings):
    address = free_address()
    launch(BrokerRole(Shared(context, CATALOGUE, settings=settings), [address], ["inproc://back"]))
    assert_refused(context, address, settings)


def test_broker_of_external_servers_answers_in_the_chosen_dialect(context, launch, settings):
    address = free_address()
    backs = ["inproc://back"]
    launch(BrokerRole(Shared(context, CATALOGUE, settings=settings), [address], [], external_backends=backs))
    assert_refused(context, address, settings)


def assert_refused(context, address, settings):
    with RawClient(context, address) as client:
        envelope = msgpack.unpackb(client.exchange(*TOO_MANY)[-1])
    assert envelope["data"]["status"] == "erro"
    assert ("success" in envelope) is (settings.dialect is not None)


@pytest.mark.parametrize("born", [True, False], ids=["born", "blank"])
def test_server_answers_in_the_chosen_dialect(context, launch, tmp_path, settings, born):
    places = ServerAddresses(
        ["tcp://127.0.0.1:*"], "tcp://127.0.0.1:*", "inproc://reference", "inproc://backend", "inproc://xsub",
        {"s1": "inproc://peer/s1"},
    )  # fmt: skip
    shared = Shared(context, CATALOGUE, settings=settings)
    role = launch(
        ServerRole("s1", shared, places, tmp_path, bootstrap_record() if born else None, cluster_size=0 if born else 2)
    )
    with PlainClient(context, role.address) as client:
        if born:
            wait_until(lambda: client.ask("login", user="ana")["status"] == "sucesso", "a login")
        else:
            client.ask("users")
        assert client.envelope.get("success") is (born if settings.dialect else None)
