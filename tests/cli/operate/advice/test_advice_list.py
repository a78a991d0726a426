"""Every message about running a cluster that names a command has a test that follows it.

For a new message, write a test that reaches it, gets its commands from `tests.support.advice.advised`, runs them, and
finds the acknowledged messages afterwards. That test may be in any file.
"""

import ast
import re
from pathlib import Path

import pytest

from coreto import texts
from coreto.teaching.manual import chapters, documents, find_chapter
from tests.support.advice import COMMAND, messages_with_commands

APP, TESTS = Path(texts.__file__).parents[1], Path(__file__).parents[3]
SOURCES = ("launcher", "cli/launch", "cli/operate", "store", "texts/error_sentences.py")
MENTION = re.compile(
    r"(where|of|that|before|interrupted) `coreto [a-z-]+`|`coreto [a-z-]+` (must be|is|joins) |`coreto guide [a-z-]+`"
)
"""A command that only names a place or a program, as in "the terminal where `coreto up` is running", is no advice. The
pages that messages name are checked below."""
NOTICES = (
    "launcher/monitoring",
    "cli/launch/role_program.py",
    "commands/cluster/notices.py",
    "commands/cluster/state.py",
)
NOTICE_WORDS_MAX = 45


def calls_in(paths, *functions):
    for path in paths:
        source = path.read_text("utf-8")
        for node in ast.walk(ast.parse(source)) if any(f"{name}(" in source for name in functions) else ():
            if isinstance(node, ast.Call) and getattr(node.func, "id", "") in functions:
                yield node


@pytest.fixture(scope="module")
def advice():
    files = [path for source in SOURCES for path in [APP / source, *(APP / source).rglob("*.py")] if path.is_file()]
    ours = {getattr(call.args[0], "value", None) for call in calls_in(files, "_", "N_")}
    return [each for each in messages_with_commands() if each in ours and COMMAND.search(MENTION.sub("", each))]


def test_every_suggested_command_is_covered_by_a_test(advice):
    followed = {call.args[1].value for call in calls_in(TESTS.rglob("test_*.py"), "advised")}
    assert len(advice) > 30
    assert [message for message in advice if not any(words in message for words in followed)] == []


def test_suggested_destructive_commands_always_include_the_data_flag(advice):
    """Without --data it would change the default folder, which may hold another cluster."""
    for message in advice:
        for command in re.findall(r"coreto (?:reset|recover|restore|move-log)[^`]*", MENTION.sub("", message)):
            assert " --data " in command, message


def test_user_facing_notices_stay_within_the_word_limit():
    files = [path for source in NOTICES for path in [APP / source, *(APP / source).rglob("*.py")] if path.is_file()]
    notices = [call.args[0].value for call in calls_in(files, "_", "N_") if isinstance(call.args[0], ast.Constant)]
    assert len(notices) > 60
    assert [notice for notice in notices if len(notice.split()) > NOTICE_WORDS_MAX] == []


@pytest.mark.parametrize("language", texts.LANGUAGES)
def test_every_guide_chapter_mentioned_in_an_error_or_notice_exists(language, run_cli):
    names = set(re.findall(r"`coreto guide ([a-z-]+)`", " ".join(messages_with_commands())))
    all_chapters = list(chapters(documents(), language))
    assert names >= {"lab", "operations"}
    assert [name for name in names if find_chapter(name, all_chapters) is None] == ["all"]
    assert "operations" in run_cli("guide", "all").stdout  # that word lists the pages
