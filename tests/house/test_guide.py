"""The lab guide matches the scenarios."""

import re
from xml.sax.saxutils import escape

import pytest

from coreto.cli.teaching.scenario import PromptRunner
from coreto.teaching.scenarios.reading import names, read
from scripts.generating.drawings.scenario_pictures import BYTES_MAX, PICTURES, picture_path
from scripts.generating.pages.scenario_pages import FOLDER, WORDS, pages

RUNNER = PromptRunner()
PAGES = pages()
LINK = re.compile(r"\]\(([^)]+)\)")


@pytest.mark.parametrize("path", PAGES, ids=lambda path: str(path.relative_to(FOLDER)))
def test_generated_scenario_docs_are_up_to_date(path):
    assert path.read_text("utf-8") == PAGES[path], "run scripts/guide"


def test_every_scenario_has_a_documentation_page():
    for language in WORDS:
        found = {path.stem for path in (FOLDER / language / "guide").glob("*.md")} - {"README"}
        assert found == set(names())


@pytest.mark.parametrize("path", PAGES, ids=lambda path: str(path.relative_to(FOLDER)))
def test_scenario_docs_have_no_broken_links(path):
    assert not [link for link in LINK.findall(PAGES[path]) if not (path.parent / link).exists()]


@pytest.mark.parametrize("language", WORDS)
@pytest.mark.parametrize("name", names())
def test_every_scenario_has_its_picture_in_both_languages(name, language):
    document = picture_path(name, language).read_text("utf-8")
    assert len(document.encode()) <= BYTES_MAX
    assert f"<title>{escape(read(name, RUNNER).title.in_language(language))}</title>" in document


def test_every_picture_belongs_to_a_scenario():
    assert {path.stem for path in PICTURES.glob("*/*.svg")} == set(names())


def test_scenario_docs_do_not_mention_the_obsolete_expired_key_error():
    assert [path for path, text in PAGES.items() if "expired_key" in text] == []
