"""Calls JavaScript from tests. The calls share one Node.js, whose start costs more than most of them."""

import json
import subprocess
from pathlib import Path

import msgspec
import pytest

from tests.support.sockets import within
from tests.support.tools import require

RUNNER = Path(__file__).with_suffix(".js")


class JavaScriptFunction:
    """The default export of a module, which must keep no state between calls. `seconds` limits each call."""

    def __init__(self, module, seconds):
        self._module = module
        self._seconds = seconds
        self._process = None

    def __call__(self, *arguments):
        if self._process is None:
            command = [require("node"), RUNNER, self._module.as_uri()]
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        try:
            return within(self._seconds, lambda: self._exchange(arguments), self._module.name)
        except BaseException:
            self.close()  # so that the next test gets a new process, and no late result
            raise

    def _exchange(self, arguments):
        process = self._process
        process.stdin.write(msgspec.json.encode(arguments) + b"\n")
        process.stdin.flush()
        line = process.stdout.readline()
        assert line, f"{self._module.name} has failed; see its stderr"
        return json.loads(line)

    def close(self):
        process, self._process = self._process, None
        if process is not None:
            with process:
                process.kill()

    def closing_fixture(self):
        """Return a fixture that ends the process after the last test of the file that holds the fixture."""

        @pytest.fixture(scope="module", autouse=True)
        def close_after_file():
            yield
            self.close()

        return close_after_file
