"""What the tabs of a live page say about faults, beside the summary that `tests/screens` judges."""

import re
from contextlib import suppress

import pytest
import zmq
from playwright.sync_api import expect

from tests.support.pages import shown_cluster
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.tabs import press, tab

pytestmark = pytest.mark.timeout(300)


@pytest.fixture(scope="module")
def cluster():
    with shown_cluster() as shown:
        yield shown


@pytest.fixture
def page(browser, cluster):
    with tab(browser, cluster.address) as opened:
        opened.click(".lesson-explore")
        expect(opened.locator(".health")).to_contain_text("Healthy")
        yield opened
    for line in ("/heal", "/restart all", "/slow-disk s1,s2,s3 0"):
        cluster.run(line)


def test_fault_of_a_link_is_shown_with_its_directions(page, cluster):
    press(page, "e")
    cluster.run("/partition s2 -> s1")
    expect(page.locator(".exchange").first).to_have_text("s2 → s1: ✂ cut")
    press(page, "s")
    cluster.run("/partition s2 -> s3")
    expect(page.locator(".stage .broken text")).to_have_text(["✕ s2 → s1", "✕ s2 → s3"])
    cluster.run("/heal")
    expect(page.locator(".fault")).to_have_count(0)
    cluster.run("/drop s2 s1 30%")
    expect(page.locator(".fault")).to_have_attribute(
        "title", re.compile("from s1 to s2 are being lost, and vice versa")
    )
    cluster.run("/drop s2 -> s1 50%")
    expect(page.locator(".fault")).to_have_count(2)
    assert sorted(page.locator(".fault").all_inner_texts()) == ["losses: s1 → s2 ✕", "losses: s2 → s1 ✕"]


def test_cut_off_role_is_not_shown_as_working(page, cluster):
    cluster.run("/partition broker,proxy | s1,s2,s3")
    captions = ["broker ✂ requests can't get through", "proxy ✂ cut off from s1, s2 and s3", "reference assigns ranks"]
    expect(page.locator(".services > span")).to_have_text(captions)


def test_former_election_is_not_shown_while_no_coordinator_is_confirmed(page, cluster):
    press(page, "e")
    cluster.run("/slow-disk s1,s2,s3 60s")
    with zmq.Context() as context, PlainClient(context, cluster.broker, 1.0) as client, suppress(NoAnswerError):
        client.ask("login", user="ana")
    expect(page.locator("h1")).not_to_contain_text(re.compile("coordinates|is (now )?the coordinator"))


def test_single_clock_is_not_shown_as_in_sync(page, cluster):
    press(page, "c")
    cluster.run("/kill s1,s2")
    cluster.run("/skew s3 +20s")
    expect(page.locator("h1")).to_contain_text("there is no other to compare it with")
