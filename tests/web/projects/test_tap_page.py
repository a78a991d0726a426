"""The page of a running project in a real browser, and the file that it exports."""

import re
import shutil

import pytest
from playwright.sync_api import expect

from coreto.projects.tap.files import read_capture
from tests.projects.tap.systems import ALFA, ANA, BIA
from tests.support.browser import serious_accessibility_problems
from tests.support.captures import System, Wire, pcap
from tests.support.engine import PROJECT, left_behind
from tests.support.tapping import SECONDS, Tapping

pytestmark = pytest.mark.timeout(900)
HOSTILE = "<img src=x onerror=alert(1)>"


def opened(browser, address, troubles):
    page = browser.new_page(viewport={"width": 1280, "height": 720}, locale="en-US")
    page.set_default_timeout(SECONDS * 1000)
    page.on("pageerror", troubles.append)
    page.on("dialog", troubles.append)
    page.goto(address)
    return page


def button(place, name):
    return place.get_by_role("button", name=name, exact=isinstance(name, str))


def read_a_bot(page):
    """Its log and its messages contain HTML, which must stay text, and terminal codes, which are left out."""
    button(page, "Logs").click()
    button(page.locator(".tap-names"), "bot-1").click()
    log = page.locator(".tap-log")
    page.get_by_role("searchbox").fill("<b>stored")
    expect(log).to_contain_text("<b>stored</b> by")
    expect(log).not_to_contain_text("title")
    page.get_by_role("searchbox").fill("onerror")
    button(log, "→ broker: post").last.dispatch_event("click")
    expect(page.locator(".tap-message")).to_contain_text(HOSTILE)
    expect(page.locator(".tap-message")).to_contain_text("≈ Lamport timestamp")
    assert page.locator("main img, aside img, .tap-log b").count() == 0


@pytest.fixture
def findings_card(browser, run_cli, tmp_path):
    """Returns the summary of a capture, and the card with the findings on its page."""
    pages, troubles = [], []

    def show(wire):
        capture, exported = tmp_path / "run.pcap", tmp_path / "run.html"
        capture.write_bytes(pcap(wire.packets))
        run_cli("export", "page", str(capture), "--output", str(exported))
        pages.append(opened(browser, exported.as_uri(), troubles))
        button(pages[-1], "Overview").click()
        return read_capture(capture).summary(), pages[-1].locator(".tap-findings")

    yield show
    for page in pages:
        page.close()
    assert troubles == []


def test_web_interface_lists_the_same_findings_as_the_traffic_summary(findings_card):
    wire = Wire()
    for address in (ANA, BIA):
        wire.connect(address, "SUB", ALFA, "PUB")[0].send(b"\1" + HOSTILE.encode())
    summary, card = findings_card(wire)
    assert len(summary.findings) == 2
    expect(card.locator("li")).to_have_text([f"{one.text} {one.cure}" for one in summary.findings])


def test_web_interface_shows_the_same_counts_as_the_traffic_summary(findings_card):
    summary, card = findings_card(System().chat().wire)
    assert summary.examined["subscriptions"] == 4
    for sort in ("replies", "subscriptions", "publications", "heartbeats"):
        expect(card).to_contain_text(re.compile(rf"{sort}\s{summary.examined[sort]}\b"))


def test_table_of_messages_breaks_no_word_on_a_projector(findings_card):
    _summary, card = findings_card(System().chat().wire)
    page = card.page
    button(page, "Messages").click()
    page.keyboard.press("f")
    expect(page.locator(".large .tap-kinds")).to_be_visible()
    count_lines = """cells => cells.map((cell) => {
        const range = document.createRange();
        range.selectNodeContents(cell);
        return range.getClientRects().length;
    })"""
    assert page.locator(".tap-kinds th").evaluate_all(count_lines) == [1, 1, 1, 1]


@pytest.mark.nightly("the page injects faults only into containers: seven of them, an image build and a browser")
def test_web_interface_can_inject_faults_into_a_student_project_and_be_exported(engine, browser, tmp_path):
    troubles = []
    with Tapping(shutil.copytree(PROJECT, tmp_path / "project"), tmp_path) as tap:
        address = tap.address()
        (name,) = tap.runs()
        # ZeroMQ drops an announcement that comes before the first subscription, so it is made again.
        tap.wait_for("/messages bot-1 200", lambda rows: any(row["to"] == "proxy" for row in rows) or len(rows) > 20)
        tap.ask("/restart alfa")
        tap.wait_for("/election", lambda rows: any(row["coordinator"] == "alfa" for row in rows))
        page = opened(browser, address, troubles)
        expect(page.locator("h1")).to_contain_text("7 programs")
        expect(page.locator(".tap-message")).to_contain_text("MessagePack, a publication on “servers”")

        # This fault comes first: the tap accuses no server that has heard its rival just before the announcement.
        tap.ask("/partition alfa | beta")
        finding = button(page.locator(".tap-findings"), re.compile("claim to be the")).first
        expect(finding).to_be_visible()
        assert serious_accessibility_problems(page) == []

        tap.ask("/heal")
        page.locator('[data-role="beta"]').click()
        expect(page.locator(".tap-message")).to_contain_text("seems to be a server")
        button(page.locator(".role-menu"), re.compile("cut off")).click()
        tap.wait_for("/faults", bool)
        tap.ask("/heal")

        page.locator('[data-role="alfa"]').click()
        button(page.locator(".role-menu"), re.compile("kill")).click()
        expect(page.locator('[data-role="alfa"]')).to_have_class(re.compile("down"))
        tap.wait_for("/status", lambda rows: {row["name"]: row["state"] for row in rows}["alfa"] == "killed")
        read_a_bot(page)
        assert serious_accessibility_problems(page) == []

        button(page, "Overview").click()
        finding.click()
        expect(page.locator('[data-role="alfa"]')).not_to_have_class(re.compile("down"))
        with page.expect_download() as download:
            button(page, "Save as HTML").click()
        download.value.save_as(tmp_path / "run.html")
        page.close()
        tap.leave()
    assert left_behind(engine, name) == []

    page = opened(browser, (tmp_path / "run.html").as_uri(), troubles)
    button(page, "Overview").click()
    button(page.locator(".tap-findings"), re.compile("claim to be the")).first.click()
    expect(page.locator(".tap-message")).to_contain_text('"elected"')
    read_a_bot(page)
    page.close()
    assert troubles == []
