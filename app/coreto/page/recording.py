"""Shows a journal on the page: from a web server, or as a single HTML file."""

from __future__ import annotations

import base64
import hashlib
import json
import re
from collections.abc import Sequence

import msgspec

from coreto.journal.event import Event
from coreto.page.drawing import KINDS, draw_usual
from coreto.page.feed import RecordedFeed
from coreto.page.frames import recorded
from coreto.page.keys import Keys
from coreto.page.link import listen
from coreto.page.server import FILES, PageServer
from coreto.texts import LANGUAGES
from coreto.views.picture.choice import NothingToShowError

_IMPORT = re.compile(r'(from|import) "\./([\w-]+\.mjs)"')
_OUTSIDE = "coreto/"
"""Prefix of module names in the single file; its import map contains them."""
MAIN = "main.mjs"
PHONE = "phone.mjs"
"""The module that is not part of a recording."""


def serve_recording(events: Sequence[Event], host: str, port: int) -> tuple[PageServer, str]:
    """Serve a journal; return the server and the address to open; raise `OSError` if the port is in use."""
    keys = Keys()
    server = PageServer(RecordedFeed(events), keys, None)
    return server, f"http://{host}:{server.start(listen(host, port))}/#k={keys.key('watch')}"


def write_page(events: Sequence[Event]) -> str:
    """Return an HTML document that shows a journal without a running program.

    Its Content-Security-Policy allows only its own scripts, so text in a journal cannot run as code.
    """
    hello = {"right": "watch", "live": False, "play": "", "show": 0}
    lines: list[object] = [{"hello": hello}, {"drawings": _drawings(events)}, {"standing": []}, *recorded(events)]
    # In a script element only `<` can end the data or start a comment.
    data = msgspec.json.encode(lines).decode().replace("<", "\\u003c")
    modules = sorted(file.name for file in FILES.glob("*.mjs") if file.name != PHONE)
    imports = json.dumps({"imports": {_OUTSIDE + name: _as_address(_file(name)) for name in modules}})
    start = f'import "{_OUTSIDE}{MAIN}";'
    policy = (
        f"default-src 'none'; script-src data: {_hash(imports)} {_hash(start)}; style-src {_hash(_file('style.css'))}; "
        "img-src data:; base-uri 'none'; form-action 'none'"
    )
    return "\n".join(
        [
            "<!doctype html>",
            '<html lang="en">',
            '<meta charset="utf-8">',
            f'<meta http-equiv="Content-Security-Policy" content="{policy}">',
            '<meta name="viewport" content="width=device-width">',
            "<title>Coreto</title>",
            f"<style>{_file('style.css')}</style>",
            "<body>",
            f'<script type="application/json" id="recording">{data}</script>',
            f'<script type="importmap">{imports}</script>',
            f'<script type="module">{start}</script>',
            "",
        ]
    )


def _drawings(events: Sequence[Event]) -> dict[str, dict[str, str]]:
    """Draw all diagrams and plots now, because the exported page cannot draw them later."""
    try:
        return {kind: {lang: draw_usual(events, kind, lang) for lang in LANGUAGES} for kind in KINDS}
    except NothingToShowError:
        return {}


def _file(name: str) -> str:
    return (FILES / name).read_text("utf-8")


def _as_address(module: str) -> str:
    text = _IMPORT.sub(rf'\1 "{_OUTSIDE}\2"', module)
    return "data:text/javascript;base64," + base64.b64encode(text.encode()).decode()


def _hash(text: str) -> str:
    """Return the expression that allows exactly this script or style in the page's Content-Security-Policy."""
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"
