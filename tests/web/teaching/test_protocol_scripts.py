"""Lessons in the web interface: the browser sends all moves so far with each request."""

import json

import pytest

from coreto.simulator.scripts.player import ENTRIES_SHOWN_MAX, read_lessons, read_script
from coreto.web.teaching import protocol_scripts
from coreto.web.teaching.protocol_scripts import END, MOVES_MAX, NEXT, ProtocolScripts, ScriptRequest, answer

pytestmark = pytest.mark.processes

KNOWN = {lesson.name: lesson for lesson in read_lessons() if lesson.is_lesson}
NAME = "late-short-append"


def ask(*moves, **more):
    return answer(KNOWN, json.dumps({"lang": "en", "lesson": NAME, "moves": moves, **more}).encode())


def test_every_lesson_is_listed_in_the_language_of_the_browser():
    listed = answer(KNOWN, b'{"lang": "pt"}')["lessons"]
    assert [entry["name"] for entry in listed] == list(KNOWN)
    assert listed[0]["title"] == KNOWN[listed[0]["name"]].title.pt


def test_browser_receives_only_the_steps_that_it_does_not_have_yet():
    three = ask(NEXT, NEXT, NEXT)
    assert (len(three["steps"]), three["place"]) == (3, 3)
    assert ask(NEXT, NEXT, NEXT, known=2)["steps"] == three["steps"][2:]


def test_lesson_continues_after_the_player_chooses_the_message_to_deliver():
    *_, before = ask(NEXT, NEXT, NEXT)["steps"]
    chosen = before["messages"][-1]
    move = f"deliver {chosen['source']} {chosen['target']} {chosen['kind']} 1"
    after = ask(NEXT, NEXT, NEXT, move)["steps"][-1]
    assert after["command"] == move
    assert len(after["messages"]) != len(before["messages"]) or after["shown"]


def test_lesson_ends_with_a_violation_if_its_protocol_rule_is_removed():
    assert ask(END)["steps"][-1]["broken"] == ""
    assert ask(END, lacks_rule=True)["steps"][-1]["broken"]


@pytest.mark.parametrize(
    "raw",
    [
        b"{",
        b'{"lang": "xx"}',
        b'{"lang": "en", "lesson": "none"}',
        json.dumps({"lang": "en", "lesson": NAME, "moves": ["jump"]}).encode(),
        json.dumps({"lang": "en", "lesson": NAME, "moves": [NEXT] * (MOVES_MAX + 1)}).encode(),
    ],
)
def test_invalid_request_to_the_script_player_gets_an_error(raw):
    assert answer(KNOWN, raw)["error"]


def test_script_player_aborts_a_slow_step_and_still_serves_the_next_request(monkeypatch):
    asked = ScriptRequest("en", NAME, (NEXT,))
    playing = ProtocolScripts()
    try:
        with monkeypatch.context() as patched:
            patched.setattr(protocol_scripts, "ANSWER_SECONDS", 0.001)
            endless = ScriptRequest("en", NAME, (NEXT, *["run 60"] * 900))
            assert "too long" in json.loads(playing.ask(endless))["error"]
        assert len(json.loads(playing.ask(asked))["steps"]) == 1
    finally:
        playing.close()


def figure_8(*moves, **more):
    return answer(KNOWN, json.dumps({"lang": "en", "lesson": "figure-8", "moves": moves, **more}).encode())


@pytest.mark.parametrize(("lacks_rule", "commit", "says"), [(False, 1, "does not commit"), (True, 3, "and commits it")])
def test_raft_figure_8_narration_matches_the_commit_index(lacks_rule, commit, says):
    (chapter,) = [chapter for chapter in figure_8(NEXT)["chapters"] if "4 of 5" in chapter["title"]]
    played = figure_8(*[NEXT] * chapter["end"], lacks_rule=lacks_rule)
    assert played["steps"][-1]["servers"][0]["commit"] == commit
    assert says in played["story"]


def test_raft_figure_8_lesson_ends_by_explaining_the_lost_entry():
    assert "That is legal" in figure_8(END)["story"]
    without = figure_8(END, lacks_rule=True)["story"]
    assert "s1 had committed x" in without
    assert "legal" not in without


def test_lesson_narration_is_hidden_once_the_user_deviates_from_the_script():
    assert ask(NEXT, NEXT)["story"]
    assert ask(NEXT, NEXT, "crash s1")["story"] == ""
    assert not any(step["story"] for step in ask(NEXT, NEXT, "tick 0.01", NEXT, NEXT, NEXT)["steps"][2:])


def test_lesson_narration_is_hidden_where_disabling_the_protocol_rule_changes_the_outcome():
    assert ask(NEXT, lacks_rule=True)["story"] == ask(NEXT)["story"] != ""
    assert ask(END, lacks_rule=True)["story"] == ""


def test_step_with_a_long_log_names_the_index_of_its_first_shown_entry(tmp_path):
    writes = "".join(f"publish ana geral m{number}\nrun 0.05\n" for number in range(ENTRIES_SHOWN_MAX + 5))
    (tmp_path / "long.txt").write_text("stage 3 broker\nrun 1\nlogin ana\nchannel ana geral\nrun 1\n" + writes)
    request = json.dumps({"lang": "en", "lesson": "long", "moves": [END]}).encode()
    steps = answer({"long": read_script(tmp_path / "long.txt")}, request)["steps"]
    first_server = [step["servers"][0] for step in steps]
    labelled = {pair for server in first_server for pair in enumerate(server["entries"], server["first"])}
    assert first_server[-1]["first"] > 1
    assert sorted(index for index, _entry in labelled) == list(range(1, first_server[-1]["disk"] + 1))
