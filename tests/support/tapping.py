"""`coreto tap FOLDER` as a script uses it: one line in, one line of JSON out."""

import json
import re
import subprocess
import time

from tests.support.program import COMMAND, environment

SECONDS = 240.0
"""Maximum wait for a state of a project; a busy machine builds and starts slowly."""
PAUSE_SECONDS = 0.5


class Tapping:
    """A running tap with a cache folder of its own, so that no other test removes what it leaves."""

    def __init__(self, folder, home, *arguments):
        self._home = home
        self._errors = home / "errors"
        with self._errors.open("w") as errors:
            self.process = subprocess.Popen(
                [*COMMAND, "tap", str(folder), "--json", "--lang", "en", *map(str, arguments)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                encoding="utf-8",
                env=environment() | {"XDG_CACHE_HOME": str(home)},
            )

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        with self.process:
            self.process.terminate()
        print(self.errors())

    def errors(self):
        return self._errors.read_text("utf-8")

    def runs(self):
        """Return the names of the runs that have a folder in the cache."""
        return [path.name for path in self._home.glob("coreto/tap/*")]

    def address(self):
        self.ask("/faults")
        return re.search(r"http://\S+", self.errors())[0]

    def ask(self, line):
        print(line, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def wait_for(self, line, holds):
        """Repeat a command until its rows satisfy `holds`, and return them."""
        deadline = time.monotonic() + SECONDS
        while not holds(rows := self.ask(line).get("rows", [])):
            assert time.monotonic() < deadline, f"{line} still gives {rows}"
            time.sleep(PAUSE_SECONDS)
        return rows

    def leave(self):
        """Type /quit, and return the summary."""
        summary = self.ask("/quit")
        self.process.wait(SECONDS)
        return summary
