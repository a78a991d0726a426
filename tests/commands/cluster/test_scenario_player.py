"""A scenario in a chat."""

import pytest

from coreto.commands.errors import ChatError
from coreto.commands.interpreter.execute import execute
from coreto.output.render import render
from coreto.output.tables import table_lines
from coreto.texts import speaking
from tests.support.journals import real


@pytest.fixture
def go_on(session, control, tmp_path, monkeypatch):
    """Goes on with the lesson; returns what is shown and the commands that are typed for the person."""
    monkeypatch.chdir(tmp_path)
    control.happened = real("kill-3.jsonl")
    session.refresh()

    def go_on(line="/learn"):
        shown = "\n".join(render(execute(session, line)))
        typed = list(session.queued_commands)
        session.queued_commands.clear()
        return shown, typed

    return go_on


def test_terminal_lesson_runs_its_steps_and_saves_an_html_report(go_on, tmp_path):
    assert "coordinator-killed" in go_on()[0]
    assert "Watch:" in go_on("/learn coordinator-killed")[0]
    assert go_on()[1] == ["/kill s3"]
    assert go_on()[1] == ["/restart s3"]
    assert "Why can't the new coordinator" in go_on()[0]
    assert "Elections prefer the log" in go_on()[0]
    assert "lab-coordinator-killed.html" in go_on()[0]
    page = (tmp_path / "lab-coordinator-killed.html").read_text("utf-8")
    for text in ("<svg", "/kill s3", "PNG", "Why can&#x27;t the new coordinator", "Elections prefer the log"):
        assert text in page
    assert "coordinator-killed" in go_on()[0], "the list again"


def test_learn_command_opens_the_lesson_in_the_browser(go_on, control, monkeypatch):
    monkeypatch.setattr("coreto.launcher.program.desktop.has_browser", lambda: False)
    assert "Open this address in a browser" in go_on("/learn bully")[0]
    monkeypatch.setattr("coreto.launcher.program.desktop.has_browser", lambda: True)
    assert "open in your browser" in go_on("/learn bully")[0]
    assert control.asked[-1].lesson == "bully"
    assert "Type /page and open Learn" in " ".join(go_on("/learn figure-8")[0].split())


def test_unknown_lesson_is_refused(go_on):
    with pytest.raises(ChatError, match="type /learn all to see the steps"):
        go_on("/learn nothing")


@pytest.mark.parametrize("language", ["en", "pt"])
def test_lesson_list_stays_aligned_in_an_80_column_terminal(session, language):
    with speaking(language):
        heading, *lines = table_lines(execute(session, "/learn"), 80)
    titles = heading.rindex(" ") + 1
    assert all(len(line) <= 80 and line[titles - 2 : titles] == "  " and line[titles] != " " for line in lines)
