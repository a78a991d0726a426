"""Text and history stay with the right conversation while it changes. No browser runs."""

from pathlib import Path

import pytest

from tests.support.javascript import JavaScriptFunction

tab = JavaScriptFunction(Path(__file__).with_name("conversation-races.js"), seconds=60)
_close_script = tab.closing_fixture()
pytestmark = pytest.mark.processes


@pytest.mark.parametrize(("renamed", "stored"), [("lab", "geral: oi"), ("geral", "renamed: oi")])
def test_rename_moves_the_open_conversation_only_if_it_is_the_renamed_one(renamed, stored):
    assert tab("rename", renamed) == [stored]


@pytest.mark.parametrize(
    ("missed", "texts", "has_older"), [(1, ["m1", "m2"], False), (3, ["m3", "m4"], True)], ids=["no gap", "gap"]
)
def test_history_after_a_gap_replaces_what_was_shown(missed, texts, has_older):
    assert tab("gap", missed) == {"texts": texts, "hasOlder": has_older}


def test_queued_text_goes_back_to_the_editor_if_another_conversation_is_tapped():
    assert tab("tap", False) == {"stored": ["@bia: secret"], "place": "@bia", "draft": ""}
    assert tab("tap", True) == {"stored": [], "place": "lab", "draft": "secret"}


@pytest.mark.parametrize(("code", "stays"), [("no_quorum", False), ("unknown", True)])
@pytest.mark.parametrize(
    ("line", "route"), [("/topic x", "channel"), ("/join other", "find"), ("/join @Rui Lima", "readings")]
)
def test_notice_goes_when_the_servers_recover_only_if_it_is_about_the_outage(line, route, code, stays):
    before, after = tab("recovery", {"line": line, "route": route, "code": code})
    assert before
    assert after == (before if stays else "")
