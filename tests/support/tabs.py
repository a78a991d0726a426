"""Journals for the web interface's tabs, and a browser tab that must not report any error."""

import re
from contextlib import contextmanager
from functools import cache
from unittest import mock

from coreto.journal.events import CoordinatorNamed, HostSeen, Received, RoleEnded, Sent
from coreto.journal.traffic_events import Reading
from coreto.simulator.scripts.script import Run, parse
from coreto.web.hosting import journal_page
from coreto.web.server.bundle import bundle
from tests.support.browser import WAIT_MS
from tests.support.journals import BEGUN

PROJECTOR = {"width": 1280, "height": 720}
PHONE = {"width": 360, "height": 740}
CHAT_SCRIPT = """
login ana
run 0.2
login bia
run 0.2
login caio
run 0.2
channel ana geral
run 0.2
message ana bia oi
run 0.2
publish bia geral almoço
run 0.2
message caio ana bora
run 0.2
message bia caio fila
run 0.2
message ana bia vou
run 0.2
"""
"""Three people write, so that some of their events are concurrent."""
bundled_once = cache(bundle)
"""Minifying the page's script takes a third of a second."""


def scripted(servers, *commands):
    """Run commands of a protocol script on a cluster that has a coordinator. Return the journal and the stage."""
    events = []
    run = Run(events.append)
    for item in parse("\n".join([f"stage {servers} broker", "run 2", *commands])):
        if item.command:
            run.execute(item.command)
    return events, run.stage


def tapped(clients=2, servers=2, *, has_reference=True):
    """Return the journal of another system: its last server is announced and dies, and then the first is announced.

    The first client's second request has a lower Lamport timestamp than the reply before it.
    """
    roles = {f"bot-{number}": "client" for number in range(1, clients + 1)} | {"broker": "broker", "proxy": "proxy"}
    roles |= {f"server-{number}": "server" for number in range(1, servers + 1)}
    roles |= {"reference": "reference"} if has_reference else {}
    events = [HostSeen(role=role, lane=name, name=name, address="", time=BEGUN) for name, role in roles.items()]
    hops = [("bot-1", "server-1", 3), ("server-1", "bot-1", 7), ("bot-1", "server-1", 4)]
    for number, (source, target, stamp) in enumerate(hops, 1):
        common = {"kind": "publish", "message": f"m{number}", "stamp": stamp, "pattern": "request"}
        reading = Reading(lags_behind=7) if stamp == 4 else None
        events.append(
            Sent(role=roles[source], lane=source, peer=target, time=BEGUN + number, reading=reading, **common)
        )
        events.append(Received(role=roles[target], lane=target, peer=source, time=BEGUN + number, **common))

    def announcement(name, at):
        return CoordinatorNamed(role="server", lane=name, name=name, coordinator=name, how="named", time=BEGUN + at)

    last = f"server-{servers}"
    ended = RoleEnded(role="cluster", lane="cluster", name=last, reason="killed", time=BEGUN + 5)
    return [*events, announcement(last, 4), ended, announcement("server-1", 6)]


@contextmanager
def tab(browser, address, **options):
    """Open an address on a projector's screen; at the end, the console must have no error."""
    page = browser.new_page(**{"viewport": PROJECTOR, "locale": "en", "timezone_id": "UTC", **options})
    page.set_default_timeout(WAIT_MS)
    errors = []
    page.on("pageerror", lambda error: errors.append(error.stack))
    page.on("console", lambda message: message.type == "error" and errors.append(message.text))
    try:
        page.goto(address)
        yield page
        assert errors == []
    except BaseException as failure:
        failure.add_note(f"errors in the console: {errors}")
        raise
    finally:
        page.close()


def exported(events, folder, title=""):
    """Write the page of a journal, and return its address."""
    file = folder / "run.html"
    with mock.patch.object(journal_page, "bundle", bundled_once):
        file.write_text(journal_page.write_page(events, title), "utf-8")
    return file.as_uri()


def press(page, *keys):
    for key in keys:
        page.keyboard.press(key)


def go_to_end(page):
    """Move the playhead of a recording to its last moment."""
    page.get_by_role("slider").fill("2000")
    page.evaluate("document.activeElement.blur()")


def numbers(text):
    """Return the numbers in a text on the screen."""
    return [float(number) for number in re.findall(r"-?\d+(?:\.\d+)?", text.replace("\N{MINUS SIGN}", "-"))]


def log_on_screen(page):
    """Return the commit line, each server's entries that are on disk as {index: epoch}, and each index's disks."""
    return page.evaluate("""() => {
        const all = (parent, selector) => [...parent.querySelectorAll(selector)];
        const number = (element) => Number(element.textContent.match(/\\d+/)[0]);
        const stored = (row) => all(row, ".entry:not(.unwritten)").map(
            (entry) => [entry.parentNode.dataset.index, number(entry.querySelector(".epoch"))]);
        const rows = all(document, ".log-grid tbody tr").map((row) => [row.dataset.server, stored(row)]);
        return {
            commit: number(document.querySelector(".commit")),
            line: all(document, "thead th.line, thead th.line .folded").map(number).reduce((sum, one) => sum + one),
            rows: Object.fromEntries(rows.map(([name, entries]) => [name, Object.fromEntries(entries)])),
            disks: Object.fromEntries(all(document, ".count").map((cell) => [cell.dataset.index, number(cell)])),
        };
    }""")


def check_log(screen, disks):
    """Compare the Log tab with what the servers' disks hold: {server: {index: epoch}}."""
    indexes = [int(index) for index in screen["disks"]]
    for name, disk in disks.items():
        assert screen["rows"][name] == {str(index): disk[index] for index in indexes if index in disk}, name
    copies = {}
    for disk in disks.values():
        for entry in disk.items():
            copies[entry] = copies.get(entry, 0) + 1
    assert (
        screen["commit"]
        == screen["line"]
        == max(index for (index, _), copy_count in copies.items() if 2 * copy_count > len(disks))
    )
    assert screen["disks"] == {
        str(wanted_index): max(copy_count for (index, _), copy_count in copies.items() if index == wanted_index)
        for wanted_index in indexes
    }
