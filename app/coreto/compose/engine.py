"""The user's Docker, called through its command line, so that its contexts, logins and plugins work as usual."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from coreto.launcher.spawn import apart
from coreto.texts import ExplainedError, _

COMMAND_SECONDS = 120.0
"""Maximum time for a command that builds nothing; a busy laptop needs many seconds to start a container."""
PROBE_SECONDS = 30.0
"""Maximum wait for the first answer of the engine."""
LINES_SHOWN = 15
"""The number of last lines of a failed command that an error keeps."""
_WINDOWS_NEEDS = ("SYSTEMROOT", "PROGRAMDATA", "PROGRAMFILES")
"""Docker's client finds its plugins through these variables."""


class ComposeError(ExplainedError):
    """Raised if a project cannot be run. `lines` are the last lines of output: a stranger's text."""

    def __init__(self, sentence: str, lines: Sequence[str] = ()) -> None:
        super().__init__(sentence)
        self.lines = list(lines)


class EngineError(ComposeError):
    """Raised if this machine cannot run any project. `code`: missing, permission, stopped, windows or no_compose."""

    def __init__(self, code: str, sentence: str) -> None:
        super().__init__(sentence)
        self.code = code


class Engine:
    """A Docker engine that answers, with Compose."""

    def __init__(self, program: str) -> None:
        self._program = program
        self.version = ""

    @classmethod
    def find(cls) -> Engine:
        """Return the engine that `docker` uses; raise `EngineError` with the reason if there is none."""
        program = shutil.which("docker")
        if program is None:
            raise EngineError("missing", _("Docker is not installed: install Docker Desktop or Docker Engine."))
        engine = cls(program)
        engine._probe()
        return engine

    def run(
        self,
        *arguments: str | Path,
        feed: bytes = b"",
        seconds: float = COMMAND_SECONDS,
        environment: Mapping[str, str] | None = None,
    ) -> str:
        """Run `docker` and return its output. Raise `ComposeError` if it fails or takes longer than `seconds`."""
        with self.spawn(*arguments, stdin=subprocess.PIPE, stderr=subprocess.PIPE, environment=environment) as process:
            try:
                output, errors = process.communicate(feed, seconds)
            except subprocess.TimeoutExpired:
                raise ComposeError(_("Docker did not finish within {seconds} s.", seconds=round(seconds))) from None
            finally:
                end(process)
        if process.returncode:
            lines = [line.strip() for line in errors.decode(errors="replace").splitlines() if line.strip()]
            reason = lines[-1] if lines else str(process.returncode)
            raise ComposeError(_("Docker reports: {reason}", reason=reason), lines[-LINES_SHOWN:])
        return output.decode(errors="replace")

    def spawn(
        self,
        *arguments: str | Path,
        stdin: int = subprocess.DEVNULL,
        stdout: int = subprocess.PIPE,
        stderr: int = subprocess.STDOUT,
        environment: Mapping[str, str] | None = None,
    ) -> subprocess.Popen[bytes]:
        """Start `docker`, out of the reach of Ctrl-C. The caller reads its output and calls `end`."""
        if environment is None:  # COMPOSE_REMOVE_ORPHANS and the like would change what our commands do
            environment = {name: value for name, value in os.environ.items() if not name.startswith("COMPOSE_")}
        command = [self._program, *map(str, arguments)]
        try:
            return subprocess.Popen(command, stdin=stdin, stdout=stdout, stderr=stderr, env=environment, **apart())
        except OSError as error:
            raise ComposeError(_("Docker reports: {reason}", reason=error.strerror)) from None

    def run_without_environment(self, *arguments: str | Path, folder: Path) -> str:
        """Run a command that needs no engine, so that `${…}` in a compose file finds none of the user's variables."""
        environment = {name: os.environ[name] for name in _WINDOWS_NEEDS if name in os.environ}
        settings = os.environ.get("DOCKER_CONFIG") or Path.home() / ".docker"
        return self.run("--config", settings, *arguments, environment={**environment, "PWD": str(folder)})

    def inspect(self, *containers: str) -> list[dict[str, Any]]:
        return msgspec.json.decode(self.run("container", "inspect", *containers), type=list[dict[str, Any]])

    def has_image(self, image: str) -> bool:
        try:
            self.run("image", "inspect", "--format", "{{.Id}}", "--", image)
        except ComposeError:
            return False
        return True

    def _probe(self) -> None:
        try:
            answer = self.run("version", "--format", "{{.Server.Os}} {{.Server.Version}}", seconds=PROBE_SECONDS)
        except ComposeError as error:
            if any("permission denied" in line.lower() or "access is denied" in line.lower() for line in error.lines):
                sentence = _("You may not use Docker: ask to be added to the group docker, and log in again.")
                raise EngineError("permission", sentence) from None
            sentence = _("Docker is installed, but not running: start Docker Desktop, or the service docker.")
            raise EngineError("stopped", sentence) from None
        system, _space, self.version = answer.strip().partition(" ")
        if system == "windows":
            raise EngineError("windows", _("Docker is set to Windows containers: switch it to Linux containers."))
        try:
            self.run("compose", "version", seconds=PROBE_SECONDS)
        except ComposeError:
            sentence = _("Docker Compose is missing: install the plugin that provides `docker compose`.")
            raise EngineError("no_compose", sentence) from None


def end(process: subprocess.Popen[bytes]) -> None:
    """Kill a command that still runs, together with the plugin that it has started."""
    if process.poll() is None:
        with contextlib.suppress(OSError):
            if sys.platform == "win32":
                process.kill()
            else:
                os.killpg(process.pid, signal.SIGKILL)
        process.wait()
