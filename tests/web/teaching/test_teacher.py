"""The web interface beside a real cluster, used as a teacher does."""

import shutil
import sqlite3
import tempfile
import time
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.support.browser import serious_accessibility_problems
from tests.support.pages import shown_cluster
from tests.support.tabs import check_log, log_on_screen, press, tab
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(400)
SECONDS = 90


@pytest.fixture(scope="module")
def shown():
    with shown_cluster() as cluster:
        yield cluster


@pytest.fixture
def page(browser, shown):
    with tab(browser, shown.address) as opened:
        opened.click(".lesson-explore")
        heal(opened)
        yield opened


def heal(page):
    press(page, "End", "0")
    page.wait_for_selector(".health.ok")


def kill_coordinator(page):
    page.locator(".fault-key", has_text="kill the coordinator").click()
    page.wait_for_selector(".machine.down")


def disks_of(cluster, scratch):
    """Read each server's log from a copy of its files, because a running server locks them."""
    disks = {}
    for file in cluster.folder.glob("**/s[0-9]/server.db"):
        copy = Path(tempfile.mkdtemp(dir=scratch))
        for part in file.parent.glob("server.db*"):
            shutil.copy(part, copy)
        with closing(sqlite3.connect(copy / file.name)) as database:
            batches = database.execute("SELECT first, count, counter FROM log").fetchall()
        disks[file.parent.name] = {at: epoch for first, count, epoch in batches for at in range(first, first + count)}
    assert len(disks) == 3
    return disks


def test_guided_tour_goes_from_a_message_to_an_election_and_the_log_tab_matches_the_disks(page, shown, tmp_path):
    assert "k=" not in page.url
    page.get_by_label("Your name").fill("ana")
    page.get_by_label("Your message").fill("<b>oi</b>")
    press(page, "Enter")
    expect(page.locator(".bubble")).to_have_text("ana<b>oi</b>")
    expect(page.locator(".disk.has")).to_have_count(3)
    expect(page.locator(".step.now")).to_contain_text("two of three disks")
    expect(page.locator(".step.now")).to_contain_text("s1's disk was slowed")
    press(page, " ")
    expect(page.locator(".mode")).to_have_text("Paused")
    expect(page.locator(".outcome")).to_contain_text("no ✓ yet")
    expect(page.locator(".active-faults")).to_contain_text("every write to s1's disk")
    assert page.locator(".machine b").all_inner_texts() == ["s1", "s2", "s3"]
    press(page, "1")
    expect(page.locator(".page-notice")).to_contain_text("in the past")
    press(page, "End")
    kill_coordinator(page)
    page.get_by_role("button", name="See how").click()
    expect(page.locator("[data-tab][aria-current]")).to_have_text("Election")
    expect(page.locator(".mode")).to_have_text("Paused")
    press(page, "End", "d")
    wait_until(lambda: "error" not in shown.run("/login bia"), "bia logs in", SECONDS)
    wait_until(lambda: "error" not in shown.run("/message ana segredo"), "bia writes", SECONDS)
    expect(page.locator(".log-grid")).to_contain_text("direct message")
    assert "segredo" not in page.inner_text("body")
    deadline = time.monotonic() + SECONDS
    while True:  # the web interface follows the disks by a moment, and a copy may catch a write
        try:
            check_log(log_on_screen(page), disks_of(shown, tmp_path))
            break
        except AssertionError, sqlite3.DatabaseError:
            if time.monotonic() > deadline:
                raise
            page.wait_for_timeout(200)
    assert serious_accessibility_problems(page) == []


def draw_line_below_s1(page):
    """Return whether the line was drawn: none begins on a moving dot, or while the stage is still being laid out."""
    box = page.locator(".stage.cuts [data-role=s1]").bounding_box()
    below = box["y"] + box["height"] + 20
    page.mouse.move(box["x"] - 100, below)
    page.mouse.down()
    page.mouse.move(box["x"] + 400, below, steps=3)
    page.wait_for_timeout(200)
    is_drawn = page.locator(".knife").count() > 0
    page.mouse.up()
    return is_drawn


def test_drawing_a_line_across_the_network_diagram_creates_a_partition(page):
    press(page, "s")
    wait_until(lambda: draw_line_below_s1(page), "a line is drawn", SECONDS)
    expect(page.locator("button.fault")).to_have_count(2)
    expect(page.locator("[data-role=s1]")).to_contain_text("cut off")
    page.locator("button.fault").first.press("Enter")
    expect(page.locator("button.fault")).to_have_count(1)
    heal(page)
    page.locator("[data-role=s2]").press("Enter")
    press(page, "p")
    expect(page.locator("[data-role=s2]")).to_contain_text("paused")
    heal(page)
    page.get_by_role("button", name="Latest message").press("Enter")
    expect(page.locator(".about")).to_contain_text("from ")
    press(page, "m")
    page.get_by_title("Block messages from s1 to s2").press("Enter")
    expect(page.locator(".links .broken", has_text="cut")).to_have_count(1)
    assert serious_accessibility_problems(page) == []
    press(page, "p")
    expect(page.get_by_alt_text("Plots")).to_be_visible()
    press(page, "l")
    expect(page.get_by_alt_text("Sequence")).to_be_visible()
    page.locator(".paper polyline").last.press("Enter")
    expect(page.locator(".about")).to_be_visible()


def test_raft_figure_8_can_be_played_with_the_commit_rule_on_or_off(page):
    press(page, "g")
    page.click("[data-lesson=two-coordinators] summary")
    expect(page.get_by_role("button", name="Figure 8")).to_be_visible()
    assert serious_accessibility_problems(page) == []
    page.get_by_role("button", name="Figure 8").click()
    page.get_by_role("button", name="(c) 4 of 5").click()
    expect(page.locator("h1")).to_contain_text("“x” is on 4 of 5 disks, but is waiting")
    shown = log_on_screen(page)
    assert (shown["commit"], shown["rows"]["s5"]) == (1, {"1": 1, "2": 2})
    assert serious_accessibility_problems(page) == []
    page.get_by_role("switch", name="Rule on").click()
    expect(page.locator(".story")).to_contain_text("and commits it")
    assert log_on_screen(page)["commit"] == 3
    press(page, " ")
    expect(page.locator(".verdict.invalid")).to_contain_text("must never happen")
    page.get_by_role("switch", name="Rule off").click()
    expect(page.locator(".story")).to_contain_text("That is legal")
    expect(page.locator("h1")).to_contain_text("“x” is on 2 of 5 disks, but lost")
    page.get_by_role("button", name="(c) 4 of 5").click()
    expect(page.locator(".story")).to_contain_text("does not commit")
    page.get_by_role("button", name="PT", exact=True).click()
    expect(page.locator(".chapters")).to_contain_text("(c) 4 de 5")
    page.get_by_role("button", name="Sair").click()
    expect(page.locator(".mode")).to_have_text("Ao vivo")


@pytest.mark.nightly("a scenario runs in real time, on a second cluster; CI plays one without a browser")
def test_scenario_plays_on_its_own_cluster_with_questions_and_a_verdict(page):
    press(page, "g")
    page.click("[data-lesson=failover] summary")
    page.click("[data-lesson=failover] [data-step=coordinator-killed]")
    page.get_by_role("button", name="Show the answer").first.click()
    expect(page.locator(".answer")).to_be_visible()
    expect(page.locator(".verdict.valid")).to_be_visible(timeout=200_000)
    page.get_by_role("button", name="Back to our cluster").click()
    page.wait_for_selector(".health.ok")
