"""No route gives answers or the teacher's rights to another machine, whichever key it has."""

import json
from contextlib import closing
from http.client import HTTPConnection

import pytest

from coreto.web.teaching.classroom import Classroom
from tests.support.lesson_cards import LESSONS
from tests.support.pages import headers_of
from tests.support.systems import needs_loopback_addresses
from tests.web.server.site import SECONDS, Site

pytestmark = [pytest.mark.processes, needs_loopback_addresses]
OTHER = "127.0.0.9"
LESSON = LESSONS["failover"]
ANSWERS = ("so they elected a new coordinator", "keeps the message and retries", LESSON.sheet[0][1][:40])


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(parts=[Classroom(tmp_path_factory.mktemp("data"))])
    assert site.ask("/present", method="POST", body={"lesson": "failover", "card": 1}).status == 200
    yield site
    site.server.stop()


def routes(site):
    return [route for part in site.server._parts for route in part.routes()]


def stream_up_to_the_card(site, machine):
    headers = headers_of(f"http://{site.host}/#k={site.keys.teach}")
    with closing(HTTPConnection(site.host, timeout=SECONDS, source_address=(machine, 0))) as connection:
        connection.request("GET", "/live", headers=headers)
        with connection.getresponse() as response:
            lines = [response.readline().decode()]
            while not lines[-1].startswith('{"card"'):
                lines.append(response.readline().decode())
    return lines


def test_teachers_key_opens_no_teachers_route_from_another_machine(site):
    statuses = {
        route.path: site.ask(route.path, method=route.method, body={}, machine=OTHER).status
        for route in routes(site)
        if route.min_access_level == "teach"
    }
    assert {"/present", "/votes", "/play", "/share"} <= set(statuses)
    assert set(statuses.values()) == {403}
    site.ask("/run", method="POST", body={"line": "/kill s1", "lang": "en", "number": "1"}, machine=OTHER)
    assert site.people.lines == [("watch", "/kill s1", OTHER)]


def test_no_route_gives_an_answer_to_another_machine(site):
    key = json.loads(site.ask("/cards").body)["plan_key"]
    with_answers = ["/cards", f"/plan/en/failover?key={key}", "/manual/docs/en/lessons/failover.md"]
    others = [route.path + "?lang=en" for route in routes(site) if route.method == "GET" and "{" not in route.path]

    def answers_in(path, machine):
        text = " ".join(site.ask(path, machine=machine).body.decode().split())
        return [answer for answer in ANSWERS if answer in text]

    assert all(answers_in(path, "127.0.0.1") for path in with_answers)
    paths = [*with_answers, *others, "/manual/docs/en/lessons/failover.md?raw", "/guide/en/failover"]
    assert [path for path in paths if answers_in(path, OTHER)] == []


def test_stream_to_another_machine_has_no_answer_while_the_vote_is_open(site):
    for machine, answer, texts in (("127.0.0.1", 1, list(ANSWERS)), (OTHER, None, [])):
        lines = stream_up_to_the_card(site, machine)
        assert json.loads(lines[-1])["card"]["texts"]["en"]["answer"] == answer
        assert [text for text in ANSWERS if text in "".join(lines)] == texts
