"""Whatever happens to the NATS stream, there is one history, the cause is named, and a way out keeps the messages."""

import io
import socket
import subprocess
from types import SimpleNamespace

import pytest
from nats.aio.client import ServerVersion

from coreto.faults.roles import Kill, Restart
from coreto.journal.events import Halted, StreamTrouble
from coreto.launcher.config.addresses import NATS, Addresses
from coreto.launcher.jetstream.nats import OWN, LogStream, NatsError, check_client, end_orphans
from coreto.launcher.jetstream.nats_server import NatsServer, find_program
from coreto.net.nats_address import read_addresses, without_logins
from coreto.net.role_commands import Mark, encode_command
from coreto.roles.jetstream.client import PatientClient
from coreto.roles.jetstream.offline import RUNNING, NoStreamError
from coreto.roles.jetstream.problems import REPORT_DELAYS, ProblemFilter
from coreto.texts import Sentence
from tests.support.advice import advised, follow
from tests.support.nats import Nats
from tests.support.nats_chat import SECONDS, chat, refusal
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.ports import accepts, free_base_port, free_port
from tests.support.tools import needs
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

with_nats = needs("nats-server")


def after_following(run_cli, data, commands):
    """Run the advised commands; return the history of the next start, and what the commands said."""
    said = "".join(follow(run_cli, command).stderr for command in commands)
    with chat(data, servers=1) as again:
        return again.history(), said


@pytest.fixture(autouse=True)
def _short_delays(monkeypatch):
    """A single NATS server holds no elections, so a problem that it reports will last."""
    monkeypatch.setattr("coreto.roles.jetstream.offline.RUNNING", RUNNING._replace(otherwise=0.5))
    monkeypatch.setitem(REPORT_DELAYS, "stream_gap", 1.0)


@pytest.fixture
def data(tmp_path):
    return tmp_path / "data"


@pytest.fixture
def nats(tmp_path):
    with Nats(tmp_path) as server:
        yield server


@with_nats
def test_nats_stream_rolled_back_to_an_old_copy_is_reported_and_no_message_is_lost(nats, data):
    with chat(data, nats.url) as one:
        one.write("old")
        one.control.ask(Kill("s3"))
        one.write("old too")
        older = nats.copy("older")
        one.write("acknowledged")
        one.wait_stored("s1", "s2")
        newer = nats.copy("newer")
        nats.restore(older)
        one.control.ask(Restart("s3"))  # it has the highest rank, and nothing tells it that the stream is old
        one.wait_told("runs on an older copy")
        assert [type(warning) for warning in one.control.in_force().warnings] == [StreamTrouble]
        nats.restore(newer)
        one.wait_told("is working again")
        one.write("new")
        assert one.history() == ["old", "old too", "acknowledged", "new"]
        assert "reset" not in " ".join(one.notices)


@with_nats
def test_cluster_refuses_an_outdated_nats_stream_and_recovers_from_server_files(nats, data, run_cli):
    with chat(data, nats.url) as one:
        one.write("old")
        one.control.ask(Kill("s3"))
        one.write("old too")
        older = nats.copy("older")
        one.write("acknowledged")
        one.wait_stored("s1", "s2")
        wait_until(lambda: _has_stored(one, "s2", b"acknowledged"), "s2 has written its log", SECONDS)
    nats.restore(older)
    commands = advised(refusal(data), "NATS has lost messages, or runs on an older copy", FOLDER=data)
    kept = run_cli("reset", "s1", "s2", "--yes", "--data", data).stderr
    assert advised(kept, "may have the only copy of the last messages") == commands
    history, said = after_following(run_cli, data, commands)
    assert history == ["old", "old too", "acknowledged"]
    assert "is gone, or older than" in said


def _has_stored(one, name, text):
    return any(text in file.read_bytes() for file in one.cluster.folder.server(name).glob("server.db*"))


@with_nats
def test_deleted_nats_stream_is_reported_and_not_recreated(nats, data, run_cli):
    with chat(data, nats.url, servers=1) as one:
        one.write("kept")
        nats.operate(lambda jetstream, config: jetstream.delete_stream(config.name))
        one.wait_told("no longer has the stream")
        wait_until(lambda: _has_stored(one, "s1", b"kept"), "s1 has written its log", SECONDS)
    commands = advised(refusal(data, servers=1), "NATS no longer has the stream", FOLDER=data)
    assert nats.operate(lambda jetstream, _config: jetstream.streams_info()) == []
    assert after_following(run_cli, data, commands)[0] == ["kept"]


@with_nats
def test_only_the_server_that_needs_an_entry_deleted_from_nats_halts(nats, data, run_cli):
    with chat(data, nats.url) as one:
        one.write("first")
        with pytest.raises(Exception, match="not permitted"):
            nats.operate(lambda jetstream, config: jetstream.purge_stream(config.name))
        one.control.ask(Kill("s3"))
        one.write("second", "third")
        one.wait_stored("s1", "s2")
        nats.operate(lambda jetstream, config: jetstream.update_stream(config, max_msgs=2, discard="old"))
        one.wait_told("has lost messages")
        one.control.ask(Restart("s3"))
        one.wait_told("s3 stopped for good")
        assert [event.reason for event in one.control.events() if isinstance(event, Halted)] == ["stream_gap"]
        one.write("fourth")
        assert one.history() == ["first", "second", "third", "fourth"]
    commands = advised(" ".join(one.notices), "so a server that lacks it cannot go on", FOLDER=data)
    assert advised(" ".join(one.notices), "so new or wiped servers cannot copy the log", FOLDER=data) == commands
    assert after_following(run_cli, data, commands)[0] == ["first", "second", "third", "fourth"]


@with_nats
def test_clean_shutdown_saves_the_latest_nats_log_entries_to_disk(nats, data):
    with chat(data, nats.url, servers=1) as one:
        one.write("last words")
    assert _has_stored(one, "s1", b"last words")


@with_nats
def test_messages_are_recovered_after_another_program_has_written_to_the_stream(nats, data, run_cli):
    with chat(data, nats.url, servers=1) as one:
        one.write("kept")
        wait_until(lambda: _has_stored(one, "s1", b"kept"), "s1 has written its log", SECONDS)
        nats.operate(lambda jetstream, config: jetstream.publish(config.subjects[0], b"of another program"))
        one.wait_told("stopped for good")
    commands = advised(" ".join(one.notices), "another program writes to it", NAME="s1", FOLDER=data)
    assert after_following(run_cli, data, commands)[0] == ["kept"]


@with_nats
def test_backup_erase_and_recover_suggest_moving_the_log_from_nats_to_disk(nats, data, run_cli, tmp_path, monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO())  # `recover` asks for a confirmation
    with chat(data, nats.url, servers=1) as one:
        one.write("kept")
    commands = advised(
        run_cli("backup", tmp_path / "copy", "--data", data).stderr, "the latest messages may be missing"
    )
    assert advised(run_cli("erase", "x", "--data", data).stderr, "which Coreto cannot rewrite", FOLDER=data) == commands
    assert advised(run_cli("recover", "--new-cluster", "--data", data).stderr, "If the stream still works") == commands
    assert after_following(run_cli, data, commands)[0] == ["kept"]


@with_nats
def test_suggested_commands_move_the_log_from_external_to_managed_nats(nats, data, run_cli):
    with chat(data, nats.url, servers=1) as one:
        one.write("kept")
    to_disk, to_stream = advised(refusal(data, *OWN, servers=1), "To move it here", FOLDER=data)
    follow(run_cli, to_disk)
    assert advised(refusal(data, *OWN, servers=1), "keep the log on their own disks: leave out --log") == [to_stream]
    assert after_following(run_cli, data, [to_stream])[0] == ["kept"]


@with_nats
def test_nats_size_limit_error_is_reported_and_writes_resume_once_the_limit_is_raised(nats, data):
    with chat(data, nats.url, servers=1) as one:
        one.write("short")
        nats.operate(lambda jetstream, config: jetstream.update_stream(config, max_msg_size=1000))
        with PlainClient(one.cluster.context, one.cluster.broker, 1.0) as hasty, pytest.raises(NoAnswerError):
            hasty.write("publish", user="ana", channel="geral", message="x" * 2000)
        one.wait_told("NATS refuses to store the log (message size exceeds maximum allowed)")
        nats.operate(lambda jetstream, config: jetstream.update_stream(config, max_msg_size=-1))
        one.write("y" * 3000)
        one.wait_told("is working again")


@with_nats
def test_cluster_refuses_the_wrong_nats_stream_but_accepts_its_own_at_a_new_address(nats, data, tmp_path):
    with chat(data, nats.url, servers=1) as one:
        one.write("one")
    assert f"is in NATS at {nats.url}: leave out --log" in refusal(data, *OWN, servers=1)
    with Nats(tmp_path) as other:
        assert "does not have this cluster" in refusal(data, other.url, servers=1)
        assert {path.name for path in (data / "servers/stream").iterdir()} == {"addresses", "owner"}
        assert (data / "servers/stream/addresses").read_text().split() == [nats.url]
        other.restore(nats.copy("copy"))
        with chat(data, other.url, servers=1) as again:
            assert again.history() == ["one"]
        assert (data / "servers/stream/addresses").read_text().split() == [other.url]


@with_nats
def test_cluster_whose_nats_is_gone_for_good_can_be_recovered(tmp_path, data, run_cli):
    with Nats(tmp_path) as nats, chat(data, nats.url, servers=1) as one:
        one.write("kept")
        wait_until(lambda: _has_stored(one, "s1", b"kept"), "s1 has written its log", SECONDS)
    said = run_cli("move-log", "--to", "disk", "--data", data).stderr
    assert "cannot be reached" in said
    assert after_following(run_cli, data, advised(said, "Nothing was moved"))[0] == ["kept"]


@with_nats
def test_first_start_can_be_retried_after_failing_to_reach_nats(nats, data):
    said = refusal(data, f"nats://ana:secret@127.0.0.1:{free_port()}", servers=1)
    assert "cannot be reached" in said
    assert "secret" not in said
    assert not (data / "servers/stream").exists()
    with chat(data, nats.url, servers=1) as one:
        one.write("one")


def described(tmp_path, url, said=None):
    stream = LogStream(
        tmp_path / "stream", Addresses("tcp", "127.0.0.1", 0), notify=(said if said is not None else []).append
    )
    stream.open_for("test", (url,), [])


@with_nats
@pytest.mark.parametrize(("password", "written"), [("p@ss/1,", "p@ss/1,"), ("p@ss/1", "p%40ss%2F1"), ("5%41", "5%41")])
def test_nats_url_password_may_be_raw_or_percent_encoded(tmp_path, password, written):
    with Nats(tmp_path, f'authorization {{ user: u, password: "{password}" }}', f"u:{written}") as nats:
        described(tmp_path, *read_addresses(nats.url))
        with pytest.raises(NoStreamError, match=r"refuses the login \(Authorization Violation\)"):
            described(tmp_path, nats.url.replace("u:", "u:x"))


@with_nats
def test_stream_gets_a_size_limit_if_the_nats_account_requires_one(tmp_path):
    account = (
        "accounts { A { jetstream { max_bytes_required: true, max_file: 100M }, users: [{user: u, password: p}] } }"
    )
    said = list[str]()
    with Nats(tmp_path, account, "u:p") as nats:
        described(tmp_path, nats.url, said)
    assert "holds at most 64 MiB" in said[-1]


@with_nats
@pytest.mark.parametrize(("version", "count"), [("2.10.22", 1), ("2.10.27", 0), ("2.11.0-dev", 0), ("custom", 0)])
def test_old_nats_is_accepted_with_one_warning(nats, tmp_path, monkeypatch, version, count):
    monkeypatch.setattr(PatientClient, "connected_server_version", ServerVersion(version))
    said = list[str]()
    described(tmp_path, nats.url, said)
    assert sum(f"NATS {version} may lose" in message for message in said) == count


@with_nats
def test_tls_address_never_falls_back_to_plain_text(nats, tmp_path):
    with pytest.raises(NoStreamError, match="secure connection"):
        described(tmp_path, nats.url.replace("nats:", "tls:"))


def test_tls_url_is_refused_if_the_nats_library_could_fall_back_to_plain_text(monkeypatch):
    monkeypatch.setattr("nats.aio.client.__version__", "2.9.0")
    check_client(["nats://a"])
    with pytest.raises(NatsError, match=r"without encryption.*nats-py"):
        check_client(["tls://a"])


def own(folder, base):
    return LogStream(folder, Addresses("tcp", "127.0.0.1", base))


@with_nats
def test_busy_nats_port_is_reported_immediately(tmp_path):
    base = free_base_port()
    cause = rf"another program is using their ports \({base + NATS + 1}\)"
    with socket.create_server(("127.0.0.1", base + NATS + 1)), pytest.raises(NatsError, match=cause):
        own(tmp_path / "stream", base).open_for("test", OWN, [])
    assert not (tmp_path / "stream").exists()


@with_nats
def test_nats_startup_failure_is_reported_with_its_own_error(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port, log = taken.getsockname()[1], (tmp_path / "log").as_posix()
        (tmp_path / "settings.conf").write_text(f'listen: "127.0.0.1:{port}"\nlog_file: "{log}"')
        server = NatsServer(find_program(), tmp_path, lambda name, number: None)
        server.start()
        wait_until(lambda: not server.start_if_needed(), "the server is given up")
    assert "address already in use" in server.failure
    assert (tmp_path / "log").read_text().count("Starting nats-server") == 3


@with_nats
def test_nats_server_without_jetstream_is_restarted_once_the_disk_has_room(tmp_path, monkeypatch):
    port, settings, disk = free_port(), tmp_path / "settings.conf", SimpleNamespace(free=0)
    monkeypatch.setattr("shutil.disk_usage", lambda _folder: disk)
    monkeypatch.setattr("coreto.launcher.jetstream.nats_server.GREETING_INTERVAL", -1.0)
    settings.write_text(f'listen: "127.0.0.1:{port}"')
    server = NatsServer(find_program(), tmp_path, lambda name, number: None, port)

    def pid_after_checks():
        wait_until(lambda: server.start_if_needed() and accepts(port), "NATS listens")
        for _check in range(10):
            server.end_if_disabled()
            server.start_if_needed()
        return server.pid

    server.start()
    try:
        server.start_if_needed()
        first_pid = server.pid
        assert pid_after_checks() == first_pid
        settings.write_text(f'listen: "127.0.0.1:{port}"\njetstream {{ store_dir: "{tmp_path.as_posix()}" }}')
        disk.free = 10**9
        wait_until(lambda: pid_after_checks() != first_pid, "NATS is restarted")
        second_pid = server.pid
        assert pid_after_checks() == second_pid
    finally:
        server.kill()
        server.join()


@with_nats
def test_pause_of_nats_is_confirmed_only_when_the_system_has_stopped_it(tmp_path, monkeypatch):
    (tmp_path / "settings.conf").write_text(f'listen: "127.0.0.1:{free_port()}"')
    confirmed = []
    server = NatsServer(find_program(), tmp_path, lambda _name, number: confirmed.append(number))
    server.start()
    server.start_if_needed()
    try:
        server.pause()
        with monkeypatch.context() as patch:
            patch.setattr("coreto.launcher.jetstream.nats_server.stands_still", lambda _process: False)
            server.send_command(encode_command(Mark(7)))
            server.confirm_mark()
        assert confirmed == []
        wait_until(lambda: server.confirm_mark() or confirmed, "the pause is confirmed")
        assert confirmed == [7]
    finally:
        server.kill()
        server.join()


@with_nats
def test_startup_kills_orphaned_nats_servers_and_reuses_their_password(tmp_path):
    folder, base = tmp_path / "João" / "stream", free_base_port()
    first, second = own(folder, base), own(folder, base)
    try:
        first.open(OWN)
        wait_until(lambda: all(accepts(base + NATS + number) for number in range(3)), "NATS listens")
        assert all(server.wait_ready() for server in first.servers.values())
        orphans = [server._process for server in first.servers.values()]
        for server in first.servers.values():
            server._should_run = False
        second.open(())
        assert all(orphan.wait(SECONDS) is not None for orphan in orphans)
        assert second.urls == first.urls
    finally:
        first.close()
        second.close()


def test_process_that_reuses_a_nats_pid_is_left_alone(tmp_path):
    (tmp_path / "n1").mkdir()
    (tmp_path / "n1/output").touch()
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        (tmp_path / "n1/pid").write_text(str(other.pid))
        end_orphans(tmp_path)
    assert other.returncode == 0


@pytest.mark.parametrize(
    ("text", "servers"),
    [
        ("nats://a:1,nats://u:p,@/@b:2", "nats://a:1, nats://b:2"),
        ("# ours\ntls://token@[::1]:4222/\n\n nats://b, nats://c,", "tls://[::1]:4222, nats://b, nats://c"),
    ],
)
def test_common_address_formats_are_accepted(text, servers):
    assert without_logins(read_addresses(text)) == servers


@pytest.mark.parametrize(
    "text", ["", "nats://", "nats://a:99999", "nats://a:x", "http://a", "nats://a b", "nats://a " * 99]
)
def test_invalid_address_list_is_refused(text):
    with pytest.raises(ValueError, match="address"):
        read_addresses(text)


def test_nats_problem_is_reported_only_if_it_persists():
    troubles, older = ProblemFilter(), Sentence("stream_older")
    changes = [troubles.update(found, now) for now, found in enumerate([older, None, older, older, older, older, None])]
    assert changes == [False, False, False, False, True, False, True]
