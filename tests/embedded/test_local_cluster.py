"""`LocalCluster`."""

import gc
import signal
import sys
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
import zmq

from coreto import LocalCluster
from coreto.client import ClientError, ClosedError, RefusedError
from tests.embedded.programs import SECONDS, run_python
from tests.support.plain import PlainClient
from tests.support.ports import free_base_port
from tests.support.running import holdings
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def port_of(cluster):
    return int(cluster.broker.rpartition(":")[2])


def test_two_clusters_are_separate_and_leave_nothing_behind(capfd):
    before, handlers = holdings(), [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)]
    with LocalCluster(1) as one, LocalCluster(1) as other:
        client = one.client()
        one.execute("login ana")
        assert (client.users(), other.client().users()) == (["ana"], [])
        assert [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)] == handlers
    wait_until(lambda: holdings() <= before, "every thread and file is closed")
    assert not one.data.exists()
    assert capfd.readouterr() == ("", "")
    for call in (one.client, client.users, lambda: one.execute("status")):
        with pytest.raises(ClosedError):
            call()
    one.close()


def test_unclosed_cluster_runs_while_its_subscription_is_referenced():
    cluster = LocalCluster(1)
    cluster.execute("message ana oi", user="ana")
    folder, messages = cluster.data, cluster.client().subscribe(user="ana", after=0)
    del cluster
    gc.collect()
    assert messages.receive(SECONDS).message == "oi"
    del messages
    gc.collect()
    wait_until(lambda: not folder.exists(), "the cluster has stopped")


def test_embedded_cluster_locks_its_data_folder_and_keeps_it_after_closing(tmp_path):
    with LocalCluster(1, data=tmp_path / "chat") as cluster:
        with pytest.raises(ClientError, match="Another cluster is using the folder"):
            LocalCluster(data=cluster.data)
        cluster.execute("login ana")
    with LocalCluster(1, data=str(cluster.data)) as again:
        assert again.client().users() == ["ana"]


def test_embedded_cluster_refuses_a_data_folder_with_unrelated_files(tmp_path):
    (tmp_path / "notes on --data.txt").touch()
    with pytest.raises(ClientError, match=r"contains other files \(notes on --data.txt\).* with `data`"):
        LocalCluster(data=tmp_path)


@pytest.mark.parametrize("wrong", [{"servers": 0}, {"servers": 10}, {"servers": "3"}, {"base_port": 70_000}])
def test_embedded_cluster_rejects_out_of_range_arguments(wrong):
    with pytest.raises(ValueError, match=next(iter(wrong))):
        LocalCluster(**wrong)


def test_busy_port_is_an_error_if_set_explicitly_and_skipped_if_picked_automatically(local, monkeypatch):
    monkeypatch.setattr("coreto.net.sockets.REBIND_SECONDS", 0.0)
    with pytest.raises(ClientError, match=r"in use.*base_port"):
        LocalCluster(1, base_port=port_of(local))
    found = iter([port_of(local), free := free_base_port()])
    monkeypatch.setattr("coreto.embedded.cluster_thread._claim_free_ports", lambda _claims: next(found))
    with LocalCluster(1) as cluster:
        assert port_of(cluster) == free


def test_raw_sockets_can_connect_to_a_local_cluster(local, ana, room):
    with zmq.Context() as context, context.socket(zmq.SUB) as listener:
        listener.linger = 0
        listener.connect(local.proxy)
        listener.subscribe(room)
        wait_until(lambda: ana.publish("ana", room, "oi") and listener.poll(100), "a publication arrives")
        with closing(PlainClient(context, local.servers["s2"])) as server:
            assert server.ask("status")["name"] == "s2"
        with closing(PlainClient(context, local.reference)) as reference:
            wait_until(lambda: len(reference.ask("list")["list"]) == 3, "the reference lists the servers")


def test_embedded_cluster_execute_returns_the_commands_result(local, room):
    assert local.execute(f"publish {room} oi", user="bia")["message"]["seq"] == 1


def test_log_command_lists_the_events_caused_by_earlier_commands(local):
    local.execute("kill s1")
    local.execute("restart s1")
    texts = [row["text"] for row in local.execute("log")["rows"]]
    assert "s1 is down: it was killed on purpose" in texts
    assert len(local.execute("log 1")["rows"]) == 1


def test_search_and_unread_commands_work_in_an_embedded_cluster_with_no_open_channel(local, ana, room):
    ana.login("dora")
    ana.mark_place("dora", room, joined=True)
    ana.publish("ana", room, "needle")
    assert [message["place"] for message in local.execute("search needle")["messages"]] == [room]
    assert local.execute("unread", user="dora")["rows"] == [{"place": room, "unread": 1, "mentions": 0}]
    assert {"channel": room, "joined": True, "unread": 1} in local.execute("channels", user="dora")["rows"]
    assert "ana" in [row["user"] for row in local.execute("who", user="dora")["rows"]]


def test_embedded_cluster_still_runs_commands_after_the_main_thread_exits(tmp_path):
    program = """
        import threading
        from coreto import LocalCluster

        def ask():
            threading.main_thread().join()
            print(len(cluster.execute("servers")["rows"]))

        cluster = LocalCluster(1)
        threading.Thread(target=ask).start()
    """
    assert run_python(tmp_path, "-c", program) == "1\n"


@pytest.mark.parametrize(
    ("library", "module", "question"),
    [("gevent", "gevent.monkey", "is_module_patched"), ("eventlet", "eventlet.patcher", "is_monkey_patched")],
)
def test_embedded_cluster_refuses_to_start_under_green_threads(monkeypatch, library, module, question):
    monkeypatch.setitem(sys.modules, module, SimpleNamespace(**{question: lambda _module: True}))
    with pytest.raises(ClientError, match=f"{library} has replaced"):
        LocalCluster(1)


def test_embedded_cluster_refuses_to_start_if_time_is_frozen(monkeypatch):
    monkeypatch.setattr("coreto.embedded.patched_python.time", SimpleNamespace(monotonic=lambda: 1.0, sleep=time.sleep))
    with pytest.raises(ClientError, match="freezegun"):
        LocalCluster(1)


@pytest.mark.parametrize(("line", "cause"), [("kill s9", "s9"), ("kil s1", "/kill"), ("message ana oi", "user=")])
def test_embedded_cluster_execute_raises_an_error_that_explains_a_failed_command(local, line, cause):
    with pytest.raises(RefusedError, match=cause):
        local.execute(line)
