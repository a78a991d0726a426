"""The dialect `wide` of a whole program, asked for by flag, environment and file (protocol.md §4, 7)."""

import msgpack
import pytest

from tests.support import program
from tests.support.raw import RawClient

TOO_MANY = (b"", *[b"part"] * 9)


def assert_wide(client, user):
    """Whatever is asked is answered with `success`, the lists and texts at top level, and `lista`."""
    client.write("login", user=user)
    assert_says(client, success=True)
    client.write("channel", channel=f"canal-{user}")
    for service in ("users", "channels"):
        data = client.ask(service)
        assert_says(client, success=True)
        assert client.envelope[service] == data[service] == data["lista"] != []
    assert client.ask("publish", user=user, channel="nenhum", message="oi")["status"] == "erro"
    assert_says(client, success=False)
    assert client.envelope["message"] == client.envelope["data"]["message"] != ""


def assert_narrow(client, user):
    """What is asked is answered without any of that."""
    client.write("login", user=user)
    assert not {"success", "lista"} & {*client.envelope, *client.envelope["data"]}
    assert "lista" not in client.ask("users")
    assert not {"success", "users"} & set(client.envelope)


def assert_says(client, success):
    assert (client.envelope["success"], client.envelope["data"]["success"]) == (success, success)


@pytest.mark.parametrize("how", [[], ["--processes"]], ids=["threads", "processes"])
def test_wide_flag_adds_a_success_field_to_the_answers_on_every_port(new_cluster, connect, context, how):
    with new_cluster("--ephemeral", "--wide", *how) as cluster:
        assert_wide(connect(cluster.broker), "ana")
        for server in cluster.servers:
            assert_wide(connect(server.address), f"de-{server.name}")
        with RawClient(context, cluster.broker) as raw:
            refused = msgpack.unpackb(raw.exchange(*TOO_MANY)[-1])
        assert (refused["success"], refused["data"]["success"]) == (False, False), "what the broker refuses itself"
        reference = connect(cluster.reference)
        assert reference.ask("list")["lista"]
        assert_says(reference, success=True)
        assert cluster.end() == 0


@pytest.mark.parametrize(
    "how",
    [[], pytest.param(["--processes"], marks=pytest.mark.nightly("CI runs this on threads"))],
    ids=["threads", "processes"],
)
def test_answers_have_no_success_field_by_default(new_cluster, connect, how):
    with new_cluster("--ephemeral", *how) as cluster:
        assert_narrow(connect(cluster.broker), "ana")
        assert_narrow(connect(cluster.servers[0].address), "bia")
        assert cluster.end() == 0


@pytest.mark.parametrize("how", ["environment", "file"])
def test_wide_flag_can_be_set_by_an_environment_variable_or_the_settings_file(
    new_cluster, tmp_path, connect, monkeypatch, how
):
    variable = {"CORETO_WIDE": "1"} if how == "environment" else {"CORETO_CONFIG": str(tmp_path / "coreto.toml")}
    (tmp_path / "coreto.toml").write_text("wide = true\n", "utf-8")
    real = program.environment()
    monkeypatch.setattr("tests.support.cluster.environment", lambda: real | variable)
    with new_cluster("--ephemeral", "--servers", "1") as cluster:
        assert_wide(connect(cluster.broker), "ana")
        assert cluster.end() == 0
