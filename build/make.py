"""Prepares a virtual environment with the package and PyInstaller in it, and builds there (scripts/build).

Needs nothing but Python; `package` does the rest, inside.
"""

import os
import shutil
import subprocess
import sys
import venv
import zlib
from pathlib import Path

import glibc
import windows

ROOT = Path(__file__).resolve().parents[1]
WORK = ROOT / ".cache" / "package"
PYTHON_MIN = (3, 14)

DESCRIBES = ("setup.cfg", "pyproject.toml", "setup.py")
"""Files that say what has to be installed."""


def main() -> int:
    """Prepare, and hand over; return the exit status."""
    arguments = sys.argv[1:]
    if sys.version_info < PYTHON_MIN:
        print("The packaged programs are built with Python 3.14 or newer.", file=sys.stderr)
        return 1
    if "--windows" in arguments and not windows.is_possible():
        print("The programs for Windows are built with Wine, micromamba and ld: install them.", file=sys.stderr)
        return 1
    try:
        inside = prepare()
        if "--windows" in arguments:
            arguments.remove("--windows")
            windows.prepare(inside)
            return windows.run(windows.python_of(), ROOT / "build" / "package.py", *arguments)
    except subprocess.CalledProcessError as error:
        print(f"This command failed, see above: {' '.join(map(str, error.cmd))}", file=sys.stderr)
        return 1
    return subprocess.run([inside, ROOT / "build" / "package.py", *arguments], cwd=ROOT, check=False).returncode


def prepare() -> Path:
    """Return the Python of an environment in which the package of this checkout is installed."""
    home = WORK / "venv-{}.{}".format(*sys.version_info)
    inside = home / ("Scripts/python.exe" if os.name == "nt" else "bin/python")
    stamp = home / "installed"
    checksum = zlib.crc32(b"".join((ROOT / name).read_bytes() for name in DESCRIBES))
    wanted = f"{checksum} {sys.base_prefix} {glibc.FLOOR}"
    # What was deleted from the package must not come back from an earlier build.
    shutil.rmtree(ROOT / ".cache" / "build", ignore_errors=True)
    # PyInstaller compiles the sources itself, and most of them never run here.
    install = ("-m", "pip", "install", "--quiet", "--no-compile", "--disable-pip-version-check")
    if stamp.exists() and stamp.read_text("utf-8") == wanted:
        run(inside, *install, "--no-deps", "--force-reinstall", ".")
    else:
        venv.create(home, clear=True, with_pip=True)
        if glibc.is_portable_python():
            packages = home / "lib" / "python{}.{}".format(*sys.version_info) / "site-packages"
            (packages / "_manylinux.py").write_text(glibc.WHEEL_POLICY, "utf-8")
        run(inside, *install, "--prefer-binary", ".[build]")
        stamp.write_text(wanted, "utf-8")
    return inside


def run(*command: str | Path) -> None:
    """Run a command in the checkout and show it."""
    print("+", *command, file=sys.stderr, flush=True)
    subprocess.run(command, cwd=ROOT, check=True)


if __name__ == "__main__":
    sys.exit(main())
