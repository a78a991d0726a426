"""Programs that were written for 048bf916 keep working; where a later release contradicts it, with `--older-forms`."""

import json
import os

import pytest
import zmq

from coreto.cli.launch.dialects import chosen_dialect
from coreto.cli.parser import parse
from coreto.client import Client
from coreto.journal.file import read_journal
from coreto.net.sockets import connected_socket
from coreto.wire.publication import read_publication
from tests.compatibility.released_files import ran
from tests.support.ports import free_base_port
from tests.support.program import run, start
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


@pytest.fixture
def folder(monkeypatch, tmp_path):
    for name in [name for name in os.environ if name.startswith("CORETO_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("CORETO_LANG", "en")
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.parametrize("command", [["export", "lines"], ["diagram"]])
@pytest.mark.parametrize("way", ["flag", "variable", "file"])
def test_channel_setting_filters_a_journal_in_compatibility_mode(folder, monkeypatch, command, way):
    (folder / "coreto.toml").write_text(f'channel = "geral"\nolder-forms = {str(way == "file").lower()}\n')
    if way == "variable":
        monkeypatch.setenv("CORETO_OLDER_FORMS", "1")
    assert parse([*command, "run.jsonl", *["--older-forms"] * (way == "flag")]).channel == "geral"


def test_empty_dialect_file_is_accepted_with_a_warning(folder, capsys):
    (folder / "mine.toml").write_text("# nothing yet\n")
    assert chosen_dialect(parse(["up", "--dialect", "mine.toml"])) is None
    assert capsys.readouterr().err == "The dialect mine.toml is empty, so it translates nothing.\n"


def test_dialect_file_with_a_useless_entry_is_accepted_only_in_compatibility_mode(folder, capsys):
    (folder / "mine.toml").write_text("[requests.keys]\napelido = 'user'\nidade = 'age'\n")
    with pytest.raises(SystemExit):
        parse(["up", "--dialect", "mine.toml"])
    assert "mine.toml:3" in capsys.readouterr().err
    assert chosen_dialect(parse(["up", "--dialect", "mine.toml", "--older-forms"])).requests.keys["apelido"] == "user"


@pytest.mark.parametrize("flags", [(), ("--older-forms",)])
def test_journal_has_one_line_per_event_only_in_compatibility_mode(tmp_path, flags):
    path = tmp_path / "run.jsonl"
    ran("play", "S33-everybody-dead", "--to-the-end", "--journal", path, *flags)
    lines = [json.loads(line) for line in path.read_text("utf-8").splitlines()[1:]]
    assert (len(lines) == len(read_journal(path)[1])) == bool(flags)


def test_headless_cluster_has_no_web_interface_in_compatibility_mode(new_cluster):
    cluster = new_cluster("--ephemeral", "--servers", "1", "--older-forms")
    cluster.begin()
    cluster.wait_ready()
    assert "#k=" not in json.dumps(cluster.ready)


def test_service_log_shows_the_web_address_without_the_teachers_key():
    with start("up", "--no-repl", "--ephemeral", "--servers", "1", "--base-port", str(free_base_port())) as service:
        try:
            line = next(line for line in service.stderr if "http://" in line)
        finally:
            service.terminate()
            rest = service.communicate()
    assert "coreto exec page" in line
    assert "k=" not in line + "".join(rest)


@pytest.mark.parametrize("flags", [(), ("--processes",)])
def test_channel_changes_are_published_as_numbered_messages_in_compatibility_mode(
    new_cluster, context, tmp_path, flags
):
    """A window of 048bf916 marks every publication without a number as not confirmed."""
    cluster = new_cluster("--data", tmp_path / "data", "--servers", "1", "--older-forms", *flags)
    cluster.begin()
    cluster.wait_ready()
    with Client(cluster.broker) as client, connected_socket(context, zmq.SUB, cluster.proxy) as window:
        window.subscribe(b"")
        client.login("ana")
        client.create_channel("sala", "ana")
        wait_until(lambda: client.publish("ana", "sala", "oi") and window.poll(100), "the subscription")
        lines = "/join sala\n/topic prova\n/rename turma\nfim\n"
        assert run("up", "--data", tmp_path / "data", "--user", "ana", "--lang", "en", commands=lines).returncode == 0
        heard = []
        while "fim" not in heard:
            assert window.poll(30_000)
            if (frames := window.recv_multipart())[0] != b"servers":
                item = read_publication(*frames)
                assert item.seq > 0, item
                heard.append(item.message)
    assert heard[-3:-1] == [
        "* ana changed the topic to: prova",
        "* ana renames this channel to turma: type /join turma",
    ]
