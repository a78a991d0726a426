"""The recorded situations fit a projector: nothing is hidden, clipped or overlapping, in a wide font."""

import re

import pytest
from playwright.sync_api import expect

from tests.support.browser import LESS_PAINT, serious_accessibility_problems
from tests.support.gallery import (
    CLASSROOM,
    SCREENS,
    pictures,
    problems,
    recordings_for,
    replaying_tab,
    show,
    situations,
)

pytestmark = pytest.mark.timeout(300)
FURTHER = pytest.mark.nightly("a further size or language; CI measures the classroom's")
MEASURED = [
    screen for screen in SCREENS if screen.language == "pt" or (screen.is_large and screen.width < CLASSROOM.width)
]
"""Portuguese has the longer texts, so English is measured only on the tightest screens."""
ON_HEALTHY_LINES = """() => {
    const points = [...document.querySelectorAll(".line:not(.broken) .reach")].flatMap((path) =>
        Array.from({ length: 51 }, (_, step) =>
            path.getPointAtLength((path.getTotalLength() * step) / 50).matrixTransform(path.getScreenCTM())));
    const roles = points.flatMap(({ x, y }) => document.elementFromPoint(x, y).closest(".node")?.dataset.role ?? []);
    return [...new Set(roles)].sort();
}"""
CHECK_WITH_A_BLANK_DISK = """() => {
    const last = coreto.app.player.history.frames.at(-1);
    const measured = structuredClone(coreto.page.state.measured);
    measured.roles.s1.has_lost_disk = true;
    coreto.app.link.onLine({ ...last, number: last.number + 1, told: [], measured });
}"""


@pytest.mark.parametrize(
    ("screen", "recording"),
    [
        pytest.param(screen, recording, marks=() if screen == CLASSROOM else FURTHER, id=f"{screen}-{recording}")
        for screen in MEASURED
        for recording in recordings_for(screen)
    ],
)
def test_every_tab_fits_the_screen_in_every_situation(browser, screen, recording):
    with replaying_tab(browser, screen, **LESS_PAINT) as page:
        found = {picture: problems(page) for picture in pictures(page, recording)}
    assert found
    assert not [f"{picture}: {texts}" for picture, texts in found.items() if texts]


def go_to(moments, situation):
    assert situation in moments


def test_overview_tab_highlights_only_the_majority_side_of_a_partition(browser):
    with replaying_tab(browser, CLASSROOM._replace(language="en")) as page:
        moments = situations(page, "five")
        go_to(moments, "five")
        expect(page.locator(".steps")).to_be_visible()
        go_to(moments, "five-partition")
        expect(page.locator(".partition-side")).to_have_count(2)
        expect(page.locator(".partition-side.ok .machine b")).to_have_text(["s1", "s3", "s4"])
        expect(page.locator(".steps, .welcome")).to_have_count(0)  # the coordinator has been replaced
        go_to(moments, "five-no-majority")
        expect(page.locator(".bubble")).to_have_text(re.compile("A message was refused at"))
        expect(page.locator("main .ok:visible")).to_have_count(0)
        expect(page.locator(".outcome")).to_have_text("Earlier messages stay on the disks.")
        page.evaluate(CHECK_WITH_A_BLANK_DISK)
        expect(page.locator(".outcome")).to_contain_text("of 5 disks")


def test_health_details_fault_list_and_tab_menu_expand_on_click(browser):
    with replaying_tab(browser, CLASSROOM._replace(width=1024, language="en")) as page:
        go_to(situations(page, "five"), "five-partition")
        expect(page.locator(".health .line")).to_have_text("The chat works: 3 of 5 servers are a majority")
        page.click(".health")
        expect(page.locator(".verdict-details")).to_contain_text("s2 and s5 are cut off.")
        details = page.locator(".verdict-details").bounding_box()
        assert details["y"] + details["height"] <= page.locator("main").bounding_box()["y"]
        assert serious_accessibility_problems(page) == []
        page.click(".more-faults")
        expect(page.locator(".verdict-details")).to_have_count(0)
        expect(page.locator(".fault")).to_have_count(6)
        page.click(".tab-menu > button")
        page.click("[data-tab=log]")
        expect(page.locator(".log-grid")).to_be_visible()
        expect(page.locator(".unfolded:visible")).to_have_count(0)


def test_invitation_dialog_opens_by_shortcut_and_closes_with_escape(browser):
    with replaying_tab(browser, CLASSROOM) as page:
        next(situations(page, "three"))
        page.click(".timeline .mode")
        page.focus(".timeline select")
        page.keyboard.press("q")
        page.click("dialog .chat-link")
        expect(page.locator("dialog .chat-link")).to_have_count(0)
        page.keyboard.press("Escape")
        expect(page.locator("dialog")).to_have_count(0)


def test_network_tab_shows_no_healthy_link_to_an_unresponsive_machine(browser):
    with replaying_tab(browser, CLASSROOM) as page:
        go_to(situations(page, "lab"), "lab-morning")
        page.evaluate("Object.values(coreto.page.state.ways).forEach((way) => (way.lost = 0))")  # losses come late
        show(page, "network")
        assert page.evaluate(ON_HEALTHY_LINES) == ["broker", "lab-04", "proxy", "reference", "s1"]
