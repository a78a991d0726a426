"""The exported page of a capture in a real browser: its findings, and the lines on its stage."""

import re

import msgpack
import pytest
from playwright.sync_api import expect

from coreto.journal.traffic_events import Logged
from coreto.projects.tap.files import read_capture
from coreto.projects.tap.tap import Tap
from coreto.web.hosting.journal_page import serve_recording
from tests.projects.tap.group import Group
from tests.support.captures import BROKER, PROXY, REFERENCE, SERVERS, System, Wire, pcap, tapped
from tests.support.own_system import journal_of
from tests.support.tabs import exported, numbers, tab

pytestmark = pytest.mark.timeout(300)
SORTS = ("replies", "subscriptions", "publications", "stamps", "heartbeats", "announcements")
CROSSED = """() => {
  const boxes = [...document.querySelectorAll(".node")].map((node) => [node.title, node.getBoundingClientRect()]);
  return [...document.querySelectorAll(".line path:not(.reach)")].map((path) => {
    const points = Array.from({ length: 200 }, (_, step) =>
      path.getPointAtLength((path.getTotalLength() * step) / 199).matrixTransform(path.getScreenCTM()));
    const isIn = ({ x, y }, box) => box.left + 2 < x && x < box.right - 2 && box.top + 2 < y && y < box.bottom - 2;
    return boxes.filter(([, box]) => points.some((point) => isIn(point, box))).map(([name]) => name);
  });
}"""


def page_of(system, folder):
    events = []
    tapped(system.wire, sink=events.append)
    return exported(events, folder)


def test_all_tabs_of_a_project_stay_in_one_row_on_a_projector(browser, request):
    events = journal_of(System().chat())
    events.append(Logged(time=events[-1].time, role="alfa", name="alfa", text="ready"))
    server, address = serve_recording(events, "127.0.0.1", 0)  # unlike a file, it has the tab Learn
    request.addfinalizer(server.stop)
    with tab(browser, address) as page:
        expect(page.locator("header > nav button:visible")).to_have_count(10)
        page.get_by_role("button", name="PT", exact=True).click()
        expect(page.locator("header > nav [data-tab=logs]")).to_have_text("Saídas")


def test_overview_of_25_containers_shows_findings_and_draws_no_line_through_a_container(browser, tmp_path):
    system = System().chat()
    system.request("ana", "beta", "history", answered=False)
    pairs = [(f"10.0.1.{number}", "REQ", BROKER, "ROUTER", 5555) for number in range(17)]
    pairs += [
        ("10.0.1.0", "REQ", SERVERS["beta"], "REP", 6000),
        (SERVERS["alfa"], "REQ", SERVERS["beta"], "REP", 6000),
        (REFERENCE, "PUB", PROXY, "XSUB", 5557),
        ("10.0.1.9", "PUSH", "10.0.2.1", "PULL", 7000),
    ]
    for number, pair in enumerate(pairs):
        near, far = system.wire.connect(*pair)
        if pair[1] == "REQ":
            near.send(b"", msgpack.packb({"op": f"list{number}"}))
            far.send(b"", msgpack.packb({"ok": number}))
        else:
            near.send(b"geral", b"oi")
            system.listening["bia"][1].send(b"geral", b"oi")
    system.wire.wait(5)
    system.request("bia", "alfa", "list")
    with tab(browser, page_of(system, tmp_path)) as page:
        expect(page.locator("h1")).to_contain_text("25 programs")
        expect(page.locator(".health")).to_have_text("1 finding")
        expect(page.locator(".tap-findings")).to_contain_text("got no reply")
        crossed = page.evaluate(CROSSED)
        assert len(crossed) > len(pairs)  # also of the containers that have been quiet for seconds
        assert [names for names in crossed if names] == []


def test_overview_on_a_projector_shows_the_reference_without_scrolling(browser, tmp_path):
    group, events = Group(3).work(2), []
    tapped(group.wire, sink=events.append, names={address: f"py_{name}_1" for address, name in group.names.items()})
    with tab(browser, exported(events, tmp_path)) as page:
        page.set_viewport_size({"width": 1280, "height": 720})
        page.keyboard.press("o")
        page.keyboard.press("f")
        expect(page.locator(".large .node.reference")).to_be_in_viewport(ratio=0.99)


def test_capture_without_findings_shows_how_much_traffic_was_examined(browser, tmp_path):
    system, events = System().chat(rounds=60), []
    system.announce("beta")
    (tmp_path / "run.pcap").write_bytes(pcap(system.wire.packets))
    summary = read_capture([tmp_path / "run.pcap"], events.append).summary()
    counts = [summary.examined[sort] for sort in SORTS]
    assert all(counts)
    with tab(browser, exported(events, tmp_path)) as page:
        expect(page.locator(".health")).to_have_text("0 findings")
        expect(page.locator(".tap-findings h2")).to_have_text(f"No findings in {summary.messages} messages")
        assert numbers(page.inner_text(".tap-examined p:first-child")) == counts
        expect(page.locator(".tap-examined p")).to_have_text([re.compile("^Examined"), re.compile("summary")])


def test_web_interface_lists_the_features_not_observed_in_the_captured_traffic(browser, tmp_path):
    wire, events = Wire(), []
    near, far = wire.connect("10.0.0.1", "REQ", "10.0.0.2", "REP")
    near.send(b"", b"oi")
    far.send(b"", b"ok")
    tap = Tap(events.append, names={"10.0.0.9": "db"})
    tap.started("db", wire.now)
    tap.feed(pcap(wire.packets))
    tap.finish()
    with tab(browser, exported(events, tmp_path)) as page:
        expect(page.locator(".tap-examined p:not(.soft)")).to_have_text(
            [
                "Examined: replies 1.",
                re.compile("^Not recognised in the traffic: subscriptions, publications, Lamport timestamps, "),
                "No messages to or from: db.",
                re.compile("^The capture is shorter than 10 s"),
            ]
        )


@pytest.mark.parametrize(
    ("locale", "title", "words"),
    [("en", "No messages seen", "does not show"), ("pt", "Nenhuma mensagem vista", "não dá para saber")],
)
def test_silent_containers_are_not_shown_as_healthy(browser, tmp_path, locale, title, words):
    events = []
    tap = Tap(events.append)
    tap.started("server", 1_000.0)
    tap.tick(1_060.0)
    with tab(browser, exported(events, tmp_path), locale=locale) as page:
        expect(page.locator(".health")).to_have_text(title)
        expect(page.locator(".tap-findings h2")).to_have_text(title)
        expect(page.locator(".tap-examined")).to_contain_text(words)
