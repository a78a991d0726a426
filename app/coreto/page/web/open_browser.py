"""Opens the user's browser."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from contextlib import suppress

from coreto.launcher.program.unpacked import system_environment
from coreto.net.threads import ThreadGroup

DISPLAY_VARIABLES = ("DISPLAY", "WAYLAND_DISPLAY")
"""Environment variables of a Linux session with a screen."""
OPENERS = ("xdg-open", "gio open", "x-www-browser", "firefox", "chromium", "chromium-browser", "google-chrome")


def open_browser(address: str) -> None:
    """Open an address in the browser, in the background. Do nothing if the computer has no screen."""
    if sys.platform in ("win32", "darwin") or any(os.environ.get(name) for name in DISPLAY_VARIABLES):
        import webbrowser  # most starts open no browser

        is_packaged = sys.platform == "linux" and hasattr(sys, "_MEIPASS")
        opener = _open_with_system_libraries if is_packaged else webbrowser.open
        # Nobody joins it, because it may last as long as the browser. Without a browser, the program goes on.
        ThreadGroup(lambda failure: sys.stderr.write(f"{failure}\n")).start("browser", lambda: opener(address))


def _open_with_system_libraries(address: str) -> None:
    """Try the commands in BROWSER, then the usual ones. `webbrowser` would pass on our library path, and a browser
    may not start with the standalone executable's libraries."""
    for command in filter(str.strip, (*os.environ.get("BROWSER", "").split(os.pathsep), *OPENERS)):
        with suppress(OSError, ValueError, subprocess.CalledProcessError):
            arguments = shlex.split(command if "%s" in command else f"{command} %s")
            subprocess.run(
                [argument.replace("%s", address) for argument in arguments],
                env=system_environment(),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
                check=True,
            )
            return
