"""The web interface of a running cluster, which is served by a process of its own."""

import http.client
import json
import os
import signal
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

import pytest
from msgspec.structs import replace

from coreto.client.errors import RefusedError
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.admin.requests import ShowPage
from coreto.launcher.config.addresses import PAGE, Addresses
from coreto.launcher.supervision.restarts import RESTARTS_MAX
from coreto.net.own_address import INTERNET, is_loopback, own_host
from coreto.web.hosting.live_page import LivePage
from tests.support.pages import ShownCluster, headers_of
from tests.support.ports import accepts, free_base_port
from tests.support.running import plan, running
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SECONDS = 60
BROWSERS = 20
"""More than the threads in which a page waits for the cluster."""


class Shown(NamedTuple):
    """A running cluster with a page."""

    page: LivePage
    address: str
    control: ControlClient
    troubles: list[str]

    def run(self, line, tab):
        """Execute a line of the prompt in a browser tab."""
        place = urlsplit(self.address).netloc
        with closing(http.client.HTTPConnection(place, timeout=SECONDS)) as connection:
            body = json.dumps({"line": line, "lang": "en", "number": "1"})
            connection.request("POST", "/run", body, headers_of(self.address, tab))
            return json.loads(connection.getresponse().read())

    def first_frame(self):
        """Return the first frame that a new browser gets."""
        place = urlsplit(self.address).netloc
        with closing(http.client.HTTPConnection(place, timeout=SECONDS)) as connection:
            connection.request("GET", "/live", headers=headers_of(self.address))
            answer = connection.getresponse()
            while "number" not in (line := json.loads(answer.readline())):
                pass
            return line


@pytest.fixture(scope="module")
def shown():
    page = LivePage()
    troubles: list[str] = []
    wanted = replace(plan(), sink=page.record, page=page)
    try:
        with running(wanted) as cluster:
            address = page.open(cluster, wanted.addresses, None, troubles.append)
            yield Shown(page, address, ControlClient(cluster.folder.control), troubles)
            page.close()
    finally:
        page.close()


def test_cluster_without_a_web_interface_explains_how_to_start_one():
    with running(plan(servers=1)) as bare, pytest.raises(RefusedError, match="coreto up"):
        ControlClient(bare.folder.control).ask(ShowPage())


def test_web_interface_that_crashes_repeatedly_is_not_restarted_again(monkeypatch):
    monkeypatch.setattr(
        "coreto.launcher.supervision.spawn.program", lambda: [sys.executable, "-c", "raise SystemExit(3)"]
    )
    page, troubles = LivePage(), list[str]()
    with running(replace(plan(servers=1), page=page)) as bare, closing(page):
        address = page.open(bare, plan().addresses, None, troubles.append)
        place = urlsplit(address)
        with socket.create_connection((place.hostname, place.port)):
            wait_until(lambda: len(troubles) == 1 + RESTARTS_MAX, "the last attempt")
        assert "status 3" in troubles[0]
        assert "stays off" in troubles[-1]
        with pytest.raises(RefusedError, match="stays off"):
            ControlClient(bare.folder.control).ask(ShowPage())


def test_prompt_can_request_the_url_of_the_web_interface(shown, monkeypatch):
    opened: list[str] = []
    monkeypatch.setattr("coreto.web.hosting.live_page.open_browser", opened.append)
    assert shown.control.ask(ShowPage())["address"] == shown.address
    assert opened == [shown.address]


def test_page_accepts_phones_while_many_browsers_connect(shown):
    with ThreadPoolExecutor(BROWSERS) as browsers:
        for number in range(BROWSERS):
            browsers.submit(shown.run, "/users", f"browser-{number:08}")
        _share(shown)


def _share(shown):
    if is_loopback(own_host(INTERNET)):
        with pytest.raises(RefusedError, match="not connected to a network"):
            shown.control.ask(ShowPage(share=True))
    else:
        answer = shown.control.ask(ShowPage(share=True))
        assert "/phone#k=" in answer["phones"]
        assert answer["screens"].startswith(answer["phones"].partition("phone#")[0])


def test_browser_gets_all_events_since_startup_even_after_the_web_server_crashes(shown):
    def names():
        return {told["event"]["event"] for told in shown.first_frame()["told"]}

    assert {"broker_opened", "role_changed"} <= names()
    assert shown.page._process is not None
    os.kill(shown.page._process.pid, getattr(signal, "SIGKILL", signal.SIGTERM))
    wait_until(lambda: shown.troubles, "the crash is reported")
    with suppress(OSError, http.client.HTTPException):  # it may reach the port of the old process
        shown.first_frame()
    assert {"broker_opened", "role_changed"} <= names()


def test_web_port_accepts_connections_early_and_is_freed_if_startup_fails():
    base = free_base_port()
    with closing(LivePage()) as page:
        page.take_usual_port(Addresses("tcp", "127.0.0.1", base))
        assert accepts(base + PAGE)
    assert not accepts(base + PAGE)


def test_web_interface_uses_another_port_if_its_default_is_busy(new_cluster):
    base = free_base_port()
    with socket.create_server(("127.0.0.1", base + PAGE)):
        cluster = new_cluster(base_port=base)
        cluster.begin()
        cluster.wait_ready()
    service = ShownCluster(cluster.ready["page"], cluster.broker, Path(cluster.ready["data"]), 0)
    assert urlsplit(service.address).port != base + PAGE
    assert service.run("/login ana")["user"] == "ana"
    service.run("oi")
    steps = " ".join(row["what"] for row in service.run("/why last")["rows"])
    assert "is on its disk" in steps, "a service records messages from the moment that its page is opened"
    assert service.run("/skew s1,s2 +5s")["done"].count("jumped") == 2
    assert "no s9" in service.run("/skew s3,s9 +5s")["error"]
    assert "s3" not in [row["where"] for row in service.run("/faults")["rows"]]
