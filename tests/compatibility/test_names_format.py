"""Today's program opens the data of commit 4441832d (`server.db` 8), and `server.db` 9 with its protected names.

`kill -9` left both folders. The second is the first, after ana had protected her name and got a private message.
It was also run by the release 0.4.0 (4b881d99, `server.db` 10), and then with `server.db` 11 and 12. With the
last, "duda" opened her name, "dudda" was withdrawn, and "eva" was created.
"""

import socket

import pytest

from coreto.client import Client, RefusedError
from coreto.commands.names.saved_codes import SavedCodes
from tests.compatibility.released_files import ran_here, unpacked

CODE = "kfm7-pqa3-zzt9-wec4"


@pytest.mark.parametrize(
    ("name", "code"),
    [("data-4441832d", ""), *((f"data-{name}", CODE) for name in ("format-9", "4b881d99", "format-11"))],
)
def test_old_data_folder_keeps_its_messages_and_protected_user_names(name, code, new_cluster, tmp_path):
    with new_cluster("--data", unpacked(name, tmp_path)) as cluster, Client(cluster.broker) as client:
        assert client.users() == ["ana", "bia", "caio"]
        assert client.protected_names() == (["ana"] if code else [])
        assert not client.ask("withdraw", user="bia")["withdrawn"]
        client.login("ana", code)
        assert [row.message for row in client.history(channel="geral")] == ["ação ✓", "sem o broker"]
        assert client.channel_topics() == {"geral": "avisos"}
        direct = [(row.message, row.private) for row in client.history(user="ana")]
        assert direct == [("aberta", False), *([("privada", True)] if code else [])]
        with pytest.raises(RefusedError) as refusal:
            client.publish("caio", "geral", "oi")
        assert refusal.value.rule == "muted"
        client.protect("bia")
        assert client.message("ana", "bia", "oi")["private"]
        assert cluster.end() == 0


def test_data_folder_keeps_its_opened_withdrawn_and_unused_names(new_cluster, tmp_path):
    with new_cluster("--data", unpacked("data-format-12", tmp_path)) as cluster, Client(cluster.broker) as client:
        assert (client.users(), client.protected_names()) == (["ana", "bia", "caio", "duda", "eva"], ["ana"])
        assert [row.message for row in client.history(user="duda")] == ["(private message)"]
        client.protect("eva")
        assert client.ask("withdraw", user="eva")["withdrawn"]
        assert cluster.end() == 0


@pytest.mark.parametrize(
    ("name", "users", "text"),
    [
        ("data-ffe3132c3", ["ana", "bia", "caio", "psi"], "nome aberto"),
        ("data-log-12", ["ana", "psi"], "(private message)"),
    ],
)
def test_entries_about_names_keep_the_rules_of_their_release(name, users, text, new_cluster, tmp_path):
    """The same steps with log formats 11 and 12: bia logged in twice, the teacher freed caio, and ana wrote to psi
    while her name was open, and then protected it again."""
    with new_cluster("--data", unpacked(name, tmp_path)) as cluster, Client(cluster.broker) as client:
        client.ask("withdraw", user="bia", name_code=CODE)
        assert client.users() == users
        client.login("ana", CODE)
        assert [row.message for row in client.history(user="ana", peer="psi")] == [text]
        assert cluster.end() == 0


def test_data_folder_from_release_0_3_0_keeps_its_user_names_and_name_codes(new_cluster, tmp_path):
    """ana and Lara have protected names, and Iara was locked out by Lara's. The teacher has freed bia's name and closed
    the class, and duda came after that. `kill -9` left the folder."""
    codes = {"ana": CODE, "bia": "abc2-def3-ghj4-kmn5", "Lara": "msg2-msg3-msg4-msg5"}
    data = unpacked("data-dcca0175", tmp_path)
    with new_cluster("--data", data) as cluster, Client(cluster.broker) as client:
        assert client.users() == ["Iara", "Lara", "ana", "bia", "caio", "duda"]
        assert client.protected_names() == ["Lara", "ana"]
        assert (client.channel_topics(), client.topic_authors()) == ({"geral": "avisos"}, {"geral": "caio"})
        for user, rule in (("ana", "name_protected"), ("Iara", "class_closed")):
            with pytest.raises(RefusedError) as refusal:
                client.publish(user, "geral", "oi")
            assert refusal.value.rule == rule
        ran_here("exec", "--data", data, "/class open")
        for user, code in codes.items():
            client.protect(user, code)
        for user in ("ana", "bia"):
            assert [(row.message, row.private) for row in client.history(user=user)] == [(f"nota de {user}", True)]
        assert client.publish("Iara", "geral", "voltei")["seq"] == 2
        client.login("joao")
        assert client.history(user="joao") == [], "a deleted channel had this name"
        ran_here("exec", "--data", data, f"/class confirm ana {client.claim('ana', codes['bia'])['digits']}")
        client.login("ana", codes["bia"])
        assert [row.message for row in client.history(user="ana")] == ["nota de ana"]
        assert cluster.end() == 0


def test_name_code_saved_by_release_0_3_0_is_still_found(tmp_path, monkeypatch):
    monkeypatch.setattr(socket, "gethostname", lambda: "laptop")
    (tmp_path / "4745e0aaaad8eead77f799962a3b27d1.code").write_text(CODE, "ascii")
    assert SavedCodes(tmp_path).code_of("ana") == CODE
