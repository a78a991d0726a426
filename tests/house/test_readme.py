"""Pages for users in both languages: what one of them shows, the other shows too."""

import os
import re
from pathlib import Path

import pytest

from coreto.teaching.manual import chapters, documents

ROOT = Path(__file__).parents[2]
SAME_COMMANDS = (
    "ten-minutes",
    "course",
    "first-server",
    "page",
    "puzzles",
    "report",
    "running",
    "roles",
    "lab",
    "operations",
    "security",
    "networking",
    "data",
    "lesson-format",
    "README",
    "jetstream",
    "protocol",
    "your-project",
    "check-reference",
    "python",
    "by-hand",
    "lessons/*",
    "exercises/*",
)
PAGES = sorted(path.relative_to(ROOT).as_posix() for name in SAME_COMMANDS for path in ROOT.glob(f"docs/en/{name}.md"))
TWINS = {"README.md": "README.pt.md", **{page: page.replace("/en/", "/pt/") for page in PAGES}}
"""The English page, and the Portuguese one."""
FENCED = re.compile(r"^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
INLINE = re.compile(r"`([^`\n]+)`")
REMARK = re.compile(r"(^|\s+)#.*")
PROMPT, PROMPT_COLUMNS = "> ", 30
"""Where the remarks begin beside what is typed at the prompt."""


def text_of(name: str) -> str:
    return (ROOT / name).read_text("utf-8")


def levels(text: str) -> list[int]:
    """The headings in order, as their levels."""
    return [len(marks) for marks in re.findall(r"^(#+) ", FENCED.sub("", text), re.MULTILINE)]


def typed(text: str) -> list[str]:
    """The commands in the blocks of a page, without the comments beside them. Output may be translated: it stands in a
    `text` block, or between the commands of a `console` block."""
    return [
        without_remark(line)
        for kind, block in FENCED.findall(text)
        if "def check_end(" not in block  # an exercise file is translated, and tests/exercises runs both versions
        for line in block.splitlines()
        if kind != "text" and (kind != "console" or line.startswith("$ "))
    ]


def without_remark(line: str) -> str:
    """What is typed, without what the page says of it. A chat message is written in the page's language."""
    if not line.startswith(PROMPT):
        return REMARK.sub("", line)
    return line[:PROMPT_COLUMNS] if line.startswith(f"{PROMPT}/") else PROMPT


def named(text: str) -> list[str]:
    """Commands, flags and files in running text, in any order: languages order words in their own way."""
    return sorted(INLINE.findall(FENCED.sub("", text)))


@pytest.mark.parametrize("part", [levels, typed, named], ids=lambda part: part.__name__)
@pytest.mark.parametrize("page", TWINS)
def test_pages_in_both_languages_have_the_same_headings_and_commands(page, part):
    assert part(text_of(TWINS[page])) == part(text_of(page))


@pytest.mark.parametrize("page", TWINS)
def test_each_page_links_to_the_other_language_at_the_top(page):
    for here, there in ((page, TWINS[page]), (TWINS[page], page)):
        link = os.path.relpath(ROOT / there, (ROOT / here).parent)
        assert f"]({Path(link).as_posix()})" in text_of(here).partition("##")[0]


def test_each_readme_shows_the_web_interface_animation_in_its_own_language():
    for page, language in (("README.md", "en"), ("README.pt.md", "pt")):
        assert f"](docs/pictures/page/election.{language}.gif)" in text_of(page)


def test_ten_minute_tutorial_never_leaves_the_cluster_without_a_majority():
    """The page promises that the chat goes on."""
    servers = {"s1", "s2", "s3"}
    running, groups = set(servers), [servers]
    lines = re.findall(r"^\| `(/.+?)` \|", text_of("docs/en/ten-minutes.md"), re.MULTILINE)
    assert "/kill s3" in lines
    for line in lines:
        match line.replace("\\|", "|").split():
            case ["/kill", name]:
                running.remove(name)
            case ["/restart", name]:
                running.add(name)
            case ["/partition", *words]:
                groups = [set(group.split(",")) for group in "".join(words).split("|")]
            case ["/heal"]:
                groups = [servers]
        assert any(2 * len(group & running) > len(servers) for group in groups), line
    assert running == servers


def test_documentation_index_links_to_every_page():
    listed = text_of("docs/README.md")
    for language in ("en", "pt"):
        listed += text_of(f"docs/{language}/README.md").replace("](", f"]({language}/")
    pages = {path.relative_to(ROOT / "docs").as_posix() for path in (ROOT / "docs").rglob("*.md")}
    missing = {
        page for page in pages if f"]({page})" not in listed and not re.match(r"\w+/(guide|lessons|exercises)/", page)
    }
    assert missing == {"README.md", "commands.md"}, "commands.md is a link at the released address of en/commands.md"


@pytest.mark.parametrize("language", ["en", "pt"])
def test_every_documentation_page_is_available_through_the_guide_command(language):
    """`coreto guide` reads the index of the language, and understands only a list item that begins with a link."""
    pages = {f"{language}/{path.name}" for path in (ROOT / "docs" / language).glob("*.md")}
    assert pages - {chapter.path for chapter in chapters(documents(), language)} == {f"{language}/README.md"}


def test_protocol_page_recommends_a_reply_timeout():
    """Without one, a REQ socket waits for ever if the broker is killed."""
    for page in ("docs/en/protocol.md", "docs/pt/protocol.md"):
        assert "`RCVTIMEO`" in text_of(page)


@pytest.mark.parametrize("language", ["en", "pt"])
def test_docs_index_starts_with_installation_and_course_docs_link_to_the_exercises(language):
    _title, first_section, *_others = text_of(f"docs/{language}/README.md").split("\n## ")
    assert "](running.md)" in first_section
    assert "](exercises/README.md)" in text_of(f"docs/{language}/course.md")


def test_contributor_docs_show_the_commit_format_and_no_destructive_git_commands():
    assert re.search(r'commit\'s subject[^"]*"[a-z]+: [A-Z]', text_of("docs/contributing.md"))
    for page in ("docs/contributing.md", "docs/extending.md", "docs/testing.md"):
        assert not re.search(r"git (checkout|restore|reset|clean)", text_of(page)), page


def test_english_and_portuguese_docs_have_the_same_files():
    english, portuguese = (
        {path.relative_to(folder) for path in folder.rglob("*.md")} for folder in (ROOT / "docs/en", ROOT / "docs/pt")
    )
    assert english == portuguese
