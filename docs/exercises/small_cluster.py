"""Starts Coreto's reference, proxy and broker, and three small servers with your replicated chat.

    python small_cluster.py replicated_chat.py

Type `stop 2` to kill server 2, `start 2` to start it again, and `quit` or Ctrl-C to end everything.
"""

import argparse
import locale
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

HERE = Path(__file__).parent
NUMBERS = ("1", "2", "3")
ROLES = {"reference": [], "proxy": [], "broker": ["--foreign-servers"]}
ROLE_PORTS = {"broker": 1, "proxy": 2, "reference": 5}  # where a server finds each role, from the base port on
SERVER_PORT = 30  # plus the server's number
START_SECONDS, STOP_SECONDS = 60, 5
HELP = "Type stop 1, start 1 (or 2, or 3), or quit."
# With one hash seed, all nodes go through a set of strings in the same order, as they do before the judge.
VARIABLES = {"PYTHONHASHSEED": "0", "PYTHONUNBUFFERED": "1", "PYTHONIOENCODING": "utf-8"}
PORTUGUESE = {
    HELP: "Digite stop 1, start 1 (ou 2, ou 3), ou quit.",
    "has ended": "terminou",
    "The {} did not start.": "O programa {} não iniciou.",
    "Server {} is running already.": "O servidor {} já está rodando.",
    "Server {} is stopped already.": "O servidor {} já está parado.",
    "There is no file {}.": "O arquivo {} não existe.",
    "The program coreto was not found. Give its path with --coreto.": (
        "O programa coreto não foi encontrado. Informe o caminho dele com --coreto."
    ),
    "Port {} is in use. Quit the Coreto that is running, or choose another --base-port.": (
        "A porta {} está em uso. Feche o Coreto que está rodando, ou escolha outra --base-port."
    ),
    "This Python lacks {}. Install it: {} -m pip install pyzmq msgpack": (
        "Falta {} neste Python. Instale com: {} -m pip install pyzmq msgpack"
    ),
}


def translated(text, *values):
    names = [os.environ.get(name) for name in ("CORETO_LANG", "LC_ALL", "LC_MESSAGES", "LANG")]
    language = next(filter(None, names), None) or locale.setlocale(locale.LC_CTYPE)  # Windows sets no variable
    return (PORTUGUESE[text] if language.lower().startswith(("pt", "portuguese")) else text).format(*values)


class Cluster:
    """The programs that this script has started, by their labels."""

    def __init__(self, file, coreto, base_port):
        self.file, self.coreto, self.base_port = file, coreto, base_port
        self.programs = {}

    def start_roles(self):
        """Return when they all listen, so that no server complains of a role that is only slow to start."""
        for role, flags in ROLES.items():
            self.start(role, [self.coreto, role, *flags, "--base-port", str(self.base_port)])
        deadline = time.monotonic() + START_SECONDS
        for role, offset in ROLE_PORTS.items():
            while not is_in_use(self.base_port + offset):
                time.sleep(0.2)
                if self.programs[role].poll() is not None or time.monotonic() > deadline:
                    sys.exit(translated("The {} did not start.", role))

    def start_server(self, number):
        flags = [f"--{role}=tcp://127.0.0.1:{self.base_port + offset}" for role, offset in ROLE_PORTS.items()]
        flags.append(f"--port={self.base_port + SERVER_PORT + int(number)}")
        self.start(f"server {number}", [sys.executable, HERE / "small_server.py", self.file, number, "3", *flags])

    def start(self, label, command):
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        program = subprocess.Popen(command, env=os.environ | VARIABLES, encoding="utf-8", errors="replace", **streams)
        self.programs[label] = program
        threading.Thread(target=show_output, args=(label, program), daemon=True).start()

    def obey(self, words):
        if len(words) != 2 or words[0] not in ("stop", "start") or words[1] not in NUMBERS:
            print(translated(HELP))
            return
        program = self.programs[f"server {words[1]}"]
        is_running = program.poll() is None
        if words[0] == "stop" and is_running:
            program.kill()  # like a crash
            program.wait()
        elif words[0] == "start" and not is_running:
            self.start_server(words[1])
        else:
            text = "Server {} is running already." if is_running else "Server {} is stopped already."
            print(translated(text, words[1]))

    def end(self):
        for program in self.programs.values():
            program.terminate()
        for program in self.programs.values():
            with suppress(subprocess.TimeoutExpired):
                program.wait(STOP_SECONDS)
            program.kill()


def show_output(label, program):
    for line in program.stdout:
        print(f"{label:<9} | {line}", end="")
    print(f"{label:<9} | {translated('has ended')}\n", end="")


def find_coreto():
    """The downloaded program is usually in the current folder, and an installed one beside Python or on the PATH."""
    folders = [Path.cwd(), Path(sys.executable).parent, os.environ.get("PATH", "")]
    return shutil.which("coreto", path=os.pathsep.join(map(str, folders)))


def is_in_use(port):
    with socket.socket() as probe:
        probe.settimeout(0.2)
        return probe.connect_ex(("127.0.0.1", port)) == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", nargs="?", default=HERE / "replicated_chat.py", help="default: the worked solution")
    parser.add_argument("--coreto", default=find_coreto(), help="the program, if it is not found")
    parser.add_argument("--base-port", type=int, default=5555, help="give `coreto chat` the same")
    options = parser.parse_args()
    if not Path(options.file).is_file():
        sys.exit(translated("There is no file {}.", options.file))
    if not options.coreto or not shutil.which(options.coreto):
        sys.exit(translated("The program coreto was not found. Give its path with --coreto."))
    for port in (options.base_port + offset for offset in (0, *ROLE_PORTS.values())):
        if is_in_use(port):
            text = "Port {} is in use. Quit the Coreto that is running, or choose another --base-port."
            sys.exit(translated(text, port))
    sys.stdout.reconfigure(line_buffering=True, errors="backslashreplace")
    for name in ("SIGTERM", "SIGHUP", "SIGBREAK"):  # so that `finally` runs, also when the terminal is closed
        if hasattr(signal, name):
            signal.signal(getattr(signal, name), signal.default_int_handler)
    cluster = Cluster(options.file, options.coreto, options.base_port)
    try:
        cluster.start_roles()
        for number in NUMBERS:
            cluster.start_server(number)
        print(translated(HELP))
        for line in sys.stdin:
            words = line.lower().split()
            if words == ["quit"]:
                break
            cluster.obey(words)
    finally:
        cluster.end()


if __name__ == "__main__":
    try:
        import msgpack  # noqa: F401 -- or each server would fail with a traceback
        import zmq  # noqa: F401
    except ImportError as missing:
        text = "This Python lacks {}. Install it: {} -m pip install pyzmq msgpack"
        sys.exit(translated(text, missing.name, sys.executable))
    with suppress(KeyboardInterrupt):
        main()
