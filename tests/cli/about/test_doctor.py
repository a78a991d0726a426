"""What the doctor finds, each with what to do."""

import json
import os
import socket
from pathlib import Path

import pytest

from coreto.cli.about import doctor
from coreto.cli.about.doctor import FAIL, NAMES, OK, WARN
from coreto.launcher.config.addresses import BASE_PORT_STEP
from coreto.net.own_address import COURSE_NAMES
from tests.support.in_process import run_here
from tests.support.ports import free_base_port
from tests.support.program import run

pytestmark = pytest.mark.processes


def only(findings):
    """The one finding there is; it says what to do unless it is fine."""
    (finding,) = findings
    assert finding.check in NAMES
    assert bool(finding.advice) == (finding.level != OK)
    return finding


def test_doctor_command_succeeds_on_a_healthy_machine(tmp_path):
    done = run("doctor", "--data", tmp_path, "--base-port", str(free_base_port()), "--json")
    findings = json.loads(done.stdout)["findings"]
    assert (done.returncode, done.stderr) == (0, "")
    assert [item["check"] for item in findings] == [check for check in NAMES if check not in ("other", "signature")]
    assert all(set(item) == {"check", "level", "found", "advice"} for item in findings)
    assert list(tmp_path.iterdir()) == [], "nothing was left behind"


def test_busy_port_is_reported_and_a_free_one_is_suggested(tmp_path):
    base = free_base_port()
    with socket.socket() as other:
        other.bind(("127.0.0.1", base + 3))
        other.listen()
        done = run_here("doctor", "--data", tmp_path, "--base-port", str(base), "--lang", "en")
    assert done.returncode == 1
    assert done.stdout.startswith("Checked this machine; problems: 1, warnings: ")
    assert f"Ports in use by another program: {base + 3}." in done.stdout
    assert f"--base-port {base + BASE_PORT_STEP}" in done.stdout


def test_doctor_command_reports_an_unwritable_folder_as_a_failure(tmp_path, monkeypatch):
    assert only(doctor.check_folder(tmp_path / "new" / "one")).level == OK
    monkeypatch.setattr(os, "access", lambda *_: False)
    assert only(doctor.check_folder(tmp_path)).level == FAIL


@pytest.mark.parametrize(("free", "level"), [(2**20, FAIL), (2**29, WARN), (2**31, OK)])
def test_low_disk_space_gives_a_warning_and_a_full_disk_fails_the_check(tmp_path, monkeypatch, free, level):
    monkeypatch.setattr("shutil.disk_usage", lambda _: type("Usage", (), {"free": free}))
    assert only(doctor.check_folder(tmp_path)).level == level


@pytest.mark.parametrize(("took", "level"), [(0.001, WARN), (1.0, OK), (80.0, WARN)])
def test_very_fast_or_slow_disk_sync_gives_a_warning(tmp_path, monkeypatch, took, level):
    monkeypatch.setattr(doctor, "_sync_ms", lambda _: took)
    assert only(doctor.check_sync(tmp_path)).level == level


def test_doctor_command_reports_a_disk_sync_error_as_a_failure(tmp_path, monkeypatch):
    def fail(_handle):
        raise OSError(5, "Input/output error")

    monkeypatch.setattr(os, "fsync", fail)
    assert only(doctor.check_sync(tmp_path)).level == FAIL


def test_old_sqlite_version_and_unset_clock_are_reported_with_advice(monkeypatch):
    assert only(doctor.check_versions()).level == OK
    monkeypatch.setattr(doctor, "SQLITE_MIN", (99, 0))
    assert "SQLite 99.0" in only(doctor.check_versions()).advice
    assert only(doctor.check_clock()).level == OK
    monkeypatch.setattr(doctor, "YEAR_MIN", 9999)
    assert only(doctor.check_clock()).level == WARN


def test_output_encoding_that_lacks_some_characters_gives_a_warning(monkeypatch):
    class Latin:
        encoding = "latin-1"

    monkeypatch.setattr("sys.stdout", Latin())
    assert only(doctor.check_terminal()).level == WARN


@pytest.mark.parametrize("system", ["win32", "darwin"])
def test_unknown_firewall_state_on_windows_and_macos_gives_a_warning(monkeypatch, system):
    monkeypatch.setattr("sys.platform", system)
    assert only(doctor.check_firewall(5555)).level == WARN


def test_active_firewall_is_reported_with_the_command_that_opens_our_ports(monkeypatch, tmp_path):
    conf = tmp_path / "ufw.conf"
    conf.write_text("ENABLED=yes\n")
    monkeypatch.setattr(doctor, "UFW", conf)
    assert "port 5555:5619,6555:6619" in only(doctor.check_firewall(5555)).advice
    conf.write_text("ENABLED=no\n")
    monkeypatch.setattr(doctor, "FIREWALLD", tmp_path)
    assert "firewall-cmd" in only(doctor.check_firewall(5555)).advice
    monkeypatch.setattr(doctor, "FIREWALLD", Path("/nowhere/at/all"))
    assert only(doctor.check_firewall(5555)).level == OK


@pytest.mark.parametrize(
    ("known", "level", "words"),
    [
        ({}, OK, "`broker`, `proxy`"),
        ({"broker": "127.0.0.1"}, OK, "127.0.0.1 broker proxy proxy_pubsub server reference"),
        ({"broker": "10.1.2.3"}, WARN, "broker (10.1.2.3)"),
        (dict.fromkeys(COURSE_NAMES, "127.0.1.1"), OK, "connect to this machine"),
    ],
)
def test_host_name_that_points_to_another_machine_gives_a_warning(monkeypatch, known, level, words):
    def look_up(name):
        if name not in known:
            raise socket.gaierror
        return known[name]

    monkeypatch.setattr(socket, "gethostbyname", look_up)
    finding = only(doctor.check_names())
    assert finding.level == level
    assert words in finding.found


def test_doctor_connectivity_check_passes_for_an_open_port_and_fails_for_a_closed_one(cluster):
    assert only(doctor.check_loopback()).level == OK
    assert only(doctor.check_other_machine("127.0.0.1", cluster.base_port)).level == OK
    assert only(doctor.check_other_machine("127.0.0.1", free_base_port())).level == FAIL


def test_doctor_command_accepts_ports_in_use_by_the_users_own_cluster(cluster):
    folder = Path(cluster.ready["data"])
    assert only(doctor.check_ports(cluster.base_port, folder)).level == OK
    assert only(doctor.check_ports(cluster.base_port, folder / "elsewhere")).level == FAIL
