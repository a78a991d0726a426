"""The gallery: recorded situations of real clusters, which the live page draws without a cluster.

A recording has the lines that Coreto sent to a teacher's page, with its checks. A line `{"situation": NAME}` marks a
moment to look at. `scripts/page-pictures --record` writes the recordings, and `--gallery` draws them as contact sheets.
"""

import json
import lzma
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from coreto.web.server.static_files import text_of
from tests.support.browser import unreadable_texts
from tests.support.tabs import bundled_once, tab

RECORDINGS = Path(__file__).parents[1] / "web/gallery"
NAMES = ("three", "five", "lab", "alone", "class")
WITH_CARDS = ("alone", "class")
CARD_WIDTH_MIN = 1280
SIZES = ((1024, 768), (1280, 720), (1366, 768), (1920, 1080))
TABS = ("overview", "log", "election", "clocks", "lamport", "network")
WALKS = {
    "healthy": "overview",
    "wrong-clock": "clocks",
    "coordinator-killed": "election",
    "five": "clocks",
    "lab-cable-pulled": "election",
}
"""The situations in which a tab is also gone through step by step."""
SIDE_VIEWS = {
    "why": ("election", ".caption [aria-expanded]", ".caption [aria-expanded]"),
    "bully": ("election", ".caption button:text-is('Bully')", ".headline button:not(.next)"),
    "links": ("network", ".headline .either > :nth-child(3)", ".headline .either > :first-child"),
    "programs": ("lamport", ".diagram-tools .either > :nth-child(2)", ".diagram-tools .either > :first-child"),
    "sandbox": ("lamport", ".diagram-tools .either > :nth-child(3)", ".diagram-tools .either > :first-child"),
}
"""What a tab shows after a click: the tab, the button, and the button that leads back."""
WITH_SIDE_VIEWS = ("partition", "five-partition")
WIDE_FONT = 'body { font-family: "DejaVu Sans" !important; }'
REPLAY = Path(__file__).with_name("replay.js")
FIT = Path(__file__).with_name("fit.js")


class Screen(NamedTuple):
    """A window, whether `F` was pressed, and the language."""

    width: int
    height: int
    is_large: bool
    language: str

    def __str__(self):
        return f"{self.width}x{self.height}{'-F' * self.is_large}-{self.language}"


SCREENS = [
    Screen(*size, is_large, language) for size in SIZES for is_large in (True, False) for language in ("pt", "en")
]
CLASSROOM = Screen(1366, 768, is_large=True, language="pt")


def recordings_for(screen):
    return [name for name in NAMES if name not in WITH_CARDS or screen.width >= CARD_WIDTH_MIN]


def _serve(route):
    name = urlsplit(route.request.url).path.removeprefix("/").removeprefix("files/") or "index.html"
    types = {".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
    body = bundled_once(name) if name.startswith("main.") else text_of(name)
    route.fulfill(body=body + WIDE_FONT * name.endswith(".css"), content_type=types[Path(name).suffix])


@contextmanager
def replaying_tab(browser, screen, **options):
    """Open the page; the browser itself answers all its requests."""
    viewport = {"width": screen.width, "height": screen.height}
    with tab(
        browser, "about:blank", viewport=viewport, locale=screen.language, reduced_motion="reduce", **options
    ) as page:
        page.route("**/*", _serve)
        page.add_init_script(path=REPLAY)
        page.goto("http://localhost/#k=key")
        if screen.is_large:
            page.keyboard.press("f")
        yield page


def situations(page, recording):
    """Send a recording to the page, and yield the name of each situation while the page shows it."""
    lines = []
    for line in lzma.decompress((RECORDINGS / f"{recording}.jsonl.xz").read_bytes()).decode().splitlines():
        if line.startswith('{"situation"'):
            page.evaluate("(text) => replay.send(text)", "\n".join(lines))
            lines.clear()
            yield json.loads(line)["situation"]
        else:
            lines.append(line)


def show(page, tab):
    page.evaluate("(tab) => replay.show(tab)", tab)


def step(page):
    """Press Space, and return whether the page shows a step."""
    page.keyboard.press("Space")
    return page.evaluate("replay.drawn().then(() => coreto.page.walk !== null)")


def pictures(page, recording):
    """Yield the situation and the name of each picture while the page shows it."""
    for situation in situations(page, recording):
        for tab_name in TABS:
            show(page, tab_name)
            yield situation, tab_name
        if situation in WITH_SIDE_VIEWS:
            for name, (tab_name, button, back) in SIDE_VIEWS.items():
                show(page, tab_name)
                page.dispatch_event(button, "click")
                show(page, tab_name)
                yield situation, name
                page.dispatch_event(back, "click")
        if tab_name := WALKS.get(situation):
            show(page, tab_name)
            number = 0
            while step(page):
                number += 1
                yield f"{situation}-steps", f"{tab_name} {number}"
            assert number > 1, situation


def problems(page):
    """Return what is hidden, clipped, overlapping or too small."""
    names = page.evaluate("Object.keys(coreto.page.state.roles)")
    return page.evaluate(FIT.read_text("utf-8")) + unreadable_texts(page, ".lesson-text", whole=names)
