"""The files that `coreto guide --save` wrote in earlier releases, when the manual had a different layout.

Links and scripts still refer to them, so each is written alongside the current pages, either as a copy of its
replacement or as a note pointing to the new location.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping

MERGED_PAGES = {
    "formats": "captures",
    **dict.fromkeys(("check", "check-system", "connect", "tap", "worked-example", "your-system"), "your-project"),
}
"""For a page that became a part of another, the name of that one."""
FORMER_CHAPTER_NAMES = MERGED_PAGES | {"conectar": "your-project", "verificar": "your-project"}
"""For a name that `coreto guide` took in either language, the chapter that has its subject now."""
FORMER_SOURCES = (
    "core/application_clock.py",
    "core/broker/dispatch.py",
    "core/chat/chat.py",
    "core/client/inbox.py",
    "core/client/session.py",
    "core/clocks/berkeley.py",
    "core/consensus/candidacy.py",
    "core/consensus/election.py",
    "core/consensus/log.py",
    "core/consensus/replica.py",
    "core/consensus/tenure.py",
    "core/consensus/timeouts.py",
    "core/lamport.py",
    "core/reference/registry.py",
    "core/server/publisher.py",
    "machines/broker/dispatch.py",
    "machines/client/session.py",
    "machines/clock.py",
    "machines/clocks/berkeley.py",
    "machines/consensus/candidacy.py",
    "machines/consensus/election.py",
    "machines/consensus/log.py",
    "machines/consensus/replica.py",
    "machines/consensus/tenure.py",
    "machines/consensus/timeouts.py",
    "machines/lamport.py",
    "machines/server/publisher.py",
    "page/files/model/bully.js",
    "page/files/model/lamport.js",
)
"""The source files that `coreto guide --save` of an earlier release wrote, under the paths that they had then."""
_ENGLISH = (
    "commands",
    "glossary",
    "jetstream",
    "lab",
    "page",
    "report",
    "running",
    "scenarios",
    "ten-minutes",
)
_MOVED = {
    **{f"{name}.md": f"en/{name}.md" for name in _ENGLISH},
    **{f"{name}.md": f"design/{name}.md" for name in ("hot-path", "journal", "packaging", "scripts")},
    **{f"{lang}/{old}.md": f"{lang}/{new}.md" for old, new in MERGED_PAGES.items() for lang in ("en", "pt")},
    "bench.md": "en/figures.md",
    "growth.md": "en/figures.md",
    "cenarios.md": "pt/scenarios.md",
    "comandos.md": "pt/commands.md",
    "dez-minutos.md": "pt/ten-minutes.md",
    "jetstream.pt.md": "pt/jetstream.md",
    "laboratorio.md": "pt/lab.md",
    "pagina.md": "pt/page.md",
    "relatorio.md": "pt/report.md",
    "rodando.md": "pt/running.md",
    "check.md": "en/your-project.md",
    "verificar.md": "pt/your-project.md",
    "protocol/README.md": "en/protocol.md",
    "protocol/README.pt.md": "pt/protocol.md",
    "protocol/by-hand.md": "en/by-hand.md",
    "protocol/na-mao.md": "pt/by-hand.md",
    "protocol/connect.md": "en/your-project.md",
    "protocol/conectar.md": "pt/your-project.md",
    **{f"screens/chat-goes-on-{lang}.svg": f"pictures/chat-goes-on-{lang}.svg" for lang in ("en", "pt")},
    **{f"page/{name}.png": "pictures/page/overview.en.png" for name in ("exported", "live", "projector", "scenario")},
    **{f"page/{name}.png": "pictures/page/election.en.png" for name in ("past", "slow-1", "slow-2", "slow-3")},
    **{f"page/{name}.png": "pictures/page/log.en.png" for name in ("cut", "lesson")},
    "page/phone.png": "pictures/page/chat-phone.png",
}
"""For a former path, today's."""
_FOLDERS = (
    (re.compile(r"(en|pt)/(guide|lessons)/(.+)"), r"\2/\1/\3"),
    (re.compile(r"pictures/guide/(.+)"), r"guide/pictures/\1"),
    (re.compile(r"pictures/(double-click/.+)"), r"\1"),
)
"""Folders that moved as a whole: today's path, and the former one."""
_STARTS = ("first-start-en", "first-start-pt", "narrow-60-columns", "no-colour", "wide-200-columns")
_STEPS = ("1-start", "2-first-message", "3-help", "4-top", "5-second-start")
_SCREENS = (
    *(f"{start}-{step}" for start in _STARTS for step in _STEPS),
    *(f"flood-{who}-{when}" for who in ("ana", "bia") for when in ("during", "after")),
    *(f"kill-{step}" for step in ("ana-1-typing", "ana-2-back", "bia-killer")),
    *(f"partition-ana-{step}" for step in ("1-minority-cut-off", "2-in-the-minority", "3-no-majority", "4-healed")),
    *(f"quorum-ana-{step}" for step in ("1-coordinator-gone", "2-no-quorum", "3-healed")),
    "hostile-shown",
)
_SCREEN_NOTE = (
    "The manual no longer has screens of the prompt: see en/ten-minutes.md.\n"
    "O manual não tem mais telas do prompt: veja pt/ten-minutes.md.\n"
)
_PLOTS = ("channels", "clients", "log", "servers", "size", "users")
_PLOT_NOTE = (
    '<svg xmlns="http://www.w3.org/2000/svg" width="480" height="70" font-family="sans-serif" font-size="16">'
    '<text x="10" y="28">The figures are in en/figures.md.</text>'
    '<text x="10" y="54">Os números estão em pt/figures.md.</text></svg>\n'
)
_LINK = re.compile(r"(?<=\]\()(?![a-z]+:|#)[^)\s]+")


def former_files(files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the content for each former path, given today's files."""
    former_contents = {f"screens/{name}.txt": _SCREEN_NOTE.encode() for name in _SCREENS}
    former_contents["screens/README.md"] = _SCREEN_NOTE.encode()
    former_contents |= {f"growth-{name}.svg": _PLOT_NOTE.encode() for name in _PLOTS}
    return former_contents | {former_path: _copy(files[path], path, former_path) for former_path, path in _moves(files)}


def _moves(files: Mapping[str, bytes]) -> Iterator[tuple[str, str]]:
    yield from _MOVED.items()
    for pattern, former_template in _FOLDERS:
        yield from ((match.expand(former_template), path) for path in files if (match := pattern.fullmatch(path)))


def _copy(content: bytes, path: str, former_path: str) -> bytes:
    """Return a file for another place, from which its links lead to the same files."""
    if not path.endswith(".md"):
        return content
    relative_folder = "../" * former_path.count("/") + posixpath.dirname(path)
    return _LINK.sub(lambda link: posixpath.normpath(f"{relative_folder}/{link[0]}"), content.decode()).encode()
