"""Turns signals, and failures of threads, into a request to stop. Only the program's entry installs this.

In `up`, the single roles, `chat` and `bot`, a signal only requests the stop (see `stop_request`), so further signals
cannot disturb the shutdown. But if the shutdown hangs, a later signal ends the program immediately. The other commands
call `interrupt_on_signal`: the first signal then also raises an exception in the main thread, as Ctrl-C does in any
Python program.

Windows has no signal for a closed window. It calls a function of the program instead, and ends the program when that
function returns, or after five seconds.
"""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from types import FrameType

from coreto.launcher.program import stop_request
from coreto.launcher.program.stop_request import StopRequested

STOP_SECONDS = 5.0
"""A normal stop takes at most this many seconds; a signal after that ends the program immediately."""
CLOSED_WINDOW_SECONDS = 60
"""After the terminal was closed, nobody can send a second signal. So an alarm (SIGALRM) ends the program if it has not
stopped within this many seconds. The limit is long, because removing a project's containers may take half of it."""
WINDOW_CLOSED, LOGGED_OFF, SHUT_DOWN = 2, 5, 6
"""The events that Windows reports to a console program before it ends the program."""

_on_console_event: Callable[[int], int] | None = None
"""The function that Windows calls; it must not be freed while the program runs."""
_is_installed = False
_raises_on_signal = False
"""Whether the next signal raises `StopRequested`."""
_first_signal_at: float | None = None
_failure: Exception | None = None


def install() -> None:
    """Let SIGINT, SIGTERM, a closed terminal and a thread that dies request the stop."""
    global _is_installed
    _is_installed = True
    for signal_number in _stop_signals():
        signal.signal(signal_number, _on_signal)
    threading.excepthook = _on_thread_failure
    sys.unraisablehook = _on_unraisable
    _stop_when_window_closes()


def is_installed() -> bool:
    """Whether `install` was called. That is so if Coreto runs as a program, and not as a library in another one."""
    return _is_installed


def failure() -> Exception | None:
    """Return the failure of a thread that has requested the stop, if there is one."""
    return _failure


def interrupt_on_signal() -> None:
    """Let the next signal raise `StopRequested` in the main thread, wherever that thread is. If the stop has already
    been requested, raise `StopRequested` now."""
    global _raises_on_signal
    _raises_on_signal = True
    if stop_request.is_requested():
        stop_interrupting()
        raise StopRequested


def stop_interrupting() -> None:
    """Undo `interrupt_on_signal`, before a clean-up that no signal may interrupt."""
    global _raises_on_signal
    _raises_on_signal = False


def request_stop() -> None:
    """Stop the program as a signal does; may be called from any thread."""
    stop_request.request()
    main_thread_id = threading.main_thread().ident
    if not _raises_on_signal or main_thread_id is None:
        return
    if sys.platform == "win32":
        signal.raise_signal(signal.SIGTERM)
    else:
        signal.pthread_kill(main_thread_id, signal.SIGTERM)  # wakes the main thread if it is waiting


def ignore() -> None:
    """Ignore all further signals."""
    for signal_number in _stop_signals():
        signal.signal(signal_number, signal.SIG_IGN)


def _stop_signals() -> list[signal.Signals]:
    stop_signals = [signal.SIGINT, signal.SIGTERM]
    if sys.platform == "win32":
        stop_signals.append(signal.SIGBREAK)
    elif signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # under `nohup`, it must stay ignored
        stop_signals.append(signal.SIGHUP)
    return stop_signals


def _stop_when_window_closes() -> None:
    """Make the program shut down normally if its window is closed.

    Windows promises the events of a logout and of a shutdown only to services. So those may end the program as a kill
    does, which loses no acknowledged message.
    """
    global _on_console_event
    if sys.platform == "win32":
        import ctypes

        def on_event(event: int) -> int:
            if event not in (WINDOW_CLOSED, LOGGED_OFF, SHUT_DOWN):
                return 0  # not handled: Windows calls the next handler
            request_stop()
            time.sleep(STOP_SECONDS)  # the main thread ends the program meanwhile
            return 1

        _on_console_event = ctypes.WINFUNCTYPE(ctypes.c_int, ctypes.c_ulong)(on_event)
        ctypes.windll.kernel32.SetConsoleCtrlHandler(_on_console_event, 1)


def _on_signal(signal_number: int, _frame: FrameType | None) -> None:
    global _first_signal_at
    now = time.monotonic()
    if _first_signal_at is None:
        _first_signal_at = now
    elif now > _first_signal_at + STOP_SECONDS:
        os._exit(128 + signal_number)  # the exit status that shells use for this signal
    if sys.platform != "win32" and signal_number == signal.SIGHUP:
        signal.alarm(CLOSED_WINDOW_SECONDS)
    stop_request.request()
    if _raises_on_signal:
        stop_interrupting()
        raise StopRequested


def _on_thread_failure(crash: threading.ExceptHookArgs) -> None:
    global _failure
    from coreto.net.threads import ThreadError  # the handlers are installed before anything large is loaded

    error = crash.exc_value
    if isinstance(error, ThreadError):
        _failure = _failure or error
        request_stop()
    elif isinstance(error, Exception | SystemExit):  # a thread outside any `ThreadGroup`: report it, and go on
        sys.stderr.write(f"{ThreadError(threading.current_thread().name, error)}\n")


def _on_unraisable(unraisable: sys.UnraisableHookArgs) -> None:
    """Handle an exception in a destructor, which Python cannot raise."""
    global _raises_on_signal
    if isinstance(unraisable.exc_value, StopRequested):
        # The signal arrived during a destructor, so its exception is lost. Let the next Ctrl-C raise another.
        _raises_on_signal = True
    elif unraisable.exc_value is None or sys.is_finalizing():
        sys.__unraisablehook__(unraisable)
    else:
        from coreto.net.crash_log import explain

        sys.stderr.write(f"{explain(unraisable.exc_value)}\n")
