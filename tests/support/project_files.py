"""The project's own files, in a clone or in a downloaded zip."""

import os
import subprocess
from pathlib import Path

from tests.support.tools import require

ROOT = Path(__file__).parents[2]


def project_files(*git_flags):
    if (ROOT / ".git").exists():
        command = [require("git"), "ls-files", *git_flags, "-z"]
        names = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.split("\0")
        return [ROOT / name for name in names if (ROOT / name).is_file()]
    ignored = [line.strip("/") for line in (ROOT / ".gitignore").read_text("utf-8").splitlines() if line]
    files = []
    for folder, subfolders, names in os.walk(ROOT):
        subfolders[:] = [name for name in subfolders if not any(map(Path(name).match, ignored))]
        files += [Path(folder, name) for name in names if not any(map(Path(name).match, ignored))]
    return files
