"""Programs that some tests need, such as a browser.

On a user's machine a test whose program is missing is skipped, and the last lines name the program. With CI=true it
fails, so that a green run always means that everything ran.
"""

import os
import shutil

import pytest

OTHER_NAMES = {
    "chromium": ("chromium-browser", "google-chrome"),
    "firefox": ("firefox-esr",),
}
SYSTEM_FOLDERS = ("/usr/sbin", "/sbin")
"""Debian puts nats-server and nft there, which is not on the path of a user."""
MISSING = "not installed: "
"""The beginning of the reason for a skip."""


def needs(*tools):
    """Return the mark for a test that runs these programs."""
    return pytest.mark.needs(*tools)


def find(tool):
    """Return the path of a program, or None."""
    path = os.pathsep.join([os.environ.get("PATH", ""), *SYSTEM_FOLDERS])
    return next(filter(None, (shutil.which(name, path=path) for name in (tool, *OTHER_NAMES.get(tool, ())))), None)


def require(tool):
    """Return the path of a program, or end the test."""
    return find(tool) or missing(tool)


def missing(what):
    """End the test because `what` is not on this machine."""
    if os.environ.get("CI") == "true":
        pytest.fail(f"{MISSING}{what}. With CI=true every test must run: see .ci/install.", pytrace=False)
    pytest.skip(MISSING + what)
