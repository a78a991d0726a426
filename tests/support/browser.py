"""A real Chromium for the tests of the web interface."""

from contextlib import contextmanager
from pathlib import Path

from tests.support.crashes import watch_pages
from tests.support.tools import find, missing, require

AXE = Path(__file__).parents[2] / "node_modules/axe-core/axe.min.js"
CLIPPING = Path(__file__).with_name("clipping.js")
SCROLLING = ".sheet, .why, .chapters ol, .paper, .floor"
"""The boxes of the page whose contents have no limit."""
OFFLINE = ("--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync")
LESS_PAINT = {"device_scale_factor": 0.25}
"""An option for a page of which no picture is taken: the same layout, with a sixteenth of the pixels."""
WAIT_MS = 60_000
"""Maximum wait for a state of the page; long, because the machine may be busy."""


@contextmanager
def chromium():
    from playwright.sync_api import expect, sync_playwright

    # The whole browser also renders an address bar for each window, even without a screen.
    program = find("chromium-headless-shell") or require("chromium")
    expect.set_options(timeout=WAIT_MS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, args=OFFLINE)
        watch_pages(browser)
        try:
            yield browser
        finally:
            browser.close()


def serious_accessibility_problems(page):
    return accessibility_problems(page, ("serious", "critical"))


def accessibility_problems(page, impacts=("minor", "moderate", "serious", "critical")):
    """Return the rule and the elements of everything that axe reports."""
    if not AXE.exists():
        missing("axe-core (npm install)")
    if not page.evaluate("'axe' in globalThis"):
        page.evaluate(AXE.read_text("utf-8"))  # a script element would be refused by the page's content policy
    violations = page.evaluate("axe.run({ resultTypes: ['violations'] }).then(result => result.violations)")
    return [
        (violation["id"], [node["html"] for node in violation["nodes"]])
        for violation in violations
        if violation["impact"] in impacts
    ]


def unreadable_texts(page, scrolling="", whole=(), *, is_strict=False):
    """Return the texts that are cut off or covered. `scrolling` selects more boxes that may hide a part.

    The phrases in `whole` may be neither shortened by an ellipsis nor broken at a hyphen.
    With `is_strict`, no word may.
    """
    boxes = ", ".join(filter(None, [SCROLLING, scrolling]))
    return page.evaluate(CLIPPING.read_text("utf-8"), [boxes, list(whole), is_strict])
