"""Gathers the licences of everything that is inside a built program into one text."""

import json
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from importlib.metadata import Distribution, PackageNotFoundError, distribution
from pathlib import Path
from typing import Any

ROOTS = ("coreto", "pyinstaller")
"""Ourselves with everything we require, and what puts its boot program in front of us."""
ONLY_BUILDS = frozenset({"altgraph", "pyinstaller-hooks-contrib", "setuptools", "packaging"})
"""What only PyInstaller needs, to build."""
NAMES = re.compile(r"(licen[cs]e|copying|notice)", re.IGNORECASE)
GPL_3 = re.compile(r"\s*GNU GENERAL PUBLIC LICENSE\s+Version 3")
PUBLIC_DOMAIN = "blessing"
"""The SPDX name of SQLite's terms, for which conda has no file."""


class LicenceError(Exception):
    """Raised if a part has no licence; the error message says which."""


def gather(target: Path, libraries: Iterable[str]) -> None:
    """Write the licences of the packages, of Python, and of `libraries`, the paths of the bundled binaries."""
    paths = list(libraries)
    sections = [*of_packages(), ("Python", of_python()), *of_libraries(paths)]
    if sys.platform == "linux":
        sections += of_conda_libraries(paths, Path(sys.base_prefix))
    line = "=" * 80
    target.write_text("\n".join(f"{line}\n{name}\n{line}\n\n{text.strip()}\n" for name, text in sections), "utf-8")


def of_packages() -> Iterator[tuple[str, str]]:
    """Yield the name and the licence of each package inside."""
    waiting, seen = list(ROOTS), set(ONLY_BUILDS)
    while waiting:
        name = normal(waiting.pop(0))
        if name in seen:
            continue
        seen.add(name)
        try:
            found = distribution(name)
        except PackageNotFoundError:  # required on other systems only
            continue
        yield f"{found.name} {found.version}", of_package(found)
        waiting += [required for required in found.requires or [] if "extra ==" not in required]


def normal(requirement: str) -> str:
    """Return the name in a requirement such as `pyzmq>=26.2; python_version > "3"`."""
    return re.split(r"[^A-Za-z0-9._-]", requirement.strip())[0].lower().replace("_", "-")


def of_package(found: Distribution) -> str:
    """Return every licence file of a package, one below the other."""
    named = [file for file in found.files or [] if NAMES.search(file.name) and "dist-info" in str(file)]
    if not named:
        raise LicenceError(f"{found.name} comes without a licence file")
    return "\n\n".join(file.read_text(encoding="utf-8") for file in sorted(named))


def of_python() -> str:
    """Return the licence of Python itself."""
    version = f"python{sys.version_info.major}.{sys.version_info.minor}"
    base = Path(sys.base_prefix)
    places = (
        base / "lib" / version / "LICENSE.txt",
        base / "LICENSE.txt",
        base / "LICENSE_PYTHON.txt",
        base / "share/doc" / version / "copyright",
    )
    for place in places:
        if place.is_file():
            return place.read_text("utf-8")
    raise LicenceError(f"Python comes without a licence file: none of {', '.join(map(str, places))}")


def of_conda_libraries(libraries: Iterable[str], prefix: Path) -> Iterator[tuple[str, str]]:
    """Yield the licences of the libraries that conda has installed in `prefix`."""
    bundled = {Path(library).resolve() for library in libraries}
    records = [json.loads(file.read_bytes()) for file in sorted(prefix.glob("conda-meta/*.json"))]
    for record in records:
        if record["name"] in ("python", "libpython"):  # see `of_python`
            continue
        if bundled.isdisjoint(prefix.resolve() / file for file in record["files"]):
            continue
        texts = conda_texts(record, prefix)
        if not texts and record["license"] != PUBLIC_DOMAIN:
            raise LicenceError(f"conda's cache no longer has the licence of {record['name']}: delete {prefix}")
        if record["license"].startswith("GPL-3.0"):  # GCC's libraries come with only their exception to it
            texts.append(gpl_3(records, prefix))
        yield f"{record['name']} {record['version']}", "\n\n".join([f"Licence: {record['license']}", *texts])


def conda_texts(record: dict[str, Any], prefix: Path) -> list[str]:
    """Return the licence files of a conda package. Most are not installed, but stay in conda's cache."""
    installed = [prefix / file for file in record["files"] if file.startswith("share/licenses/")]
    cached = sorted(Path(record["link"]["source"], "info", "licenses").rglob("*"))
    return [file.read_text("utf-8", "replace") for file in (*installed, *cached) if file.is_file()]


def gpl_3(records: Iterable[dict[str, Any]], prefix: Path) -> str:
    """Return the text of the GPL 3, from any conda package that has it, such as readline."""
    for record in records:
        for text in conda_texts(record, prefix):
            if GPL_3.match(text):
                return text
    raise LicenceError(f"conda's cache no longer has the text of the GPL 3: delete {prefix}")


def of_libraries(libraries: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield the licences of libraries of the system, where it keeps them by package (Debian and its children)."""
    for package in sorted(packages_of(libraries)):
        text = Path("/usr/share/doc") / package / "copyright"
        if text.is_file():
            yield package, text.read_text("utf-8", "replace")


def packages_of(libraries: Iterable[str]) -> set[str]:
    """Return the packages that brought these files. One query is enough, and each reads the system's whole database."""
    names = {name for library in libraries for name in (library, str(Path(library).resolve()))}
    names |= {name.removeprefix("/usr") for name in names}
    try:
        found = subprocess.run(["dpkg-query", "-S", *names], capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return set()
    return {line.partition(":")[0] for line in found.stdout.splitlines()}
