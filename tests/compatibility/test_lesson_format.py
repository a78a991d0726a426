"""A teacher's lesson of any format keeps its meaning, and `guide --save` keeps the paths of every release."""

import json
import posixpath
import re
import shutil
from pathlib import Path

import pytest

from coreto.page.teaching.lesson_fit import card_with_names
from coreto.page.teaching.own_lessons import read_own
from coreto.page.teaching.progress import Progress, ProgressFile
from coreto.teaching.lesson import Card, Fact, Lesson, Term
from coreto.teaching.lesson_file import read_plan
from coreto.teaching.lesson_roles import DEFAULT_SERVERS_BY_ROLE
from coreto.teaching.manual import PACKAGE, chapters, documents, find_chapter, source_of, source_of_function
from tests.support.program import run

pytestmark = pytest.mark.processes

FILES = Path(__file__).with_name("files")


def test_lesson_file_in_format_1_is_still_parsed_correctly():
    assert read_own(FILES / "lesson-format-1.md").lesson == Lesson(
        "lesson-format-1.md",
        "Quórum e eleição",
        "Depois desta aula, a turma sabe contar até a maioria.",
        (
            Card(
                "O s1 morre. Ainda dá para escrever?",
                ("Sim, com dois de três", "Não"),
                0,
                ("/kill s1", "alguém aí?"),
                "log-at-commit",
                "Dois de três são a *maioria*.",
                "print(2 * 2 > 3)",
            ),
            Card(
                "Vetores",
                (),
                None,
                (),
                "lamport-by-vectors",
                "Veja.",
                "",
                ("event ana", "send ana bia", "deliver ana bia"),
            ),
            Card("Bully", (), None, (), "election-bully", "Veja.", "", ("cut s3", "heal", "call s1")),
            Card("Figura 8", (), None, (), "log", "Veja.", "", script="figure-8 6"),
        ),
        (("De cinco servidores, quantos podem falhar?", "Dois."),),
        ("no-majority",),
    )


def test_braces_and_check_blocks_are_plain_text_in_lesson_format_1():
    (card,) = read_plan("a.md", "# Sets\n### Is {x} a set?\n```check\nx in {x}\n```\n**Learn.** Yes.").lesson.cards
    assert card == Card("Is {x} a set?", (), None, (), "learn", "Yes.", "x in {x}")


def test_lesson_file_in_format_2_is_still_parsed_correctly():
    lesson = read_own(FILES / "lesson-format-2.md").lesson
    assert card_with_names(lesson.cards[0], DEFAULT_SERVERS_BY_ROLE) == Card(
        "O s3 fica isolado. Quem escreve?",
        ("O s3", "Os outros 2"),
        1,
        ("/partition s3 | s1,s2", "oi"),
        "log",
        "Bastam 2.",
        "",
        facts=(Fact("stored"), Fact("has", "s3", 0), Fact("coordinator", "s1,s2", 1)),
    )
    assert lesson.terms == (Term("quórum", "a maioria.", "machines/consensus/tenure.py"),)
    assert lesson.sheet == (("Quantos podem falhar?", "Um."),)


def test_source_link_in_an_old_lesson_resolves_to_the_moved_file():
    (term,) = read_own(FILES / "lesson-format-2.md").lesson.terms
    assert not (PACKAGE / term.code).exists()
    assert source_of(term.code) == (PACKAGE / "core/consensus/replication.py").read_bytes()


@pytest.mark.parametrize("release", ["658ad43d", "e558d28a", "ee758638", "7f081f25"])
def test_source_links_to_functions_from_old_releases_still_resolve(release):
    links = []
    for line in (FILES / f"functions-{release}.txt").read_text("utf-8").splitlines():
        file, *names = line.split()
        links += [(file, name) for name in names]
    assert len(links) > 700
    assert [link for link in links if not source_of_function(*link).startswith("def ")] == []


def test_source_link_to_a_renamed_method_resolves_to_its_new_name():
    assert source_of_function("machines/consensus/tenure.py", "count").startswith("def advance_commit_index(")


def test_lesson_file_in_format_3_is_still_parsed_correctly():
    lesson = read_own(FILES / "lesson-format-3.md").lesson
    question, picture = lesson.cards
    assert question.explanation == ("Cada servidor guarda uma cópia.",)
    assert (question.why, question.reasons) == ("Dois são a maioria.", ("", "Basta a maioria."))
    assert (question.steps, picture.before) == (("Suspeita.", "Pré-voto."), ("event ana",))
    assert picture.moves == ("event ana", "send ana bia")
    assert lesson.summary == ("A maioria decide.",)
    assert (lesson.challenge.sentence, lesson.challenge.explanation) == ("Pare as escritas.", ("Corte a rede.",))
    assert lesson.challenge.facts == (Fact("alive"), Fact("refused"))
    assert lesson.code == Term("has_quorum", "Aqui ele conta.", "core/consensus/tenure.py")


def test_lesson_file_in_format_4_is_still_parsed_correctly():
    lesson = read_own(FILES / "lesson-format-4.md").lesson
    assert [(card.lens, card.before, card.moves) for card in lesson.cards] == [
        ("sockets", ("subscribe ana sala",), ("subscribe ana sala", "publish s1 sala2 Bom dia")),
        ("sockets-bytes", None, ("request bia broker olá id=7",)),
    ]
    assert lesson.cards[0].facts == (Fact("got", "ana 1", 0), Fact("lost", "s1 1", 1))
    assert (lesson.challenge.facts, lesson.onward) == ((Fact("author", "caio"),), ("Escreva um servidor.",))


def test_format_4_keywords_are_treated_as_notes_in_format_3():
    plan = read_plan("a.md", "<!-- lesson format 3 -->\n# T\n### C\n**Log.** R\n\n**Bytes.** N\n## What next\n- M")
    assert (plan.lesson.cards[0].lens, plan.lesson.onward) == ("log", ())
    assert [text for _line, text in plan.notes] == ["**Bytes.** N", "M"]


def test_lesson_progress_file_in_format_1_is_still_readable(tmp_path):
    shutil.copy(FILES / "progress-1.json", tmp_path / "progress.json")
    assert ProgressFile(tmp_path).read() == Progress(1, "clocks", 2, ("first-chat", "failover"), ("failover",))


def test_saved_guide_still_has_the_file_paths_of_old_releases_with_working_links(tmp_path):
    assert run("guide", "--save", tmp_path).returncode == 0
    released = (FILES / "guide-paths.txt").read_text("utf-8").split()
    assert len(released) > 300
    assert [path for path in released if not (tmp_path / path).is_file()] == []
    for path in ("lessons/en/failover.md", "pagina.md", "guide/pt/split-brain.md"):
        links = re.findall(r"\]\(([^)#]+)", (tmp_path / path).read_text("utf-8"))
        assert links
        assert all((tmp_path / posixpath.dirname(path) / link).is_file() for link in links), path
    assert (tmp_path / "lessons/pt/clocks.txt").read_bytes() == (tmp_path / "pt/lessons/clocks.txt").read_bytes()


def test_old_name_of_a_merged_guide_page_opens_the_replacement_chapter():
    assert "coreto tap project/" in json.loads(run("guide", "tap", "--json").stdout)["text"]


@pytest.mark.parametrize("language", ["en", "pt"])
def test_every_released_chapter_name_opens_its_page_or_its_replacement(language):
    """A line of the list has a name and its page in 0.7.0; for a merged page also words that its subject needs."""
    pages = documents()
    all_chapters = list(chapters(pages, language))
    for line in (FILES / "guide-names.txt").read_text("utf-8").splitlines():
        name, page, *subject = line.split(maxsplit=2)
        chapter = find_chapter(name, all_chapters)
        assert chapter, name
        if subject:
            assert subject[0] in pages[chapter.path].decode(), name
        else:
            assert chapter.path == f"{language}/{page}"


def test_learn_steps_keep_their_released_numbers():
    steps = json.loads(run("learn", "--json", "--lang", "en").stdout)["steps"]
    numbers = {step["number"]: step["command"] for step in steps}
    assert [numbers[number] for number in (1, 2, 7, 8, 21, 24, 29)] == [
        ["tour"],
        ["guide", "ten-minutes"],
        ["guide", "own-client"],
        ["scenario", "run", "blank-disk"],
        ["scenario", "run", "split-brain"],
        ["play", "figure-8"],
        ["play", "erased-folder"],
    ]
