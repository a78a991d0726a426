"""The cards of the lessons, and who may present and vote, without a browser."""

import json

import pytest

from coreto.lab.cards import lessons, read_lesson
from coreto.lab.guide import documents, questions
from coreto.page import classroom
from coreto.page.classroom import Classroom
from coreto.page.routes import Call
from tests.page.test_server import Site

PAGES = documents()
PLAN = "# T\n\n[x](y)\n\nGoal.\n\n### Which?\n\n- A: one\n- B: two\n\n{result}\n\n## Questions\n\n1. **Why?** So.\n"


def test_cards_do_the_same_in_both_languages_and_have_the_printed_sheet():
    def shape(language):
        found = lessons(PAGES, language)
        for lesson in found:
            plan = PAGES[f"{language}/lessons/{lesson.name}.md"].decode()
            assert [question for question, _answer in lesson.sheet] == questions(plan)
        return [[(len(c.choices), c.answer, c.action, c.lens, c.shown) for c in lesson.cards] for lesson in found]

    assert shape("en") == shape("pt")
    assert len(shape("en")) == 5


@pytest.mark.parametrize("result", ["**Answer C · Log.** So.", "**Log.** So.", "**Answer A · Nowhere.** So.", "So."])
def test_card_without_a_lens_or_with_a_wrong_answer_is_an_error(result):
    with pytest.raises(ValueError, match="Which"):
        read_lesson("t", "T", PLAN.format(result=result))


def test_only_the_teacher_presents_and_phones_learn_the_answer_when_the_vote_has_closed(monkeypatch):
    monkeypatch.setattr(classroom, "VOTERS_MAX", 2)
    room = Classroom()
    site = Site(parts=[room])

    def news(right):
        return json.loads(next(room.news(Call(right, "", {}))))

    def post(path, right, **body):
        return site.ask(path, method="POST", right=right, body=body)

    def vote(voter, choice):
        return post("/vote", "chat", round=poll["round"], voter=voter * 16, choice=choice)

    try:
        assert post("/present", "watch", lesson="failover", card=1).status == 403
        assert site.ask("/cards", right="chat").status == 403
        assert post("/present", "teach", lesson="failover", card=99).status == 400
        post("/present", "teach", lesson="failover", card=1)
        poll = news("chat")["poll"]
        assert (set(poll), poll["answer"]) == ({"round", "texts", "answer"}, None)
        assert [vote(*one).status for one in (("a", 0), ("a", 1), ("b", 2), ("b", 3))] == [200, 200, 200, 400]
        assert json.loads(vote("c", 0).body) == {"error": "full"}
        post("/present", "teach", lesson="failover", card=1, is_answered=True)
        assert json.loads(vote("b", 1).body) == {"error": "closed"}
        assert (news("watch")["card"]["votes"], news("chat")["poll"]["answer"]) == ([0, 1, 1], 1)
    finally:
        site.server.stop()
