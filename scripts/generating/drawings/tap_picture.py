"""Takes the screenshot for docs/en/your-project.md from the test system. Run by `scripts/page-pictures --tap`."""

import tempfile
from pathlib import Path

from coreto.journal.event import Event
from coreto.projects.tap.tap import Tap
from tests.support.browser import chromium
from tests.support.captures import BROKER, CLIENTS, PROXY, REFERENCE, SERVERS, System, pcap
from tests.support.tabs import exported, tab

DOCS = Path(__file__).parents[3] / "docs/pictures/page"
HOSTS = SERVERS | CLIENTS | {"broker": BROKER, "proxy": PROXY, "reference": REFERENCE}


def main() -> None:
    system = System().chat()
    system.announce("alfa")
    system.chat(40).request("bia", "beta", "history", answered=False)
    system.wire.wait(4)
    system.announce("beta")
    for _again in range(20):
        system.wire.wait(0.2)
        for server in SERVERS:
            system.request("ana", server, "publish", "oi")
    events: list[Event] = []
    tap = Tap(events.append, names={address: name for name, address in HOSTS.items()})
    tap.feed(pcap(system.wire.packets))
    tap.finish()
    with tempfile.TemporaryDirectory() as folder, chromium() as browser:
        address = exported(events, Path(folder), "chat")
        for lang in ("pt", "en"):
            with tab(browser, address, locale=lang) as page:
                page.wait_for_selector(".tap-findings li")
                page.screenshot(path=DOCS / f"tap.{lang}.png")


if __name__ == "__main__":
    main()
