"""Notices crashes that Coreto survives, in any role, thread, child process or browser page.

Coreto restarts a crashed role, so a test or benchmark would usually pass anyway. While a `CrashWatcher` is active,
every process that inherits its environment appends each crash to one file (see `coreto.net.crash_log`).

`python -m tests.support.crashes MODULE [ARGUMENT…]` runs a module, and fails if anything crashed meanwhile.
"""

import json
import os
import runpy
import sys
import tempfile
from pathlib import Path

from coreto.net.crash_log import WATCHER_VARIABLE, CrashError, report_to_watcher

SHOWN_CRASHES_MAX = 3


class CrashWatcher:
    """Collects the crashes of this process, and of those that it starts, inside a `with` block."""

    def __enter__(self):
        self._folder = tempfile.TemporaryDirectory(prefix="coreto-crashes-", ignore_cleanup_errors=True)
        self._file = Path(self._folder.name, "crashes.jsonl")
        self._file.touch()
        # Some tests run the program as another user.
        self._file.parent.chmod(0o711)
        self._file.chmod(0o622)
        self._read_bytes = 0
        self._outer_file = os.environ.get(WATCHER_VARIABLE)
        os.environ[WATCHER_VARIABLE] = str(self._file)
        return self

    def __exit__(self, *_error):
        if self._outer_file is None:
            os.environ.pop(WATCHER_VARIABLE, None)
        else:
            os.environ[WATCHER_VARIABLE] = self._outer_file
        self._folder.cleanup()

    def take(self, expected_types=()):
        """Return the tracebacks of the crashes since the last call, except those with an expected exception type."""
        with self._file.open("rb") as file:
            file.seek(self._read_bytes)
            lines = [line for line in file if line.endswith(b"\n")]  # another process may be writing the last one
        self._read_bytes += sum(map(len, lines))
        crashes = map(json.loads, lines)
        return [crash["traceback"] for crash in crashes if crash["type"] not in expected_types]


def describe_crashes(tracebacks):
    return "\n\n".join([f"Unexpected crashes: {len(tracebacks)}", *tracebacks[:SHOWN_CRASHES_MAX]])


def watch_pages(browser):
    """Report the uncaught exceptions of every page that a Playwright browser opens from now on."""
    new_context, new_page = browser.new_context, browser.new_page

    def report(event):
        report_to_watcher(event.error.name or "Error", f"browser page\n{event.error.stack or event.error.message}")

    def new_watched_context(**options):
        context = new_context(**options)
        context.on("weberror", report)
        return context

    def new_watched_page(**options):
        page = new_page(**options)
        page.context.on("weberror", report)
        return page

    browser.new_context, browser.new_page = new_watched_context, new_watched_page


def run_watched(module):
    """Run a module as `python -m` would. Return its exit status, or 70 after a crash."""
    status = 0
    with CrashWatcher() as watcher:
        try:
            runpy.run_module(module, run_name="__main__", alter_sys=True)
        except SystemExit as end:
            status = end.code
        finally:
            if tracebacks := watcher.take():
                print(describe_crashes(tracebacks), file=sys.stderr)
    return CrashError.status if tracebacks else status


if __name__ == "__main__":
    sys.exit(run_watched(sys.argv.pop(1)))
