"""The cards of the lessons, and who may present and vote, without a browser."""

import json

import pytest

from coreto.teaching.learning_path import steps
from coreto.teaching.lesson_file import lessons
from coreto.teaching.manual import documents, questions
from coreto.web.server.routes import RouteCall
from coreto.web.teaching import votes
from coreto.web.teaching.classroom import Classroom
from coreto.web.teaching.votes import ADDRESS_VOTERS_MAX, VOTERS_MAX, Votes
from tests.web.server.site import Site

pytestmark = pytest.mark.processes

PAGES = documents()


def test_lesson_cards_match_across_languages_and_the_printed_worksheet():
    def deeds(c):
        action = [line if line.startswith("/") else "a message" for line in c.action]
        return len(c.choices), c.answer, action, c.tab, c.shown, c.moves, c.script, c.facts, c.before, len(c.steps)

    def shape(language):
        found = lessons(PAGES, language)
        for lesson in found:
            plan = PAGES[f"{language}/lessons/{lesson.name}.md"].decode()
            assert [question for question, _answer in lesson.sheet] == questions(plan)
        cards = [[deeds(card) for card in (*one.cards, one.challenge)] for one in found]
        return list(zip(cards, [lesson.further for lesson in found], strict=True))

    assert shape("en") == shape("pt")
    assert len(shape("en")) == 10


def test_every_follow_up_activity_is_listed_under_its_lesson():
    parts = {step.name: step.part for step in steps("en")}
    for lesson in lessons(PAGES, "en"):
        assert [parts.get(name) for name in lesson.further] == [lesson.title] * len(lesson.further)


def test_lesson_poll_limits_votes_per_computer_and_keeps_room_for_new_phones():
    cast = Votes()
    assert sum(cast.cast(f"0 {number}", "10.0.0.0", 0) for number in range(VOTERS_MAX)) == ADDRESS_VOTERS_MAX
    for address in range(1, 8):
        for number in range(ADDRESS_VOTERS_MAX):
            cast.cast(f"{address} {number}", f"10.0.0.{address}", 0)
    assert all(cast.cast(f"phone {number}", f"10.0.1.{number}", 1) for number in range(40))
    assert not cast.cast("one more", "10.0.0.0", 0)
    assert cast.counts(2, is_one_each=False) == [VOTERS_MAX - 40, 40]
    assert cast.counts(2, is_one_each=True) == [8, 40]


def test_lesson_card_keeps_its_messages_when_the_teacher_returns_to_it(tmp_path):
    site = Site(parts=[Classroom(tmp_path)])

    def show(card, **more):
        body = {"lesson": "failover", "card": card, **more}
        return json.loads(site.ask("/present", method="POST", body=body).body)["card"]

    try:
        stored = {"text": "oi", "code": "", "index": 7, "user": "prof"}
        show(0, is_answered=True, outcomes=[stored])
        assert (show(1)["earlier"], show(1)["outcomes"]) == ([stored], [])
        assert show(0, is_answered=True)["outcomes"] == [stored]
        assert show(2, is_answered=True)["answered"] == [0, 2]
        assert show(1, is_answered=True, cast={"coordinator": ["a"]}, acted=9)["answered"] == [0, 1], "2 opens again"
        assert show(0, voting="reopen")["answered"] == [], "trying 0 again undoes what 1 was answered with"
    finally:
        site.server.stop()


def test_only_the_teacher_can_present_and_phones_see_the_answer_only_after_voting_closes(monkeypatch, tmp_path):
    monkeypatch.setattr(votes, "VOTERS_MAX", 2)
    room = Classroom(tmp_path)
    site = Site(parts=[room])

    def news(right):
        return json.loads(next(room.stream_updates(RouteCall(right, "", {}))).splitlines()[-1])

    def post(path, right, **body):
        return site.ask(path, method="POST", right=right, body=body)

    def vote(voter, choice):
        return post("/vote", "chat", round=poll["round"], voter=voter * 16, choice=choice)

    try:
        assert post("/present", "watch", lesson="failover", card=1).status == 403
        assert site.ask("/cards", right="chat").status == 403
        assert post("/cards", "watch", name="a.md", content="", lang="en").status == 403
        assert set(json.loads(site.ask("/cards", right="watch").body)) == {"en", "pt"}
        lessons = json.loads(site.ask("/cards", right="watch").body)["en"]
        assert any("/kill {coordinator}" in card["action"] for lesson in lessons for card in lesson["cards"])
        assert post("/present", "teach", lesson="failover", card=99).status == 400
        post("/present", "teach", lesson="failover", card=1)
        poll = news("chat")["poll"]
        assert (set(poll), poll["answer"]) == ({"round", "texts", "answer", "is_closed"}, None)
        assert [vote(*one).status for one in (("a", 0), ("a", 1), ("b", 2), ("b", 3))] == [200, 200, 200, 400]
        assert json.loads(vote("c", 0).body) == {"error": "full"}
        post("/present", "teach", lesson="failover", card=1, is_answered=True)
        assert json.loads(vote("b", 1).body) == {"error": "closed"}
        assert (news("watch")["card"]["votes"], news("chat")["poll"]["answer"]) == ([0, 1, 1], 1)
        post("/present/adjust", "teach", is_one_each=True)
        assert (news("watch")["card"]["votes"], news("watch")["card"]["most_from_one"]) == ([0, 0, 1], 2)
        assert site.ask("/votes?lesson=failover&lang=pt", right="watch").status == 403
        rows = site.ask("/votes?lesson=failover&lang=pt").body.decode("utf-8-sig").split("\r\n")
        assert rows[0].startswith("aula;cartão;pergunta;")
        assert rows[2].endswith(";B: Ela espera e ganha o ✓;1;1;0")
    finally:
        site.server.stop()


def test_lesson_terms_link_to_served_code_and_no_other_file_is_served(tmp_path):
    site = Site(parts=[Classroom(tmp_path)])
    try:
        for lesson in (*lessons(PAGES, "en"), *lessons(PAGES, "pt")):
            assert len(lesson.terms) >= 3
            assert {site.ask(f"/manual/app/coreto/{term.code}").status for term in lesson.terms} == {200}
        assert b"class CoordinatorState" in site.ask("/manual/app/coreto/core/consensus/replication.py").body
        for path in ("", "machines/nothing.py", "web/server/access_keys.py", "machines/../page/keys.py"):
            assert site.ask(f"/code?file={path}&function=__init__").status == 404
    finally:
        site.server.stop()
