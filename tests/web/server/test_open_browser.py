"""Coreto starts only a graphical browser, and says so only if it can."""

import os
import shutil
import sys
from http.client import HTTPConnection

import pytest

from coreto.launcher.program.desktop import opened_sentence
from coreto.web.server.open_browser import open_browser
from tests.support.waiting import wait_until

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(sys.platform != "linux", reason="only Linux may lack a browser"),
]
ADDRESS = "http://127.0.0.1:5580/"


@pytest.mark.parametrize(
    ("display", "program", "opens"), [(":0", "xdg-open", True), ("", "xdg-open", False), (":0", "w3m", False)]
)
def test_page_is_said_to_be_open_only_if_a_graphical_browser_starts(display, program, opens, tmp_path, monkeypatch):
    record = tmp_path / "record"
    (tmp_path / program).write_text(f'#!/bin/sh\necho "$1" "$({shutil.which("readlink")} /proc/$$/fd/0)" >{record}\n')
    (tmp_path / program).chmod(0o755)
    for name, value in {
        "PATH": tmp_path,
        "DISPLAY": display,
        "WAYLAND_DISPLAY": "",
        "BROWSER": "",
        "TERM": "xterm",
    }.items():
        monkeypatch.setenv(name, str(value))
    open_browser(ADDRESS)
    assert opened_sentence("open", ADDRESS) == ("open" if opens else f"Open this address in a browser: {ADDRESS}")
    if opens:
        wait_until(lambda: record.exists() and record.read_text().split() == [ADDRESS, "/dev/null"], "the browser")


def redirect_of(address):
    connection = HTTPConnection(address.removeprefix("http://").rstrip("/"), timeout=10)
    try:
        connection.request("GET", "/")
        with connection.getresponse() as response:
            return response.getheader("Location")
    finally:
        connection.close()


def test_access_key_reaches_only_our_own_account_and_no_argument_has_it(tmp_path, monkeypatch):
    record, browser = tmp_path / "record", tmp_path / "browser"
    browser.write_text(f'#!/bin/sh\necho "$@" >{record}\n')
    browser.chmod(0o755)
    monkeypatch.setenv("DISPLAY", ":0")
    monkeypatch.setenv("BROWSER", str(browser))
    open_browser(f"{ADDRESS}#k=secret")
    wait_until(lambda: record.exists() and record.read_text().endswith("\n"), "the browser")
    address = record.read_text().strip()
    assert "secret" not in address
    with monkeypatch.context() as as_other_account:
        as_other_account.setattr(os, "getuid", lambda: -1)
        as_other_account.setattr("coreto.web.server.private_redirect._ROOT", -1)
        assert redirect_of(address) is None
    assert redirect_of(address) == f"{ADDRESS}#k=secret"


@pytest.mark.parametrize("setting", ["{browser}", "'{browser}' %s"])
def test_browser_may_have_a_space_in_its_path(setting, tmp_path, monkeypatch):
    record = tmp_path / "record"
    browser = tmp_path / "Google Chrome"
    browser.write_text(f'#!/bin/sh\necho "$@" >{record}\n')
    browser.chmod(0o755)
    for name, value in {"PATH": tmp_path, "DISPLAY": ":0", "BROWSER": setting.format(browser=browser)}.items():
        monkeypatch.setenv(name, str(value))
    open_browser(ADDRESS)
    wait_until(lambda: record.exists() and record.read_text().split() == [ADDRESS], "the browser")
