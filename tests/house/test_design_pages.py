"""The design pages match the code: every cited section exists, and so does every file and function that they name.

A citation is `replication.md §7`, `protocol.md §4, 3` (point 3 of section 4), or the name of a rule, such as D6 or S24.
"""

import configparser
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

from tests.support.project_files import project_files

pytestmark = pytest.mark.processes

ROOT = Path(__file__).parents[2]
DESIGN = ROOT / "docs/design"
MAP = ROOT / "app/coreto/README.md"
NAMES = ("architecture", "protocol", "replication")
CITED_IN = (".py", ".md", ".txt", ".cfg", ".toml", "")
"""Endings of text files; scripts have none."""

CITATION = re.compile(r"\b([a-z]+)\.md((?:,? (?:and )?§\d+(?:\.\d+)?(?:, \d+(?: and \d+)?)?)+)")
SECTION = re.compile(r"§(\d+(?:\.\d+)?)(?:, (\d+)(?: and (\d+))?)?")
RULE = re.compile(r"(?<![\w.$%#&\\/-])(?:[GDEPAHLMN]\d|C\d[b]?|I\d\d?|S\d\d?)(?![\w:=-])")
"""The name of a rule, invariant or scenario."""
RULES_CITED_IN = (
    "app/coreto/launcher",
    "app/coreto/core",
    "app/coreto/roles",
    "app/coreto/simulator",
    "app/coreto/store",
    "app/coreto/wire/peer.py",
    "tests/faults",
    "tests/core",
    "tests/simulator",
)

HEADING = re.compile(r"^#+ (.+)$", re.MULTILINE)
NUMBERED = re.compile(r"^#+ (\d+(?:\.\d+)?)\.? ", re.MULTILINE)
FENCED = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`([^`\n]+)`")
LINK = re.compile(r"\[((?:[^\[\]]|\[[^\]]*\])*)\](?:\(([^)\s]+)\)|\[([\w-]+)\])")
FUNCTION = re.compile(r"`([\w.]+(?<!\.py))`")
"""The name behind a link to a module: a class, a function, a constant, or a method as `Class.method`."""
TARGET = re.compile(r"^\[([\w-]+)\]: (\S+)$", re.MULTILINE)
FOLDERS = ("app/", "docs/", "scripts/", "tests/", "build/")


@cache
def tracked() -> tuple[Path, ...]:
    """Every file of the repository."""
    return tuple(project_files())


@cache
def text_of(path: Path) -> str:
    return path.read_text("utf-8")


def written() -> Iterator[tuple[str, str]]:
    """Path and text of every file that may cite a design page; this file contains wrong citations as examples."""
    for path in tracked():
        if path.suffix in CITED_IN and path != Path(__file__):
            yield path.relative_to(ROOT).as_posix(), text_of(path)


def pages() -> list[Path]:
    """Every page for people. The files of earlier releases are data: they stay as those releases wrote them."""
    released = ROOT / "tests/compatibility/files"
    return [path for path in tracked() if path.suffix == ".md" and not path.is_symlink() and path.parent != released]


def sections(name: str) -> set[str]:
    """The numbers of the sections of a design page, and of the points in them, as `4, 3`."""
    found = set()
    for part in re.split(r"^(?=#+ \d)", text_of(DESIGN / f"{name}.md"), flags=re.MULTILINE):
        if number := NUMBERED.match(part):
            found.add(number[1])
            found |= {f"{number[1]}, {point}" for point in re.findall(r"^(\d+)\. ", part, re.MULTILINE)}
    return found


def rules() -> set[str]:
    """Every rule that the page on replication defines, in bold or in a table, and every numbered failure case."""
    text = text_of(DESIGN / "replication.md")
    stated = re.findall(rf"^(?:- \*\*|\| \[?)({RULE.pattern})", text, re.MULTILINE)
    cases = {
        f"S{int(path.name[1:3])}" for path in (ROOT / "app/coreto/simulator/scripts/builtin").glob("S[0-9][0-9]-*.txt")
    }
    return {*stated, *cases}


def wrong_sections(text: str) -> list[str]:
    """Return the cited sections that do not exist."""
    wrong = []
    for name, places in CITATION.findall(text):
        if name == "design":
            wrong.append("design.md is called architecture.md")
        for section, *points in SECTION.findall(places) if name in NAMES else ():
            cited = [section, *(f"{section}, {point}" for point in points if point)]
            wrong += [f"{name}.md §{place}" for place in cited if place not in sections(name)]
    return wrong


def test_every_cited_design_doc_section_exists():
    found = [f"{path}: {wrong}" for path, text in written() for wrong in wrong_sections(text)]
    assert not found, "\n".join(found)


def test_every_cited_protocol_rule_exists_in_the_design_docs():
    known = rules()
    found = [
        f"{path}: {rule}"
        for path, text in written()
        if path.startswith(RULES_CITED_IN)
        for rule in sorted(set(RULE.findall(text)) - known)
    ]
    assert not found, "\n".join(found)


def test_every_protocol_rule_in_the_design_docs_is_traceable_to_the_code():
    table = text_of(DESIGN / "replication.md").partition("Where each rule lives\n")[2]
    placed = set(RULE.findall("\n".join(re.findall(r"^\| ([^|]+) \|", table, re.MULTILINE))))
    implementing = tuple(f"app/coreto/{package}/" for package in ("core", "launcher", "roles", "store"))
    named = {rule for path, text in written() if path.startswith(implementing) for rule in RULE.findall(text)}
    assert {rule for rule in rules() if rule[0] not in "ILS"} - named - placed == set()


def test_code_map_links_to_every_package():
    linked = {(MAP.parent / target).resolve() for _shown, target in links(MAP)}
    packages = {path.parent.resolve() for depth in ("*", "core/*") for path in MAP.parent.glob(f"{depth}/__init__.py")}
    assert not packages - linked, "add them to app/coreto/README.md"


def test_code_map_shows_the_layers_that_the_linter_enforces():
    config = configparser.ConfigParser()
    config.read(ROOT / "setup.cfg", "utf-8")
    (contract,) = (section for section in config.values() if section.get("containers") == "coreto")
    enforced = [set(layer.split(" | ")) for layer in contract["layers"].strip().splitlines()]
    rows = re.findall(r"^\| \d+ \|.*", text_of(MAP), re.MULTILINE)
    assert [set(re.findall(r"\]\((\w+)\)", row)) for row in rows] == enforced


@pytest.mark.parametrize(
    ("text", "wrong"),
    [
        ("(replication.md §7)", []),
        ("protocol.md §2 and §4, 5", []),
        ("replication.md §99", ["replication.md §99"]),
        ("protocol.md §4, 3 and 44", ["protocol.md §4, 44"]),
        ("design.md §3", ["design.md is called architecture.md"]),
    ],
)
def test_citation_of_a_missing_section_is_detected_as_an_error(text, wrong):
    assert wrong_sections(text) == wrong


def test_citation_of_a_missing_rule_is_detected_as_an_error():
    assert set(RULE.findall("D0 is none, D6 is one")) - rules() == {"D0"}


# Links and names.


def links(path: Path) -> Iterator[tuple[str, str]]:
    """Text and target of each link inside the repository."""
    text = FENCED.sub("", text_of(path))
    targets = dict(TARGET.findall(text))
    for shown, written_out, label in LINK.findall(text):
        target = written_out or targets.get(label, f"no target for [{label}]")
        if "://" not in target:
            yield shown, target


def anchors(path: Path) -> set[str]:
    """The names of the headings of a page, as GitHub makes them."""
    headings = HEADING.findall(FENCED.sub("", text_of(path)))
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def leads_nowhere(path: Path, target: str) -> bool:
    """Whether a link of the page at `path` points to nothing."""
    place, _, anchor = target.partition("#")
    there = (path.parent / place).resolve() if place else path
    return not there.exists() or (anchor != "" and anchor not in anchors(there))


def test_documentation_has_no_broken_links():
    found = [
        f"{path.relative_to(ROOT)}: {target}"
        for path in pages()
        for _shown, target in links(path)
        if leads_nowhere(path, target)
    ]
    assert not found, "\n".join(found)


def test_every_file_mentioned_in_the_pages_exists():
    named = {
        (path, name)
        for path in pages()
        for name in CODE.findall(FENCED.sub("", text_of(path)))
        if name.startswith(FOLDERS) and not re.search(r"[\s…<>]", name)
    }
    found = [f"{path.relative_to(ROOT)}: {name}" for path, name in named if not any(ROOT.glob(name.rstrip("/")))]
    assert not found, "\n".join(found)


def defines(source: str, name: str) -> bool:
    """Whether Python text defines `name`: a class, a function, a constant or a field."""
    return re.search(rf"^\s*(?:(?:class|def) {name}\b|{name}(?:: .*)? = |{name}: )", source, re.MULTILINE) is not None


def test_every_function_linked_from_the_design_docs_exists_in_the_linked_file():
    found = [
        f"{path.relative_to(ROOT)}: {name} is not in {target}"
        for path in (MAP, *DESIGN.glob("*.md"))
        for shown, target in links(path)
        if target.endswith(".py") and (function := FUNCTION.fullmatch(shown)) and (name := function[1])
        for part in name.split(".")
        if not defines(text_of((path.parent / target).resolve()), part)
    ]
    assert not found, "\n".join(found)
