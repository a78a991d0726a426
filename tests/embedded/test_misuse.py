"""Forgotten closes, Ctrl-C, forks and threads: each works, or raises an error that names the cause."""

import gc
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
import zmq

from coreto import Client
from coreto.client import ClientError, ClosedError
from coreto.client.session_driver import SessionDriver
from tests.embedded.programs import SECONDS, interrupted, run_python
from tests.support.running import holdings
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def test_unclosed_clients_in_reference_cycles_free_their_sockets(local, ana, room):
    ana.publish("ana", room, "oi")
    before = holdings()
    for _round in range(10):
        cycle: list[object] = [client := Client(local.broker), messages := client.subscribe(channel=room, after=0)]
        cycle.append(cycle)
        assert messages.receive(SECONDS).message == "oi"
    del cycle, client, messages
    gc.collect()
    wait_until(lambda: holdings() <= before, "the sockets are closed")


@pytest.mark.parametrize("stride", [101, pytest.param(7, marks=pytest.mark.nightly("many more points"))])
@pytest.mark.filterwarnings("ignore::ResourceWarning")  # pyzmq's, for a socket that was being opened
def test_ctrl_c_at_any_point_in_the_first_receive_loses_no_message(ana, room, stride):
    ana.publish("ana", room, "oi")
    for step in range(1, 2000, stride):
        with ana.subscribe(channel=room, after=0) as messages:
            kept = interrupted(partial(messages.receive, SECONDS), step)
            if kept is None:
                break
            assert messages.receive(SECONDS).seq == 1
    assert step > 100


def test_interrupted_request_is_not_sent_later(local, ana, room, monkeypatch):
    with Client(local.broker, through="broker") as client:
        local.execute("kill broker")
        with monkeypatch.context() as patch:
            patch.setattr(SessionDriver, "wait", lambda *_: signal.default_int_handler(signal.SIGINT, None))
            with pytest.raises(KeyboardInterrupt):
                client.publish("ana", room, "interrupted")
        local.execute("restart broker")
        client.publish("ana", room, "next")
        assert [row.message for row in client.history(channel=room)] == ["next"]


def test_signal_handler_can_close_the_interrupted_client_but_not_use_it(local, monkeypatch):
    client = local.client()

    def handler(*_arguments):
        with pytest.raises(ClientError, match="signal handler"):
            client.users()
        client.close()
        return []

    monkeypatch.setattr(SessionDriver, "turn", handler)
    with pytest.raises(ClosedError):
        client.users()


def test_threads_share_a_client_and_a_subscription_until_it_is_closed(ana, room):
    messages, got = ana.subscribe(channel=room), []

    def read():
        for message in messages:
            got.append(message.seq)

    with ThreadPoolExecutor(6) as pool, ana:
        readers = [pool.submit(read) for _reader in range(2)]
        sent = [reply["seq"] for reply in pool.map(partial(ana.publish, "ana", room), "x" * 40)]
        wait_until(lambda: len(got) >= 40, "every message is read")
    assert [reader.result() for reader in readers] == [None, None]
    assert sorted(got) == sorted(sent) == list(range(1, 41))
    with pytest.raises(ClosedError, match="subscription or its client has been closed"):
        messages.receive()


def test_close_ends_the_request_of_another_thread():
    with zmq.Context() as context, context.socket(zmq.ROUTER) as mute, ThreadPoolExecutor() as pool:
        with Client(f"tcp://127.0.0.1:{mute.bind_to_random_port('tcp://127.0.0.1')}") as client:
            waiting = pool.submit(client.users)
            assert mute.poll(int(SECONDS * 1000))
        assert isinstance(waiting.exception(), ClosedError)


def test_closed_client_with_a_shared_context_reconnects(local, ana):
    with zmq.Context() as context, Client(local.broker, context=context) as client:
        client.close()
        assert client.users() == ana.users()


@pytest.mark.skipif(not hasattr(os, "fork"), reason="Windows has no fork")
def test_forked_child_can_use_the_client_and_exit_without_stopping_the_parents_cluster(tmp_path):
    program = """
        import os, sys
        from coreto import LocalCluster
        from coreto.client import ClientError

        cluster = LocalCluster(1)
        client = cluster.client()
        client.login("ana")
        messages = client.subscribe(user="ana")
        client.message("ana", "ana", "before")
        next(messages)
        files = set(cluster.data.rglob("server.db*"))
        if os.fork() == 0:
            client.message("ana", "ana", "child")
            try:
                cluster.execute("status")
            except ClientError as error:
                print(f"child receives {next(messages).message!r}; its error names the fork: {'fork' in str(error)}")
            sys.exit()
        print("exit status of the child:", os.wait()[1])
        print(f"parent receives {next(messages).message!r}")
        print("files are kept:", files == set(cluster.data.rglob("server.db*")))
        cluster.execute("restart s1")
        print("messages after a restart:", len(client.history(user="ana")))
    """
    assert run_python(tmp_path, "-Wignore::DeprecationWarning", "-c", program).splitlines() == [
        "child receives 'child'; its error names the fork: True",
        "exit status of the child: 0",
        "parent receives 'child'",
        "files are kept: True",
        "messages after a restart: 2",
    ]
    assert not list(tmp_path.glob("coreto-*"))


@pytest.mark.skipif(not hasattr(os, "fork"), reason="Windows has no fork")
def test_forked_child_does_not_hold_the_clusters_ports_or_folder_lock(tmp_path):
    program = """
        import os, socket
        from coreto import LocalCluster

        ours, theirs = socket.socketpair()
        socket.setdefaulttimeout(60)
        with LocalCluster(1, data="chat") as cluster:
            if os.fork() == 0:
                ours.close()
                theirs.send(b"forked")
                os._exit(len(theirs.recv(1)))
            print(ours.recv(6).decode(), os.get_blocking(ours.fileno()))
            cluster.execute("kill s1")
            cluster.execute("restart s1")
        with LocalCluster(1, data="chat", base_port=int(cluster.broker.rpartition(":")[2])) as again:
            print(again.client().users())
        ours.close()
        print(os.wait()[1])
    """
    assert run_python(tmp_path, "-Wignore::DeprecationWarning", "-c", program) == "forked True\n[]\n0\n"
