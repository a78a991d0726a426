"""Shows a journal on the page: from a web server, or as a single HTML file."""

from __future__ import annotations

import base64
import hashlib
import html
from collections.abc import Sequence

import msgspec

from coreto.journal.event import Event
from coreto.page.bundle import joined
from coreto.page.chapters import describe
from coreto.page.drawing import draw_chapters
from coreto.page.feed import RecordedFeed
from coreto.page.frames import recorded, retimed
from coreto.page.keys import Keys
from coreto.page.link import listen
from coreto.page.server import PageServer
from coreto.page.static import text_of
from coreto.page.tapped import Details


def serve_recording(events: Sequence[Event], host: str, port: int, title: str = "") -> tuple[PageServer, str]:
    """Serve a journal; return the server and the address to open; raise `OSError` if the port is in use."""
    keys = Keys()
    server = PageServer(RecordedFeed(events, title), keys, None, parts=[Details(events)])
    return server, f"http://{host}:{server.start(listen(host, port))}/#k={keys.key('watch')}"


def write_page(events: Sequence[Event], title: str = "") -> str:
    """Return an HTML document that shows a journal without a running program.

    Its Content-Security-Policy allows only its own scripts, so text in a journal cannot run as code.
    """
    events = retimed(events)
    frames = [msgspec.Raw(msgspec.json.encode(frame)) for frame in recorded(events)]
    about = describe(events, title, len(frames))
    hello = {"right": "watch", "live": False, "play": "", "show": 0}
    lines = [{"hello": hello}, {"drawings": draw_chapters(events, about.chapters)}, {"recording": about}, *frames]
    lines += Details(events).lines()
    # In a script element only `<` can end the data or start a comment.
    data = msgspec.json.encode(lines).decode().replace("<", "\\u003c")
    script, style = joined("main.js"), joined("main.css")
    policy = (
        f"default-src 'none'; script-src {_hash(script)}; style-src {_hash(style)}; "
        "img-src data:; base-uri 'none'; form-action 'none'"
    )
    return "\n".join(
        [
            "<!doctype html>",
            '<html lang="en" translate="no">',
            '<meta charset="utf-8">',
            f'<meta http-equiv="Content-Security-Policy" content="{policy}">',
            '<meta name="viewport" content="width=device-width">',
            f"<title>{html.escape(f'{about.title} · Coreto' if about.title else 'Coreto')}</title>",
            f'<link rel="icon" href="data:image/svg+xml;base64,{_base64(text_of("icon.svg"))}">',
            f"<style>{style}</style>",
            "<body>",
            f'<script type="application/json" id="recording">{data}</script>',
            f'<script type="module">{script}</script>',
            "",
        ]
    )


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _hash(text: str) -> str:
    """Return the expression that allows exactly this script or style in the page's Content-Security-Policy."""
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"
