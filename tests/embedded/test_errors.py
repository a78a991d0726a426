"""The library's errors speak to a programmer."""

import pickle

import pytest

import coreto
from coreto import (
    ArgumentError,
    Client,
    ClientError,
    ClosedError,
    LocalCluster,
    RefusedError,
    TimedOutError,
    UnreachableError,
)
from coreto.client.chat import NetworkChat
from coreto.commands.written_files import write_parts
from coreto.core.client.session import Session
from coreto.core.settings import Settings
from tests.embedded.programs import run_python
from tests.support.ports import free_base_port

pytestmark = pytest.mark.processes


def test_non_numeric_deadline_raises_immediately():
    with pytest.raises(ArgumentError, match="client_deadline"):
        Client("localhost:1", settings=Settings(client_deadline="3"))


def test_client_takes_a_cluster_or_an_address_without_a_scheme():
    with LocalCluster(1) as cluster:
        client = Client(cluster)
        client.login("ana")
        with Client(cluster.broker.replace("tcp://127.0.0.1", "localhost")) as other:
            assert other.users() == ["ana"]
    for call in (client.users, lambda: Client(cluster)):
        with pytest.raises(ClosedError):
            call()


@pytest.mark.parametrize(
    "arguments",
    [
        *({"address": address} for address in (None, 5555, "", "localhost", "a:0", "a:65536", "http://a:1", "a b:1")),
        {"reference": "nowhere"},
        {"through": "proxy"},
        {"timestamp": "now"},
        {"name": "ana"},
        {"settings": {}},
        {"context": "shared"},
    ],
    ids=str,
)
def test_invalid_client_argument_raises_immediately(arguments):
    (name,) = arguments
    with pytest.raises(ArgumentError, match=f"`{name}`"):
        Client(**{"address": "localhost:5555"} | arguments)


@pytest.mark.parametrize("address", ["tcp://[::1]:5555", "tcp://127.0.0.1:0;sala_1.lan:5555", "inproc://a", "ipc://a"])
def test_valid_zeromq_address_is_unchanged(address):
    assert Client(address).address == address


def test_invalid_method_argument_raises_and_leaves_the_client_usable(local, ana, room):
    for name, call in (
        ("text", lambda: ana.publish("ana", room, 7)),
        ("text", lambda: ana.message("ana", "ana", "x" * 100_000)),
        ("channel", lambda: ana.publish("ana", object(), "oi")),
        ("user", lambda: ana.protect(7)),
        ("limit", lambda: ana.history(channel=room, limit=-1)),
        ("after", lambda: ana.history(channel=room, after="3")),
        ("id", lambda: ana.publish("ana", room, "oi", id=7)),
        ("channel", lambda: ana.history(channel=[room])),
        ("peer", lambda: ana.history(user="ana", peer=["bia"])),
        ("user", lambda: ana.subscribe(user=["ana", "bia"])),
        ("progress", lambda: ana.search("ana", "oi", progress=True)),
        ("timeout", lambda: ana.subscribe(channel=room).receive("1")),
        ("command", lambda: local.execute(None)),
        ("data", lambda: LocalCluster(data=7)),
    ):
        with pytest.raises(ValueError, match=f"`{name}`") as caught:
            call()
        assert isinstance(caught.value, ClientError)
    ana.publish("ana", room, "oi")
    assert len(ana.history(channel=room, after=0.0, limit=None)) == 1


@pytest.mark.parametrize("service", ["publish", "message"])
def test_retry_with_the_errors_request_id_stores_the_message_once(ana, room, monkeypatch, service):
    target = room if service == "publish" else "ana"
    conversation = {"channel": room} if service == "publish" else {"user": "ana"}
    send = getattr(ana, service)
    on_answer = Session.on_answer

    def lose_confirmation(session, token, _data, now, **options):
        on_answer(
            session, token, {"status": "erro", "code": "unknown", "rule": "unknown", "final": True}, now, **options
        )

    with monkeypatch.context() as patch:
        patch.setattr(Session, "on_answer", lose_confirmation)
        with pytest.raises(RefusedError) as caught:
            send("ana", target, room)
    error = caught.value
    assert error.code == "unknown"
    assert f"done so. Retry with `id={error.id!r}`" in str(error)
    send("ana", target, room, id=error.id)
    assert [message.id for message in ana.history(**conversation) if message.message == room] == [error.id]


def test_unreachable_error_suggests_a_python_argument_in_the_api_and_a_flag_in_the_cli(monkeypatch):
    monkeypatch.setattr("coreto.client.client.CONNECT_SECONDS", 0.0)
    nobody = f"tcp://127.0.0.1:{free_base_port()}"
    with Client(nobody) as client, pytest.raises(UnreachableError, match=r"another `address`\.$"):
        client.users()
    with (
        NetworkChat(broker=nobody, proxy=nobody, reference="") as chat,
        pytest.raises(UnreachableError, match="--host"),
    ):
        chat.users()


def test_timeout_exception_subclasses_timeout_error_and_survives_pickling(ana, room):
    with pytest.raises(TimeoutError) as caught:
        ana.subscribe(channel=room).receive(0)
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (type(copy), str(copy), copy.code) == (TimedOutError, str(caught.value), "timeout")


def test_timeout_during_an_export_is_not_blamed_on_the_file(tmp_path):
    def pages():
        yield "first page"
        raise TimedOutError("No reply.")

    with pytest.raises(TimedOutError):
        write_parts(tmp_path / "export.txt", pages())


def test_package_exports_every_error():
    errors = [name for name in coreto.client.__all__ if name.endswith("Error")]
    assert [getattr(coreto, name) for name in errors] == [getattr(coreto.client, name) for name in errors]


@pytest.mark.parametrize(
    ("variable", "words"), [("CORETO_LANG", "deve ter um host"), ("LC_MESSAGES", "must be a host")]
)
def test_errors_are_in_english_unless_coreto_lang_is_set(tmp_path, monkeypatch, variable, words):
    monkeypatch.delenv("CORETO_LANG", raising=False)
    monkeypatch.setenv(variable, "pt_BR")
    program = """
        import coreto
        try:
            coreto.Client("")
        except coreto.ArgumentError as error:
            print(ascii(str(error)))
    """
    assert words in run_python(tmp_path, "-c", program)
