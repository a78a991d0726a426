"""The teacher's page in a room: it opens the cluster, follows the address, and names the voters that it waits for."""

import signal
import socket
import subprocess

import pytest
from playwright.sync_api import expect

from tests.networks.room import SECONDS
from tests.support.browser import chromium
from tests.support.tools import needs

pytestmark = pytest.mark.timeout(600)
WAIT = {"timeout": SECONDS * 1000}
ADDRESS = r"http://127\S+#k=(\S+)\s"


@pytest.mark.nightly("starts a lab of three machines twice, and a browser waits for its timeouts")
@needs("chromium")
def test_web_interface_can_enable_network_access_and_lists_missing_voters(room, tmp_path):
    def teach():
        with chromium() as browser:
            page = browser.new_page(locale="en", viewport={"width": 1280, "height": 720})
            page.set_default_timeout(WAIT["timeout"])
            page.goto(room.start_teacher("--servers", "1").shows(ADDRESS)[0].strip())
            page.click(".lesson-explore")
            page.click("button.invite")
            page.get_by_text("Invite without protecting").click()
            page.click(".room-choices button")
            expect(page.locator(".room-choices")).to_contain_text(f"coreto chat --host {room.first.address}", **WAIT)
            expect(page.locator(".tab-content")).not_to_contain_text("view-text")
            for address in ("10.8.0.6", room.first.address):
                page.select_option(".room-choices select", address)
                expect(page.locator(".room-choices code")).to_have_text(f"coreto chat --host {address}", **WAIT)
            room.first.readdress()
            expect(page.locator(".invitation a")).to_contain_text(f"{room.first.address}:5580", **WAIT)
            page.screenshot(path=tmp_path / "invitation.png")
            room.add_servers()
            room.promote_servers()
            for machine in (room.first, room.second, room.third):
                machine.running[0].end()

            page.goto("about:blank")
            page.goto(room.start_teacher().shows(ADDRESS)[0].strip())
            expect(page.locator(".awaited")).to_contain_text("Waiting for lab-02, lab-03", **WAIT)
            page.screenshot(path=tmp_path / "awaited.png")
            room.second.open("server", *room.joining, "--name", "lab-02")
            expect(page.locator(".awaited")).to_have_count(0, **WAIT)
            expect(page.locator(".health")).to_contain_text("2 of 3", **WAIT)

    room.first.add_vpn()
    addresses = subprocess.check_output([*room.first.hosts.command(room.first.name), "ip", "address"], text=True)
    assert "tentative" not in addresses, "Chromium aborts its connections when this address becomes valid"
    room.first.hosts.inside(room.first.name, teach)


def test_browser_disconnects_during_sleep_leave_no_traceback(room):
    key = room.start_teacher("--servers", "1").shows(ADDRESS)[1]
    room.teacher.shows("You are in geral")
    room.write_by_phone("bia", room.teacher)
    head = f"HTTP/1.1\r\nHost: 127.0.0.1:5580\r\nX-Coreto-Key: {key}\r\nX-Coreto-Tab: {'a' * 32}\r\n\r\n"

    def give_up():
        for _ in range(20):
            with socket.create_connection(("127.0.0.1", 5580)) as browser:
                browser.sendall(f"GET /live {head}".encode())

    room.first.signal(signal.SIGSTOP)
    room.first.hosts.inside(room.first.name, give_up)
    room.first.signal(signal.SIGCONT)
    room.write_by_phone("caio", room.teacher)
    assert "rror" not in room.teacher.text
