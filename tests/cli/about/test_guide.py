"""`coreto guide`: the pages of docs/ in a terminal."""

import json
import re

import pytest

from coreto.commands.interpreter.parse import parse
from coreto.output.markdown import COLUMNS_MAX, markdown_lines
from coreto.teaching import manual
from coreto.teaching.manual import chapters, documents, questions
from coreto.wire.names import comparable
from tests.support.in_process import run_here
from tests.support.program import run

pytestmark = pytest.mark.processes

PAGES = documents()
LESSONS = sorted(path for path in PAGES if re.fullmatch(r"../lessons/(?!README).+\.md", path))
TYPED = re.compile(r"^> (/.+?)(?: {2,}.*)?$", re.MULTILINE)


@pytest.mark.parametrize(("language", "title"), [("en", "Installation and usage"), ("pt", "Dez minutos")])
def test_guide_lists_its_chapters_in_the_users_language(language, title):
    finished = run_here("guide", "--lang", language)
    assert finished.returncode == 0
    assert title in finished.stdout


@pytest.mark.parametrize("name", ["ten-minutes", "dez-minutos"])
def test_chapter_is_found_by_its_name_in_either_language(name):
    assert run("guide", name, "--lang", "pt").stdout.startswith("Dez minutos com o Coreto\n─")


def test_each_item_of_a_numbered_list_begins_a_line():
    texts = [re.sub(r"(?ms)^```.*?^```$", "", page.decode()) for path, page in PAGES.items() if path.endswith(".md")]
    for text in (text for text in texts if "\n2. " in text):
        printed = "\n".join(markdown_lines(text, COLUMNS_MAX))
        for number, word in re.findall(r"(?m)^([2-9])\. \W*(\w+)", text):
            assert re.search(rf"(?m)^{number}\. \W*{word}", printed), text.partition("\n")[0]


def test_question_sheet_of_a_lesson_contains_no_answers():
    sheet = run_here("guide", "first-chat", "--sheet", "--lang", "en").stdout
    assert "1. Which server is the coordinator?" in sheet
    assert "highest rank" not in sheet


@pytest.mark.parametrize("words", [["xylophone"], ["glossary", "--sheet"]], ids=" ".join)
def test_unknown_chapter_gives_a_one_sentence_error(words):
    finished = run_here("guide", *words)
    assert finished.returncode == 2
    assert finished.stderr.count("\n") == 1


def test_list_is_grouped_as_the_index_is():
    index = PAGES["en/README.md"].decode()
    rows = json.loads(run_here("guide", "--json", "--lang", "en").stdout)["rows"]
    assert list(dict.fromkeys(row["section"] for row in rows)) == re.findall(r"(?m)^## (.+)", index)
    assert {row["section"] for row in rows if row["name"] in ("lessons", "failover", "lab")} == {"Teach"}


@pytest.mark.parametrize(
    ("word", "language", "best"),
    [("Node", "en", "node-protocol"), ("starter", "en", "protocol"), ("glossario", "pt", "glossary")],
)
def test_word_that_is_no_chapter_lists_the_chapters_that_mention_it(word, language, best):
    finished = run_here("guide", word, "--lang", language)
    assert finished.returncode == 2
    assert finished.stderr.splitlines()[1].split()[:3] == ["coreto", "guide", best]
    assert comparable(word) in comparable(finished.stderr.splitlines()[1])
    answer = json.loads(run_here("guide", word, "--lang", language, "--json").stdout)
    assert (answer["status"], answer["matches"][0], word in answer["error"]) == (2, best, True)


def test_link_names_the_chapter_or_file_that_it_leads_to():
    page = " ".join(run_here("guide", "protocol", "--lang", "en").stdout.split())
    assert "(file protocol/starters)" in page
    assert "(chapter by-hand)" in page
    assert page.endswith("To get these files, run `coreto guide --save FOLDER`.")
    assert "(capítulo na-mao)" in " ".join(run_here("guide", "protocol", "--lang", "pt").stdout.split())


def test_saved_guide_contains_every_page_and_the_question_sheets(tmp_path):
    folder = tmp_path / "course"
    assert json.loads(run_here("guide", "--save", folder, "--json").stdout) == {"file": str(folder / "README.md")}
    linking_pages = [*LESSONS, *(path for path in PAGES if "/exercises/" in path)]
    relinked = {path: PAGES[path].replace(b"(../../../app/", b"(../../app/") for path in linking_pages}
    assert {path: (folder / path).read_bytes() for path in PAGES} == PAGES | relinked
    assert "Nomes:" in (folder / "pt/lessons/first-chat.txt").read_text("utf-8")


def test_guide_is_not_saved_into_a_folder_with_other_files(tmp_path):
    (tmp_path / "README.md").write_text("mine")
    assert run_here("guide", "--save", tmp_path).returncode == 1
    assert [path.read_text() for path in tmp_path.iterdir()] == ["mine"]


def test_every_chapter_has_a_unique_name():
    for language in ("en", "pt"):
        names = [chapter.name for chapter in chapters(PAGES, language)]
        assert len(set(names)) == len(names)


def test_guide_lists_every_lesson():
    listed = {chapter.path for language in ("en", "pt") for chapter in chapters(PAGES, language)}
    assert set(LESSONS) <= listed


@pytest.mark.parametrize("path", LESSONS)
def test_lesson_asks_the_same_questions_in_both_languages(path):
    twin = path.replace("/en/", "/pt/")
    assert len(questions(PAGES[path].decode())) == len(questions(PAGES[twin].decode())) >= 5


@pytest.mark.parametrize("path", LESSONS)
def test_every_command_in_a_lesson_exists(path):
    for line in TYPED.findall(PAGES[path].decode()):
        parse(line)


def test_links_and_pictures_are_shown_without_markdown_in_the_terminal():
    page = run_here("guide", "coordinator-killed", "--lang", "en").stdout
    assert "(picture: The coordinator is killed)" in page
    assert "](" not in page


def test_pages_checked_out_with_crlf_have_the_same_chapters(tmp_path, monkeypatch):
    pages = manual.documents()
    for name, content in pages.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content.replace(b"\n", b"\r\n") if name.endswith(".md") else content)
    monkeypatch.setattr(manual, "FOLDER", tmp_path)
    assert manual.documents() == pages
    assert {"ten-minutes", "first-chat"} <= {chapter.name for chapter in manual.chapters(manual.documents(), "en")}
