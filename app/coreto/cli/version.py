"""`coreto --version`: the release, the commit, and the number of everything that is stored or replicated."""

from __future__ import annotations

import subprocess
from pathlib import Path

from coreto import __version__
from coreto.check.system import record
from coreto.journal import file as journal
from coreto.lab.scenarios import model as scenario
from coreto.launcher import offline
from coreto.store import reference, server
from coreto.store.migrations import newest_format
from coreto.texts import _
from coreto.wire.log import APPLY_VERSION

GIT_SECONDS = 5.0
"""Maximum wait for git."""
_PACKAGE = Path(__file__).parents[1]


def version_lines() -> list[str]:
    """The first line is for programs, and has only the name and the release."""
    numbers = ", ".join(f"{name} {number}" for name, number in formats().items())
    return [
        f"coreto {__version__}",
        _("commit: {commit}", commit=commit() or "?"),
        _("formats: {formats}", formats=numbers),
    ]


def formats() -> dict[str, int]:
    """Return the newest format of each kind that this program reads. Servers of one cluster need the same `log`."""
    return {
        "log": APPLY_VERSION,
        server.FILE_NAME: server.FORMAT,
        reference.FILE_NAME: newest_format(reference.MIGRATIONS),
        "backup": offline.FORMAT,
        "journal": journal.VERSION,
        "scenario": scenario.FORMAT,
        "system.record": record.VERSION,
    }


def commit(package: Path = _PACKAGE) -> str:
    """Return the commit that setup.py has noted in a built package, or that of the checkout; "" if it is unknown."""
    noted, checkout = package / "commit.txt", package.parents[1]
    if noted.is_file():
        return noted.read_text("utf-8").strip()
    if not (checkout / ".git").exists():  # git would answer for any repository further up
        return ""
    asked = ["git", "-C", str(checkout), "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*"]
    try:
        return subprocess.run(asked, capture_output=True, text=True, timeout=GIT_SECONDS, check=False).stdout.strip()
    except (OSError, subprocess.TimeoutExpired):
        return ""
