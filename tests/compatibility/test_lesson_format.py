"""A teacher's lesson of format 1 keeps its meaning, and `guide --save` keeps the paths of every release."""

import json
import posixpath
import re
from pathlib import Path

from coreto.lab.cards import Card, Lesson
from coreto.page.own_lessons import read_own
from tests.support.program import run

FILES = Path(__file__).with_name("files")


def test_lesson_of_format_1_keeps_its_meaning():
    assert read_own(FILES / "lesson-format-1.md") == Lesson(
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


def test_saved_guide_has_the_paths_of_every_release_and_the_links_of_a_moved_page_work(tmp_path):
    assert run("guide", "--save", tmp_path).returncode == 0
    released = (FILES / "guide-paths.txt").read_text("utf-8").split()
    assert len(released) > 300
    assert [path for path in released if not (tmp_path / path).is_file()] == []
    for path in ("lessons/en/failover.md", "pagina.md", "guide/pt/split-brain.md"):
        links = re.findall(r"\]\(([^)#]+)", (tmp_path / path).read_text("utf-8"))
        assert links
        assert all((tmp_path / posixpath.dirname(path) / link).is_file() for link in links), path
    assert (tmp_path / "lessons/pt/clocks.txt").read_bytes() == (tmp_path / "pt/lessons/clocks.txt").read_bytes()


def test_steps_of_learn_keep_the_numbers_that_a_release_gave_them():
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
