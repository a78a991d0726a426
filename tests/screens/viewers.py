"""The two ways to have the web interface open. `read` returns its statements."""

import json
import subprocess
from pathlib import Path

from tests.screens.oracle import statement

FOLDER = Path(__file__).parent
NODE_FLAGS = ("--no-opt", "--liftoff-only", "--single-threaded-gc", "--min-semi-space-size=16")
"""A viewer ends before the optimizing compilers have repaid their work."""


class NodeViewer:
    """The web interface's own scripts in Node, at a fraction of a browser's cost."""

    def __init__(self, address, prefix=()):
        command = [*prefix, "node", *NODE_FLAGS, FOLDER / "page-viewer.js", address]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")

    def read(self):
        print(file=self._process.stdin, flush=True)
        return [statement(*row) for row in json.loads(self._process.stdout.readline())]

    def close(self):
        self._process.kill()
        self._process.communicate()


class BrowserViewer:
    def __init__(self, address, browser):
        self._context = browser.new_context(viewport={"width": 1280, "height": 720}, locale="en")
        self._page = self._context.new_page()
        self._page.goto(address)

    def read(self):
        reader = (FOLDER / "read-page.js").read_text("utf-8").strip().removesuffix(";")
        return [statement(*row) for row in self._page.evaluate(reader[reader.index("async ()") :])]

    def close(self):
        self._context.close()
