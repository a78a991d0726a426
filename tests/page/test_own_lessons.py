"""A teacher's own lesson as a file: what is understood, and how a mistake is named."""

import json
import re
import textwrap

import pytest

from coreto.lab.cards import read_lesson
from coreto.lab.guide import documents
from coreto.page import own_lessons
from coreto.page.own_lessons import LessonError, OwnLessons, read_own
from tests.support.program import run

PAGES = documents()


def example(language):
    """Return the lesson that the manual shows."""
    found = re.search(
        r"(?m)^    <!-- lesson format.*\n(?:(?:    .*)?\n)+", PAGES[f"{language}/lessons/README.md"].decode()
    )
    assert found
    return textwrap.dedent(found[0])


PLAN = example("pt")


def read(tmp_path, content):
    (file := tmp_path / "aula.md").write_bytes(content if isinstance(content, bytes) else content.encode())
    return read_own(file)


@pytest.mark.parametrize("language", ["en", "pt"])
def test_example_of_the_manual_is_a_lesson(tmp_path, language):
    first, second = read(tmp_path, example(language)).cards
    assert (first.answer, first.action[0], first.lens, second.action) == (0, "/kill s1", "log", ("/restart s1",))


@pytest.mark.parametrize("path", [path for path in PAGES if re.fullmatch(r"../lessons/(?!README).+\.md", path)])
def test_each_of_our_plans_is_a_valid_own_lesson(tmp_path, path):
    assert read(tmp_path, PAGES[path]) == read_lesson("aula.md", PAGES[path].decode())


SAVED = {
    "notepad": ("\ufeff" + PLAN.replace("\n", "\r\n").rstrip()).encode(),
    "ansi": PLAN.replace("\n", "\r\n").encode("cp1252"),
    "unicode": PLAN.replace("\n", "\r\n").encode("utf-16"),
    "spaces at the ends": PLAN.replace("\n", "  \n"),
    "no empty lines": re.sub(r"\n\n(?!Qualquer)", "\n", PLAN),
    "indented": textwrap.indent(PLAN, "    "),
    "tab before a remark": PLAN.replace("s1          ", "s1\t"),
    "hard spaces": PLAN.replace("### ", "###\u00a0"),
    "other signs": PLAN.replace("- A:", "* a)").replace("- B:", "• B.").replace(" · Log.**", " - log**."),
    "without a format": PLAN.partition("\n")[2],
}


@pytest.mark.parametrize("how", SAVED)
def test_file_as_people_save_it_reads_like_a_clean_one(tmp_path, how):
    assert read(tmp_path, SAVED[how]) == read_lesson("aula.md", PLAN)


@pytest.mark.parametrize(
    ("old", "new", "line", "cause"),
    [
        ("format 1", "format 2", 1, "use a newer Coreto"),
        ("# Um seguidor", "Um seguidor", 2, "begins with its title"),
        ("- B:", "- C:", 9, "in this order"),
        ("- B: Não", "", 8, "at least two choices"),
        ("/kill s1", "/kil s1", 12, "/kill"),
        ("/kill s1", "/quit", 12, "cannot use /quit"),
        ("> ainda", "ainda", 13, "begins with `> `"),
        ("> ainda tem", "> " + "a" * 200, 13, "200 characters"),
        ("Resposta A", "Resposta C", 16, "no choice C"),
        ("Resposta A · ", "", 16, "name the right one"),
        ("A · Log", "A · Lgo", 16, "the lenses are"),
        ("**Log.** Ele", "Ele", 20, "ends with its lens"),
        ("### O s1 volta.", "O s1 volta.", 26, "no line with `### `"),
        ("### O s1 morre", "## O s1 morre", 16, "no line with `### `"),
        ("/restart s1\n```", "/restart s1", 22, "never closed"),
        ("```\n> /restart s1\n```", "> /restart s1", 22, "between two lines"),
        ("```\n> /restart s1", "```sandbox\nheal", 23, "have a sandbox"),
        ("```\n> /restart s1\n```\n\n**Log", "```sandbox\ndeliver ana bia\n```\n\n**Lamport", 23, "no such message"),
        ("```\n> /restart s1\n```\n\n**Log", "```sandbox\nsend ana ana\n```\n\n**Lamport", 23, "the moves are"),
        ("```\n> /restart s1\n```\n\n**Log", "```sandbox\nkill s4\n```\n\n**Bully", 23, "the moves are"),
        ("```\n> /restart s1", "```script\nfigure-9 1", 23, "there is no script figure-9"),
        ("```\n> /restart s1", "```script\nfigure-8 7", 23, "has 6 chapters"),
    ],
)
def test_mistake_is_named_with_its_file_and_line(tmp_path, old, new, line, cause):
    assert old in PLAN
    with pytest.raises(LessonError, match=rf"^aula\.md, line {line}: .*{re.escape(cause)}"):
        read(tmp_path, PLAN.replace(old, new))


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"", "title"),
        (b"PK\x03\x04", "is a document"),
        (b"#" * 100_001, "more than"),
        ("# é\n".encode() + b"\xff", "UTF-8"),
    ],
    ids=["empty", "word", "large", "damaged"],
)
def test_file_that_is_no_lesson_is_refused_with_its_cause(tmp_path, content, cause):
    with pytest.raises(LessonError, match=cause):
        read(tmp_path, content)


def test_folder_lists_good_lessons_beside_the_mistakes_and_a_bad_upload_replaces_nothing(tmp_path, monkeypatch):
    own = OwnLessons(tmp_path / "lessons")
    assert own.read() == ([], [])
    names = [own.add(name, PLAN.encode()) for name in ("aula10.md.txt", "../../aula2.md", "aula2.MD")]
    assert names == ["aula10.md", "aula2.md", "aula2.md"]
    with pytest.raises(LessonError, match=r"aula2\.md, line 1"):
        own.add("aula2.md", b"nothing")
    for name in ("broken.txt", "~$aula2.md", "notes.pdf"):
        (own.folder / name).write_text("nothing")
    found, problems = own.read()
    assert [lesson.name for lesson in found] == ["aula2.md", "aula10.md"]
    assert [problem.partition(":")[0] for problem in problems] == ["broken.txt, line 1"]
    monkeypatch.setattr(own_lessons, "FILES_MAX", 3)
    with pytest.raises(LessonError, match="lists 3 lessons"):
        own.add("more.md", PLAN.encode())


def test_learn_prints_the_cards_of_a_file_or_its_mistake(tmp_path):
    (file := tmp_path / "aula.md").write_text(PLAN.replace("Sim", "Sim\x1b[2J"), "utf-8")
    shown = run("learn", file, "--lang", "en").stdout
    assert "✓ A: Sim" in shown
    assert "\x1b" not in shown
    assert json.loads(run("learn", file, "--json").stdout)["cards"][1]["action"] == ["/restart s1"]
    file.write_text(PLAN.replace("Resposta A", "Resposta E"), "utf-8")
    finished = run("learn", file, "--lang", "pt")
    assert (finished.returncode, finished.stderr.strip()) == (2, "aula.md, linha 16: o cartão não tem a alternativa E")
