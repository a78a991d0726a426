"""The command /diagram: its text on the screen, and its SVG files."""

import pytest

from coreto.commands.errors import ChatError, UsageError
from coreto.commands.interpreter.execute import execute
from coreto.journal.traffic_events import Applied, Traffic
from coreto.launcher.admin.requests import EVENTS_PER_REPLY_MAX, Events
from coreto.output.json_data import data_of
from coreto.output.render import render
from coreto.output.results import ChatMessage, Done, Drawing, for_person
from tests.support.journals import real


@pytest.fixture
def killed(control):
    """A cluster whose coordinator was killed."""
    control.happened = real("kill-3.jsonl")
    return control


def test_the_last_election_is_drawn_with_its_messages(session, killed):
    result = execute(session, "/diagram coordinator")
    assert isinstance(result, Drawing)
    drawn = "\n".join(render(result))
    for words in ("suspects s3", "promise", "noop", "announcement", "acknowledges the first write", "●"):
        assert words in drawn
    assert data_of(result)["drawing"][0].split()[:3] == ["s1", "s2", "s3"]


def test_message_legend_is_shown_on_a_terminal_but_not_in_a_pipe(session, killed):
    result = execute(session, "/diagram coordinator")
    added = [line for line in render(for_person(result)) if line not in render(result)]
    assert {"call", "call_answer", "prepare", "promise"} <= {line.partition(":")[0] for line in added}
    assert not any(line.startswith("refuse") for line in added)


def test_path_of_the_last_message_is_drawn(session, killed):
    entry = next(event for event in killed.happened if isinstance(event, Applied)).first
    session.last_sent = ChatMessage("geral", "ana", "oi", 0.0, index=entry)
    result = execute(session, "/diagram message")
    assert isinstance(result, Drawing)
    assert f"path of entry {entry}" in result.title
    assert any("applies" in line.description for line in result.lines)


def test_narrow_terminal_wraps_the_labels(session, killed):
    lines = render(execute(session, "/diagram coordinator"), 110)
    assert max(map(len, lines)) <= 110
    assert len(lines) > len(render(execute(session, "/diagram coordinator")))


def test_messages_are_requested_only_for_the_time_of_the_diagram(session, killed):
    execute(session, "/diagram kill")
    first, second, *_more = killed.asked
    assert isinstance(first, Events)
    assert not first.traffic
    assert second.traffic
    assert 0 < second.since < second.until < float("inf")


def test_several_answers_are_combined_into_one_diagram(session, killed, monkeypatch):
    whole = execute(session, "/diagram coordinator")
    monkeypatch.setattr("coreto.commands.cluster.diagram_events.EVENTS_PER_REPLY_MAX", 40)
    events = killed.events
    killed.events = lambda *arguments, **wanted: events(*arguments, **wanted)[-40 if wanted.get("traffic") else 0 :]
    assert execute(session, "/diagram coordinator") == whole


@pytest.mark.parametrize("line", ["/diagram {}", "/diagram coordinator {}", "/diagram 20 {}"])
def test_diagram_is_saved_as_svg_and_never_overwrites_a_file(session, killed, tmp_path, line):
    file = tmp_path / "election.svg"
    result = execute(session, line.format(file))
    assert isinstance(result, Done)
    assert file.read_text("utf-8").startswith("<svg")
    file.write_text("words", "utf-8")
    with pytest.raises(ChatError, match="cannot be written"):
        execute(session, line.format(file))
    assert file.read_text("utf-8") == "words"


def test_extension_of_a_diagram_file_is_replaced_by_svg(session, killed, tmp_path):
    result = execute(session, f"/diagram 20 {tmp_path}/a.png")
    assert isinstance(result, Done)
    assert str(tmp_path / "a.svg") in result.text
    assert [file.name for file in tmp_path.iterdir()] == ["a.svg"]


@pytest.mark.parametrize(
    "line", ["/diagram me", "/diagram 0", f"/diagram {EVENTS_PER_REPLY_MAX + 1}", "/diagram 20 a.txt"]
)
def test_wrong_arguments_of_the_diagram_command_are_a_usage_error(session, killed, line):
    with pytest.raises(UsageError):
        execute(session, line)


def test_saving_a_diagram_to_a_missing_folder_gives_a_clear_error(session, killed, tmp_path):
    with pytest.raises(ChatError, match="cannot be written"):
        execute(session, f"/diagram 20 {tmp_path / 'none' / 'a.svg'}")


def test_diagram_of_an_election_or_kill_that_never_happened_gives_a_clear_error(session, control):
    control.happened = [event for event in real("kill-3.jsonl") if isinstance(event, Traffic)]
    for story in ("coordinator", "kill"):
        with pytest.raises(ChatError, match=r"no election|no program was killed"):
            execute(session, f"/diagram {story}")


def test_diagram_command_gives_a_clear_error_if_the_journal_cannot_be_read(session):
    session.control = None
    with pytest.raises(ChatError, match="needs the journal"):
        execute(session, "/diagram")


def test_long_diagram_repeats_column_headers_on_a_terminal_but_not_in_a_pipe(session, killed):
    result = for_person(execute(session, "/diagram coordinator"))
    names = result.lines[0].lanes
    lines = render(result, columns=79)
    assert len(lines) > 40
    assert all(names in lines[top : top + 22] for top in range(len(lines) - 21))
    assert render(result).count(names) == 1
