"""`coreto --version`: the release, the commit, and the version number of each format that Coreto stores or
replicates."""

from __future__ import annotations

import subprocess
from pathlib import Path

from coreto import __version__
from coreto.texts import _

GIT_SECONDS = 5.0
"""Maximum wait for git."""
_PACKAGE = Path(__file__).parents[2]


def version_lines() -> list[str]:
    """The first line is for programs, and has only the name and the release."""
    numbers = ", ".join(f"{name} {number}" for name, number in formats().items())
    return [
        f"coreto {__version__}",
        _("commit: {commit}", commit=commit() or "?"),
        _("formats: {formats}", formats=numbers),
    ]


def formats() -> dict[str, int]:
    """Return the newest format of each kind that this program reads. Servers of one cluster need the same `peer`."""
    # Each number is defined beside the code that reads its format. Only `--version` should pay for these imports.
    from coreto.journal import file as journal
    from coreto.launcher.data import lab_state
    from coreto.launcher.offline import backup
    from coreto.page.teaching import progress
    from coreto.store import reference, server
    from coreto.store.migrations import newest_format
    from coreto.teaching import lesson
    from coreto.teaching.scenarios import model as scenario
    from coreto.tools.check.classes import class_check, decisions
    from coreto.tools.check.system import record
    from coreto.wire.log import APPLY_VERSION
    from coreto.wire.peer import PEER_VERSION

    return {
        "log": APPLY_VERSION,
        "peer": PEER_VERSION,
        server.FILE_NAME: server.FORMAT,
        reference.FILE_NAME: newest_format(reference.MIGRATIONS),
        "backup": backup.FORMAT,
        "journal": journal.VERSION,
        "scenario": scenario.FORMAT,
        "lesson": lesson.FORMAT,
        progress.FILE_NAME: progress.FORMAT,
        "system.record": record.VERSION,
        lab_state.LAB_FILE: lab_state.FORMAT,
        "decisions.toml": decisions.FORMAT,
        "class-results": class_check.SAVED_FORMAT,
    }


def commit(package: Path = _PACKAGE) -> str:
    """Return the commit that setup.py has noted in a built package, or that of the checkout; "" if it is unknown."""
    commit_file = package / "commit.txt"
    checkout = package.parents[1]
    if commit_file.is_file():
        return commit_file.read_text("utf-8").strip()
    if not (checkout / ".git").exists():  # git would answer for any repository further up
        return ""
    git_command = ["git", "-C", str(checkout), "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*"]
    try:
        return subprocess.run(
            git_command, capture_output=True, text=True, timeout=GIT_SECONDS, check=False
        ).stdout.strip()
    except (OSError, subprocess.TimeoutExpired):
        return ""
