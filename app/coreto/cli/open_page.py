"""`coreto open`: serve the page. A browser is waiting, so each way of serving imports only what it needs."""

from __future__ import annotations

import argparse
import gc
import sys
import threading
from pathlib import Path

from coreto.cli.statuses import DONE
from coreto.texts import _


def run_open(options: argparse.Namespace) -> int:
    """Serve a journal as a web page until the command is stopped.

    To serve its own page, a running cluster starts `coreto open FOLDER --steered`, where FOLDER is its data folder.
    """
    return _serve_cluster(Path(options.file)) if options.steered else _serve_journal(Path(options.file), options)


def _serve_cluster(folder: Path) -> int:
    gc.disable()  # imports leave no garbage, and looking for it takes a tenth of their time
    # This process never speaks TLS. With `ssl`, importing aiohttp reads all of the system's certificates twice.
    sys.modules.setdefault("ssl", None)  # type: ignore[arg-type]
    import aiohttp.web  # noqa: F401

    from coreto.page.process import serve_live

    gc.freeze()
    gc.enable()
    serve_live(folder, sys.stdout.buffer, sys.stdin.buffer)
    return DONE


def _serve_journal(path: Path, options: argparse.Namespace) -> int:
    from coreto.capture.files import is_capture
    from coreto.cli.printing import fail, say
    from coreto.cli.tap import journal_of
    from coreto.journal.file import JournalError, open_journal
    from coreto.net.reach import LOOPBACK
    from coreto.page.browser import open_browser
    from coreto.page.recording import say_what_is_missing, serve_recording

    try:
        _header, events = journal_of([path], options) if is_capture(path) else open_journal(path)
    except JournalError as error:
        if not error.events:
            return fail(str(error))
        say(_("{reason} All events before that line are shown.", reason=error))
        events = error.events
    gc.freeze()  # what exists now stays to the end
    server, address = serve_recording(events, LOOPBACK, 0, path.stem)
    say(_("See it in your browser: {address}", address=address))
    say_what_is_missing(events, say)
    say(_("Press Ctrl-C to stop."))
    if not options.no_browser:
        open_browser(address)
    try:
        while True:  # in slices, so that every system delivers signals
            threading.Event().wait(1.0)
    except KeyboardInterrupt:
        return DONE
    finally:
        server.stop()
