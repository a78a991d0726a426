"""Runs the program as users and scripts do."""

import ctypes
import os
import signal
import subprocess
import sys
from pathlib import Path

PYTHON = sys.executable
if sys.platform == "win32":
    # A venv's python.exe only starts the real one, so a test would stop or kill the wrong process.
    PYTHON = sys._base_executable
    os.environ["__PYVENV_LAUNCHER__"] = sys.executable
COMMAND = tuple(os.environ.get("PROGRAM", "").split()) or (PYTHON, "-m", "coreto")
"""The program to test: with PROGRAM=FILE a packaged one, else that of this checkout."""
Finished = subprocess.CompletedProcess[str]
NOT_OURS = ("CORETO_", "LC_", "PYTHONDONTWRITEBYTECODE")
"""Omitted settings; with the last one, every program would compile all its files again."""
END_SECONDS = 60.0
"""Maximum seconds for a program that does not hang, on a busy machine too."""


def environment() -> dict[str, str]:
    """Return the environment without settings of the developer."""
    inherited = {key: value for key, value in os.environ.items() if not key.startswith(NOT_OURS)}
    for size in ("COLUMNS", "LINES"):  # readline sets them for pytest's workers, and they would beat a terminal's size
        inherited.pop(size, None)
    return inherited | {"LANG": "C.UTF-8", "NO_COLOR": "1"}


def run(*arguments: str | Path, commands: str = "", seconds: float = END_SECONDS) -> Finished:
    """Run the program to its end with `commands` on standard input; kill it if it does not end."""
    return subprocess.run(
        [*COMMAND, *map(str, arguments)],
        input=commands,
        capture_output=True,
        encoding="utf-8",
        env=environment(),
        timeout=seconds,
        check=False,
    )


def start(*arguments: str | Path) -> subprocess.Popen[str]:
    """Start the program with pipes for its three streams."""
    pipe = subprocess.PIPE
    command = [*COMMAND, *map(str, arguments)]
    return subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, encoding="utf-8", env=environment())


def send_signal(process: subprocess.Popen, number: int = signal.SIGTERM) -> None:
    """Send a signal. Windows has none: there a request to stop is Ctrl-C, and every other signal kills."""
    if sys.platform != "win32":
        process.send_signal(number)
    elif number in (signal.SIGINT, signal.SIGTERM):
        # As a console does it: in a new thread of the program. This needs no console, and reaches no other process.
        start_thread = ctypes.WinDLL("kernel32").CreateRemoteThread
        start_thread.argtypes = [ctypes.c_void_p] * 7
        routine = ctypes.cast(ctypes.windll.kernelbase.CtrlRoutine, ctypes.c_void_p)
        start_thread(int(process._handle), None, None, routine, int(signal.CTRL_C_EVENT), None, None)
    else:
        process.kill()
