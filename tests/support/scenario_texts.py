"""Reads a scenario that a test has as text."""

import tempfile
from pathlib import Path

from coreto.teaching.scenarios.reading import read


def parsed(text, name, runner):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, name)
        path.write_text(text, "utf-8")
        return read(str(path), runner)
