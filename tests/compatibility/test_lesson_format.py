"""A teacher's lesson of any format keeps its meaning."""

import shutil
from pathlib import Path

import pytest

from coreto.teaching.lesson import Card, Fact, Lesson, Term
from coreto.teaching.lesson_file import plans, read_plan
from coreto.teaching.lesson_roles import DEFAULT_SERVERS_BY_ROLE
from coreto.teaching.manual import documents
from coreto.web.teaching.lesson_fit import card_with_names
from coreto.web.teaching.own_lessons import read_own
from coreto.web.teaching.progress import Position, Progress, ProgressFile
from coreto.web.teaching.votes import votes_csv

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
    assert lesson.terms == (Term("quórum", "a maioria.", "machines/consensus/tenure.py", is_link_dead=True),)
    assert lesson.sheet == (("Quantos podem falhar?", "Um."),)


@pytest.mark.parametrize(
    ("number", "target"), [(2, "machines/consensus/tenure.py"), (3, "core/consensus/tenure.py: has_quorum")]
)
def test_lesson_with_a_dead_link_opens_and_learn_names_the_link(number, target, run_cli):
    finished = run_cli("learn", FILES / f"lesson-format-{number}.md")
    assert finished.returncode == 0
    assert f"the link to {target} is dead" in finished.stdout


@pytest.mark.parametrize("language", ["en", "pt"])
def test_built_in_lessons_have_no_dead_link(language):
    linked = [term for plan in plans(documents(), language) for term in (*plan.lesson.terms, plan.lesson.code)]
    assert {term.is_link_dead for term in linked if term} == {False}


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
    assert lesson.code == Term("has_quorum", "Aqui ele conta.", "core/consensus/tenure.py", is_link_dead=True)


def test_lesson_file_in_format_4_is_still_parsed_correctly():
    lesson = read_own(FILES / "lesson-format-4.md").lesson
    assert [(card.tab, card.before, card.moves) for card in lesson.cards] == [
        ("sockets", ("subscribe ana sala",), ("subscribe ana sala", "publish s1 sala2 Bom dia")),
        ("sockets-bytes", None, ("request bia broker olá id=7",)),
    ]
    assert lesson.cards[0].facts == (Fact("got", "ana 1", 0), Fact("lost", "s1 1", 1))
    assert (lesson.challenge.facts, lesson.onward) == ((Fact("author", "caio"),), ("Escreva um servidor.",))


def test_format_4_keywords_are_treated_as_notes_in_format_3():
    plan = read_plan("a.md", "<!-- lesson format 3 -->\n# T\n### C\n**Log.** R\n\n**Bytes.** N\n## What next\n- M")
    assert (plan.lesson.cards[0].tab, plan.lesson.onward) == ("log", ())
    assert [text for _line, text in plan.notes] == ["**Bytes.** N", "M"]


@pytest.mark.parametrize(("version", "others"), [(1, {}), (2, {"bully": Position(5, "challenge")})])
def test_lesson_progress_file_of_each_format_is_still_readable(tmp_path, version, others):
    shutil.copy(FILES / f"progress-{version}.json", tmp_path / "progress.json")
    positions = {**others, "clocks": Position(2)}
    assert ProgressFile(tmp_path).read() == Progress(3, "clocks", positions, ("first-chat", "failover"), ("failover",))


def test_votes_in_a_progress_file_of_format_3_can_be_saved_as_a_table(tmp_path):
    shutil.copy(FILES / "progress-3.json", tmp_path / "progress.json")
    rows = votes_csv(ProgressFile(tmp_path).read().votes["aula.md"], "en").splitlines()
    assert rows[1:] == ["Aula,2,Who?,A: s1,0,3,3", "Aula,2,Who?,B: s2,1,20,9"]
