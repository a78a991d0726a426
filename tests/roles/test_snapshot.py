"""A real server joins a long chat: it gets a snapshot, and answers from it, also after `kill -9`."""

import sqlite3
from contextlib import closing

from coreto.benchmark.load import LoadGenerator, publications
from coreto.core.settings import DEFAULTS
from tests.support.cluster import Cluster
from tests.support.plain import PlainClient
from tests.support.ports import free_base_port
from tests.support.roles import Role
from tests.support.waiting import wait_applied, wait_until

MESSAGES = DEFAULTS.snapshot_behind + 500


def test_new_server_installs_a_snapshot_and_serves_the_whole_history(tmp_path, context):
    with Cluster(tmp_path, "--data", tmp_path / "first", "--servers", "1") as cluster:
        with PlainClient(context, cluster.broker) as client:
            client.write("login", user="ana")
            client.write("channel", channel="geral")
            first = client.write("publish", user="ana", channel="geral", message="a primeira", id="once")
        LoadGenerator(context, cluster.broker, publications("ana", "geral", 20), window=500, total=MESSAGES).run()
        address = f"tcp://127.0.0.1:{free_base_port()}"
        flags = ("--name", "late", "--data", tmp_path / "late", "--base-port", str(cluster.base_port), "--lang", "en")
        for said in ("has installed the snapshot", "is listening on"):
            with closing(Role(tmp_path, "late", "server", "--bind", address, *flags)) as late:
                late.wait_said(said)
                wait_applied([cluster.servers[0].address, address])
                with PlainClient(context, address) as client:
                    oldest = client.write("history", channel="geral", after=0, limit=1, level="local")["messages"]
                    newest = client.write("history", channel="geral", limit=1, level="local")["messages"]
                assert (oldest[0]["index"], oldest[0]["message"]) == (first["index"], "a primeira")
                assert newest[0]["seq"] == MESSAGES + 1
        assert late.errors().count("is getting a snapshot from s1") == 1
    with closing(sqlite3.connect(next((tmp_path / "late").rglob("server.db")))) as file:
        assert file.execute("SELECT name FROM sqlite_schema WHERE name LIKE '%staged%'").fetchall() == []
        assert file.execute("SELECT position FROM requests WHERE id = 'once'").fetchall() == [(first["index"],)]


def test_server_rebuilds_a_corrupt_table_from_its_log_without_losing_history(tmp_path, context):
    flags = ("--data", tmp_path / "data", "--servers", "1", "--lang", "en")
    with Cluster(tmp_path, *flags) as cluster, PlainClient(context, cluster.broker) as client:
        client.write("login", user="ana")
        client.write("channel", channel="prova")
        client.write("publish", user="ana", channel="prova", message="first")
    with closing(sqlite3.connect(next((tmp_path / "data").rglob("server.db")))) as file, file:
        file.execute("INSERT OR REPLACE INTO topics VALUES ('channel', 'prova', 0, 1, 0.0)")
    with Cluster(tmp_path, *flags) as cluster, PlainClient(context, cluster.broker) as client:
        client.write("publish", user="ana", channel="prova", message="second")
        assert [row["message"] for row in client.write("history", channel="prova")["messages"]] == ["first", "second"]
        wait_until(lambda: "s1 is rebuilding its tables from its log" in cluster.errors(), "the notice")
