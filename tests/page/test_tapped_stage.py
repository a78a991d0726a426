"""The exported page of a capture in a real browser: its findings, and the lines on its stage."""

import msgpack
import pytest
from playwright.sync_api import expect

from tests.support.captures import BROKER, PROXY, REFERENCE, SERVERS, System, tapped
from tests.support.lenses import exported, tab

pytestmark = pytest.mark.timeout(300)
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


def test_findings_replace_the_word_healthy_and_no_line_crosses_one_of_25_containers(browser, tmp_path):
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
