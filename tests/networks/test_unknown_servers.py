"""Cables are pulled and servers killed in a lab: no tab counts or quotes an unreachable server as current."""

import random
import re

import pytest
from playwright.sync_api import expect

from tests.networks.hosts import Hosts, NoNamespacesError
from tests.support.browser import chromium
from tests.support.classroom import PROJECTOR, windows
from tests.support.lesson_cards import photograph
from tests.support.lesson_room import SECONDS, lesson_room
from tests.support.repetitions import repetitions
from tests.support.tools import needs
from tests.support.variants import nightly_unless_repeated
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.timeout(1800), needs("chromium")]
CABLES = {"lab-02": "h2", "lab-03": "h3"}
VOTERS = ("s1", *CABLES)
ROUNDS = min(repetitions(1), 20)
"""A round takes about 14 s, and has only six ways to go."""
TIME = r"since \d\d:\d\d:\d\d"
MAJORITY = re.compile(r"A majority (is|requires) 2 of 3|at least 2 of 3 disks(\. It is| and) committed|✓ ≥ 2 of 3")
"""What a majority is, and that a commit has had one, holds whoever answers now."""


def texts(page, selector):
    return " ".join(" ".join(page.locator(selector).all_inner_texts()).split())


def check_counts(page, selector, most):
    counts = re.findall(r"(\d) of 3", MAJORITY.sub("", texts(page, selector)))
    assert max(map(int, counts), default=0) <= most, texts(page, selector)


def check_overview(page, name, most):
    expect(page.locator(f"[data-server={name}] .disk:not(.has)")).to_have_text(re.compile(TIME))
    expect(page.locator(".computer")).to_have_count(len(VOTERS))
    page.click(".health")
    assert f"{name} is the coordinator" not in texts(page, ".verdict-details")
    page.keyboard.press("Escape")
    check_counts(page, ".outcome", most)


def check_log(page, name, most):
    expect(page.locator(f"[data-server={name}] .lack")).to_have_text(re.compile(f"not responding {TIME}"))
    assert not page.locator(f"[data-server={name}] .entry").count()
    check_counts(page, "main h1, tfoot", most)
    assert not re.search(r"on \d of 3", texts(page, "main h1")), "the count is only a lower limit"


def check_election(page, name, most):
    expect(page.locator(f"[data-server={name}] .wait")).to_have_text(re.compile(TIME))
    assert not texts(page, f"[data-server={name}] .says")
    assert name not in texts(page, ".ballot.yes, .ballot.no, .promises .tinted")
    assert not re.search(
        rf"{name} (?!is not resp|are not resp|and \S+ are not resp)|promises? (?:from|and) .*{name}|{name}'s",
        texts(page, "main h1"),
    )
    assert texts(page, f".exchange[data-with={name}] b") in ("", "no reply")
    check_counts(page, ".tally, main h1", most)


def check_clocks(page, name, _most):
    expect(page.locator(".clocks")).to_contain_text(re.compile(f"{name}: not responding {TIME}"))
    assert not page.locator(f".dial[data-server={name}], [data-server={name}] .reading").count()


def check_lamport(page, name, _most):
    """It draws only past events, so the line that every tab has says all."""
    expect(page.locator(".active-faults").get_by_title(re.compile(f"{name}: not responding {TIME}"))).to_be_visible()


def check_network(page, name, _most):
    expect(page.locator(f"[data-role={name}] .part")).to_have_text("? not responding")


TABS = {
    "overview": check_overview,
    "log": check_log,
    "election": check_election,
    "clocks": check_clocks,
    "lamport": check_lamport,
    "network": check_network,
}


def check_tabs(prof, unplugged, label):
    page, most = prof.page, len(VOTERS) - len(unplugged)
    expect(page.locator(".fault.unknown")).to_have_count(len(unplugged))
    for tab, check in TABS.items():
        page.click(f"[data-tab={tab}]")
        for name in unplugged:
            check(page, name, most)
            assert not page.locator(f"[data-server={name}] .roof, [data-role={name}] .roof").count()
        check_counts(page, ".health", most)
        photograph(prof, f"{label}-{tab}")


def break_and_mend(seed, hosts, room, prof):
    """Pull one cable, the coordinator's if it has one; then pull the other cable, or kill a server."""
    chance, page = random.Random(seed), prof.page
    wait_until(lambda: "error" not in room.cluster.run(f"/publish geral round {seed}"), "it is stored", SECONDS)
    first = min(room.journal.coordinators() & set(CABLES), default=chance.choice(list(CABLES)))
    (other,) = set(CABLES) - {first}
    victim = chance.choice([other, "s1", None])
    hosts.unplug(CABLES[first])
    check_tabs(prof, [first], f"unknown-{seed}-1")
    if victim:
        assert "error" not in room.cluster.run(f"/kill {victim}")
    else:
        hosts.unplug(CABLES[other])
    expect(page.locator(".health")).to_contain_text("No majority · 1 of 3")
    check_tabs(prof, [first] if victim else [first, other], f"unknown-{seed}-2")
    for host in CABLES.values():
        hosts.plug(host)
    if victim:
        assert "error" not in room.cluster.run(f"/restart {victim}")
    expect(page.locator(".health")).to_contain_text("Healthy · 3 of 3")
    expect(page.locator(".fault.unknown")).to_have_count(0)


@nightly_unless_repeated("a pulled cable shows only after real timeouts, in a lab with a browser")
def test_web_interface_never_shows_an_unplugged_server_as_working(tmp_path):
    def on_teachers_machine():
        with lesson_room(tmp_path, hosts, are_voters=True) as room, chromium() as browser, windows(browser) as window:
            prof = window(room.cluster.address, PROJECTOR)
            expect(prof.page.locator(".health")).to_contain_text("Healthy · 3 of 3")
            assert "error" not in room.cluster.run("/login ana")
            for seed in range(1, 1 + ROUNDS):
                break_and_mend(seed, hosts, room, prof)

    try:
        with Hosts(len(VOTERS)) as hosts:
            hosts.inside("h1", on_teachers_machine)
    except NoNamespacesError as error:
        pytest.skip(f"this kernel makes no network namespaces for us: {error}")
