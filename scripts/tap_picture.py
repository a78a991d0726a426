"""Takes the picture of docs/en/tap.md from the project of the tests. Run by `scripts/page-pictures --tap`."""

import shutil
import tempfile
from pathlib import Path

from tests.support.browser import chromium
from tests.support.engine import PROJECT
from tests.support.lenses import tab
from tests.support.tapping import Tapping

DOCS = Path(__file__).parents[1] / "docs/pictures/page"


def main() -> None:
    with tempfile.TemporaryDirectory() as home, Tapping(shutil.copytree(PROJECT, Path(home, "p")), Path(home)) as tap:
        address = tap.address()
        tap.wait_for("/messages bot-1 200", lambda rows: len(rows) > 20)
        tap.ask("/restart alfa")  # its first announcement may have come before any subscription
        tap.wait_for("/election", lambda rows: any(row["coordinator"] == "alfa" for row in rows))
        tap.wait_for("/messages bot-1 200", lambda rows: len(rows) > 100)
        tap.ask("/partition alfa | beta")
        tap.wait_for("/findings", lambda rows: any("announce" in row["text"] for row in rows))
        tap.ask("/kill bot-2")
        with chromium() as browser, tab(browser, address) as page:
            page.wait_for_selector(".node.down")
            for lang in ("pt", "en"):
                page.get_by_role("button", name=lang.upper(), exact=True).click()
                page.screenshot(path=DOCS / f"tap.{lang}.png")
        tap.leave()


if __name__ == "__main__":
    main()
