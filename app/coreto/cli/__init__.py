"""The command line (architecture.md §9). `main` parses arguments, runs a command and maps its outcome to an exit
status.

Large modules are imported lazily to keep `--help` fast.

Here a *role* is a command in `commands.ROLES`, such as `up`, `server` or `chat`. It runs until it is stopped, so Ctrl-C
is a normal exit. Ctrl-C interrupts any other command.
"""

import argparse
import contextlib
import errno
import gc
import io
import json
import os
import sys
from collections.abc import Sequence
from pathlib import Path

from coreto.cli.commands import CLIENT_COMMAND_NAMES, ROLES, flags_of
from coreto.cli.output_guard import check_outputs
from coreto.cli.parser import language_flag, parse
from coreto.cli.settings import file_language
from coreto.cli.statuses import DONE, FAILED, INTERNAL, INTERRUPTED
from coreto.launcher.program import signals, stop_request
from coreto.net.crash_log import explain, log_crash, save_crashes_in
from coreto.texts import ExplainedError, _, activate, choose_language
from coreto.texts.flag_advice import offering


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit status. Inside another program, leave its signals and streams alone."""
    argument_list = list(sys.argv[1:] if arguments is None else arguments)
    _replace_closed_streams()
    if signals.is_installed():  # Coreto is the program, and not a library in another one
        save_crashes_in(_crash_file)
        _buffer_output_lines()
    with contextlib.ExitStack() as streams:
        status = _run_and_catch(argument_list, streams)
        # A thread that fails requests a stop, so the command itself may have ended normally.
        if failure := signals.failure():
            status = FAILED if isinstance(failure, signals.ForcedStopError) else INTERNAL
            return _report_crash(_("Coreto has stopped. {reason}", reason=failure), argument_list, status)
        return status


def _run_and_catch(arguments: list[str], streams: contextlib.ExitStack) -> int:
    try:
        return _run(arguments, streams)
    except KeyboardInterrupt:
        return _status_after_interrupt(arguments)
    except BrokenPipeError:  # the reader has closed our output, as in `coreto guide lab | head`
        _drop_output()
        sys.stderr.close()
        return INTERRUPTED
    except Exception as error:
        if stop_request.is_requested() and not _is_role(arguments):  # an interrupt can leave any code half done
            log_crash(error)
            return INTERRUPTED
        if isinstance(error, OSError) and error.errno == errno.ENOSPC:
            return _report_disk_full()
        return _report_crash(str(explain(error)), arguments)


def _run(arguments: list[str], streams: contextlib.ExitStack) -> int:
    """Run the command and return its exit status. If it fails for a known reason, print the reason."""
    options = argparse.Namespace()
    try:
        if sys.platform == "win32":
            from coreto.cli.windows_pipes import prepare_pipes

            prepare_pipes(is_own_process=signals.is_installed())
        requested_language = language_flag(arguments) or os.environ.get("CORETO_LANG") or file_language(os.environ)
        activate(choose_language(requested_language, os.environ))
        options = parse(arguments)
        # Tell the error messages which flags this command has, so that their advice fits it.
        streams.enter_context(offering(flags_of(options.command)))
        check_outputs(options)
        if signals.is_installed():
            # The command's modules are loaded, and stay. At exit, Python would else spend a fifth of a short
            # command's time on collecting them.
            gc.freeze()
            _prepare_stop(options, streams)
        if options.command in CLIENT_COMMAND_NAMES:
            from coreto.cli.operate.find_cluster import find_cluster

            stop_request.unless_stopped("find-cluster", lambda: find_cluster(options, arguments))
        status = int(options.run(options))
        if not sys.stdout.closed:
            sys.stdout.flush()  # an error at exit would be a traceback
        return status
    except ExplainedError as error:
        from coreto.cli.printing import show_failure

        return show_failure(error, options)


def _prepare_stop(options: argparse.Namespace, streams: contextlib.ExitStack) -> None:
    """Decide how Ctrl-C and other signals end the command.

    A role watches `stop_request`, and shuts down in order. Its output goes through a queue, so that a terminal that
    accepts no output cannot keep it from stopping. Any other command gets a `KeyboardInterrupt`.
    """
    if options.command not in ROLES:
        signals.interrupt_on_signal()
        return
    from coreto.launcher.program.standard_streams import queued_streams

    stop_request.check()
    # A child process of `coreto up` (`steered`) does not wait at its end until all its output is written: its parent
    # can restart it only after it has exited.
    streams.enter_context(queued_streams(waits_at_end=not getattr(options, "steered", False)))


def _is_role(arguments: Sequence[str]) -> bool:
    """Whether the command runs until it is stopped. Without a command's name, it is taken to be `up`."""
    return not arguments or arguments[0].startswith("-") or arguments[0] in ROLES


def _status_after_interrupt(arguments: Sequence[str]) -> int:
    """A signal is the normal end of a role, but cuts any other command short."""
    return DONE if _is_role(arguments) else INTERRUPTED


def _replace_closed_streams() -> None:
    """Replace each standard stream that was closed before the program started with an empty one."""
    sys.stdin = sys.stdin or io.StringIO()  # Windows would call the null device a terminal
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, os.fdopen(os.open(os.devnull, os.O_WRONLY), "w", encoding="utf-8"))


def _buffer_output_lines() -> None:
    """Give an unbuffered standard output a line buffer. Under `PYTHONUNBUFFERED`, Python drops the rest of a write that
    a signal interrupts, such as Ctrl-Z."""
    stdout = sys.stdout
    if isinstance(stdout, io.TextIOWrapper) and isinstance(stdout.buffer, io.FileIO):
        sys.stdout = os.fdopen(
            stdout.fileno(), "w", buffering=1, encoding=stdout.encoding, errors=stdout.errors, closefd=False
        )


def _report_disk_full() -> int:
    """Say that the disk is full, and return the exit status."""
    print(
        _("The disk is full, and not everything could be written: free some space, or write to another disk."),
        file=sys.stderr,
    )
    _drop_output()
    return FAILED


def _drop_output() -> None:
    with contextlib.suppress(OSError):
        sys.stdout.close()  # else Python would try to write the rest of the output at exit, and fail again


def _report_crash(error_text: str, arguments: Sequence[str], status: int = INTERNAL) -> int:
    if "--json" in arguments:
        print(json.dumps({"error": error_text, "status": status}))
    else:
        print(error_text, file=sys.stderr)
    return status


def _crash_file() -> Path:
    """Return the crash log. It is outside every data folder, which may be temporary, or be the cause of the crash."""
    from platformdirs import user_data_path

    return user_data_path("coreto-logs", appauthor=False) / "crashes.log"
