"""Makes the programs people copy and double-click: a folder in a zip, and one file; and has each prove itself.

Runs inside the environment that `make` prepared.
"""

import argparse
import os
import shutil
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path

import archive
import clean_root
import glibc
import icon
import trial

ROOT = Path(__file__).resolve().parents[1]
BUILD, WORK = ROOT / "build", ROOT / ".cache" / "package" / sys.platform
VERSION = version("coreto")
LAUNCHERS = {
    "linux": {"Coreto.desktop": "Coreto.desktop", "coreto.sh": "coreto.sh"},
    "darwin": {"coreto.sh": "coreto.command"},
}
"""What is double-clicked, and its name on that system; on Windows it is the program itself."""
ICONS = {"linux": "coreto.svg", "darwin": "coreto.icns", "win32": "coreto.ico"}
MEBIBYTE = 2**20
COMPRESSION_LEVEL = 6
"""For the single file. PyInstaller's own level, 9, is much slower, and saves less than 1%."""


def main() -> int:
    """Build, try, print; return 0, or 1 when a result does not work."""
    options = parse()
    shutil.rmtree(WORK, ignore_errors=True)
    (WORK / "parts").mkdir(parents=True)
    dist = options.into.resolve()
    dist.mkdir(parents=True, exist_ok=True)
    icon.draw(WORK / "parts")
    write_lock(WORK / "parts" / "coreto.lock")
    archive.forget(dist, VERSION)
    try:
        results = build(WORK / "untried")
        requirement = check_glibc(WORK / "made") if sys.platform == "linux" else ""
    except (trial.TrialError, subprocess.SubprocessError) as error:
        print(error, file=sys.stderr)
        return 1
    # A release takes whatever is in `dist`, so a program gets there only after its trial.
    programs = {}
    for kind, result in results.items():
        if program := try_out(kind, result, in_clean_root=options.clean_root):
            programs[kind] = program
            print(f"{kind:<7} {result.stat().st_size / MEBIBYTE:5.1f} MiB  {dist / result.name}")
            shutil.move(result, dist)
            shutil.move(result.with_name(f"{result.name}.sha256"), dist)
    if requirement:
        print(requirement)
    if options.measure:
        for kind, program in programs.items():
            print(f"{kind:<7} {trial.measure(program)}", flush=True)
    return 0 if len(programs) == len(results) else 1


def try_out(kind: str, result: Path, *, in_clean_root: bool) -> Path | None:
    """Return the unpacked program, or None if it doesn't work."""
    try:
        program = trial.unpack(result, WORK / "trial" / trial.DESKTOP / kind)
        trial.prove(program, WORK / "trial" / f"{kind}-temporary")
        trial.use(program, WORK / "trial" / trial.DESKTOP / f"{kind}-home")
        if in_clean_root:
            clean_root.prove(program, ROOT / ".cache" / "clean-root")
    except (trial.TrialError, clean_root.RootError, subprocess.SubprocessError) as error:
        print(error, file=sys.stderr)
        return None
    return program


def parse() -> argparse.Namespace:
    """Return the options."""
    parser = argparse.ArgumentParser(prog="scripts/build", description=__doc__)
    parser.add_argument("--measure", action="store_true", help="say how long each program takes to be ready")
    parser.add_argument("--clean-root", action="store_true", help="try each in a Debian without Python (as root)")
    parser.add_argument("--into", type=Path, default=ROOT / "dist", metavar="FOLDER", help="where results go (dist)")
    return parser.parse_args()


def write_lock(path: Path) -> None:
    """Make the file that programs hold while they live in the folder they unpacked themselves into."""
    path.write_text("Held by the programs that use this folder.\n", "utf-8")


def build(dist: Path) -> dict[str, Path]:
    """Build the folder and the file; return what is in `dist`, the folder as a zip."""
    made = WORK / "made"
    dist.mkdir()
    command = [sys.executable, "-m", "PyInstaller", "--noconfirm", "--log-level", "WARN"]
    command += ["--workpath", str(WORK / "pyinstaller"), "--distpath", str(made), str(BUILD / "coreto.spec")]
    print("+", *command, file=sys.stderr, flush=True)
    settings = {"CORETO_BUILD_WORK": str(WORK / "parts"), "PYINSTALLER_ZLIB_COMPRESSION_LEVEL": str(COMPRESSION_LEVEL)}
    subprocess.run(command, env={**os.environ, **settings}, cwd=ROOT, check=True)
    complete(made / "coreto")
    archive.pack(made / "coreto", made / "coreto.zip")
    (file,) = made.glob("coreto-file*")
    return {
        "folder": archive.keep(made / "coreto.zip", dist, VERSION),
        "file": archive.keep(file, dist, VERSION),
    }


def check_glibc(made: Path) -> str:
    """Return a sentence about the glibc that the built files need. Raise `TrialError` if a build that should be
    portable is not. The single file holds the same binaries as the folder."""
    needed, too_new = glibc.measure(made.rglob("*"))
    requirement = f"The programs need glibc {glibc.as_text(needed)} or newer."
    if not too_new:
        return requirement
    problem = f"{requirement} These files don't run on {glibc.as_text(glibc.FLOOR)}: {', '.join(too_new)}."
    if glibc.is_portable_python() and not os.environ.get("PYTHON"):
        raise trial.TrialError(problem)
    return f"{problem} To support older systems, install micromamba, and build without setting PYTHON."


def complete(folder: Path) -> None:
    """Add what people look for in the folder: what to double-click, an icon, licences, pages to read."""
    for source, name in LAUNCHERS.get(sys.platform, {}).items():
        shutil.copy(BUILD / "launchers" / source, folder / name)
    for name in ("coreto.sh", "coreto.command", "Coreto.desktop"):
        if (folder / name).exists():
            (folder / name).chmod(0o755)
    parts = WORK / "parts"
    shutil.copy(parts / ICONS[sys.platform], folder)
    shutil.copy(parts / "LICENCES.txt", folder)
    add_pages(folder)
    (folder / "_internal" / "coreto" / "docs.zip").unlink()  # the program reads those pages


def add_pages(folder: Path) -> None:
    """Add what people read, in both languages: how to start the program, and the manual."""
    for page in ("CHANGELOG.md", "LICENSE", "build/instructions/README.md", "build/instructions/README.pt.md"):
        shutil.copy(ROOT / page, folder)
    shutil.copytree(ROOT / "docs", folder / "docs", ignore=shutil.ignore_patterns("*.pyc", "__pycache__"))


if __name__ == "__main__":
    sys.exit(main())
