"""Who gets what from the web interface's web server, without a browser."""

import http.client
import json
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.client import HTTPConnection

import pytest

from coreto.web.server import connection_limit, server, streams
from coreto.web.server.access_keys import KEY_HEADER, TAB_HEADER
from coreto.web.server.bundle import BUNDLED_FILES
from coreto.web.server.invitation import GUESSES_MAX
from coreto.web.server.server import REQUEST_BYTES_MAX
from coreto.web.teaching import scenarios
from coreto.web.timeline.feed import Feed
from coreto.web.timeline.replay import RecordedFeed
from scripts.measuring.interface.page import PAGE, PAGE_KB, PHONE, PHONE_KB
from tests.support.journals import real
from tests.support.systems import needs_loopback_addresses
from tests.support.waiting import wait_until
from tests.web.hosting.hostile_journal import hostile
from tests.web.server.site import PROXY, SECONDS, TAB, Site

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def site():
    made = Site()
    yield made
    made.server.stop()


LINE = {"line": "/kill s3", "lang": "en", "number": "1"}


def test_command_posted_from_the_same_origin_is_executed(site):
    answer = site.ask("/run", method="POST", body=LINE)
    assert (answer.status, json.loads(answer.body)) == (200, {"done": "/kill s3"})


@needs_loopback_addresses
def test_teacher_key_grants_only_read_access_from_a_remote_machine(site):
    assert site.ask("/run", method="POST", body=LINE, machine="127.0.0.9").status == 200
    assert site.people.lines[-1] == ("watch", "/kill s3", "127.0.0.9")
    body = {"name": "", "lang": "en"}
    statuses = [site.ask("/play", method="POST", body=body, machine=one).status for one in ("127.0.0.9", "127.0.0.1")]
    assert statuses == [403, 200]


def test_only_commands_from_the_chat_page_carry_the_address_of_the_browser(site):
    for right in ("teach", "chat"):
        site.ask("/run", method="POST", body=LINE, right=right)
    assert site.people.lines[-2:] == [("teach", "/kill s3", ""), ("chat", "/kill s3", "127.0.0.1")]


@pytest.mark.parametrize(
    ("changes", "status"),
    [
        ({"Host": "evil.example"}, 421),
        ({"Host": None}, 400),
        ({"Host": "evil.example", "Origin": "http://evil.example"}, 421),
        ({"Origin": "http://evil.example"}, 403),
        ({"Origin": None}, 403),
        ({"Origin": "http://localhost:1"}, 403),
        ({"Host": "localhost:8080", "Origin": "http://localhost:8081"}, 403),
        ({"Host": "localhost.evil.example", "Origin": "http://localhost.evil.example"}, 421),
        ({"Origin": f"https://{PROXY}.evil.example"}, 403),
        ({"Origin": "null"}, 403),
        ({"Content_Type": "text/plain"}, 403),
        ({KEY_HEADER: None}, 403),
        ({KEY_HEADER: "guess"}, 403),
        ({TAB_HEADER: None}, 400),
        ({TAB_HEADER: "x" * 1000}, 400),
    ],
)
def test_command_from_another_site_or_without_a_key_is_refused(changes, status, site):
    before = len(site.people.lines)
    assert site.ask("/run", method="POST", body=LINE, **changes).status == status
    assert len(site.people.lines) == before


@pytest.mark.parametrize(
    "changes",
    [
        {"Host": "localhost:8080", "Origin": "http://localhost:8080"},
        {"Host": "127.0.0.1", "Origin": "http://127.0.0.1"},
        {"Host": "[::1]:8080", "Origin": "http://[::1]:8080"},
        {"Host": PROXY.upper(), "Origin": f"https://{PROXY}"},
        {"Origin": f"https://{PROXY}:8443"},
    ],
)
def test_command_through_a_forwarded_port_or_an_allowed_proxy_is_executed(changes, site):
    assert site.ask("/run", method="POST", body=LINE, **changes).status == 200


def test_refused_host_name_error_suggests_the_flag_that_allows_it(site):
    assert b"--page-host other.example." in site.ask("/", Host="other.example:443").body
    assert b"<" not in site.ask("/", Host="<b>").body


def test_live_stream_is_not_chunked_for_an_http_1_0_proxy(site):
    request = (
        f"GET /live HTTP/1.0\r\nHost: {site.host}\r\n{KEY_HEADER}: {site.keys.watch}\r\n{TAB_HEADER}: {TAB}\r\n\r\n"
    )
    with socket.create_connection(("127.0.0.1", int(site.host.rpartition(":")[2])), SECONDS) as proxy:
        proxy.sendall(request.encode())
        with proxy.makefile("rb") as lines:
            while lines.readline().strip():
                pass
            assert [next(iter(json.loads(lines.readline()))) for _ in range(2)] == ["hello", "standing"]


def test_short_url_redirects_to_the_chat_and_is_blocked_after_too_many_wrong_guesses():
    site = Site()
    try:
        answer = site.ask(f"/{site.keys.code.upper()}", **{KEY_HEADER: None})
        assert (answer.status, answer.headers["Location"]) == (303, f"phone#k={site.keys.chat}")
        assert {site.ask("/000000").status for _ in range(GUESSES_MAX)} == {404}
        assert site.ask(f"/{site.keys.code}").status == 429
    finally:
        site.server.stop()


@pytest.mark.parametrize(
    ("body", "status"),
    [(b"{", 400), (b"\xff", 400), (LINE | {"line": 1}, 400), (LINE | {"lang": "xx"}, 400)],
)
def test_malformed_request_body_is_refused(body, status, site):
    assert site.ask("/run", method="POST", body=body).status == status


def test_request_body_that_is_too_long_is_refused(site):
    assert site.ask("/run", method="POST", body=b" " * (REQUEST_BYTES_MAX + 1)).status == 413


@pytest.mark.parametrize(
    "path", ["/files/../server.py", "/files/..%2fserver.py", "/files/%2e%2e%5cserver.py", "/files/none.mjs", "/files/"]
)
def test_web_server_returns_404_for_files_outside_the_web_interface(path, site):
    assert site.ask(path).status == 404


def test_every_http_response_has_a_strict_content_security_policy(site):
    for answer in (site.ask("/"), site.ask("/files/main.js"), site.ask("/none"), site.ask("/", Host="evil.example")):
        policy = answer.headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy
        assert "frame-ancestors 'none'" in policy
        assert "Access-Control-Allow-Origin" not in answer.headers


def test_served_html_contains_no_access_key(site):
    page = site.ask("/").body.decode()
    assert not any(site.keys.key(right) in page for right in ("chat", "watch", "teach"))


def test_diagrams_use_the_language_of_the_page(site):
    since, until = (event.time for event in (real("kill-3.jsonl")[0], real("kill-3.jsonl")[-1]))
    for kind, words in (("lanes", "coordena"), ("plots", "<svg")):
        answer = site.ask(f"/drawing/{kind}?since={since}&until={until}&lang=pt", right="watch")
        assert answer.status == 200
        assert words in answer.body.decode()
    assert site.ask("/drawing/lanes?since=1&until=2&lang=pt", right="chat").status == 403
    assert site.ask("/drawing/none?since=1&until=2&lang=pt").status == 404
    assert site.ask("/drawing/lanes?since=x&until=2&lang=pt").status == 400


def test_timestamp_out_of_range_is_refused(site):
    assert site.ask("/drawing/lanes?since=nan&until=inf&lang=pt").status == 400


@pytest.mark.parametrize(
    ("path", "method", "body", "least"),
    [
        ("/guide?lang=en", "GET", None, "watch"),
        ("/lesson", "POST", {"lang": "en"}, "watch"),
        ("/play", "POST", {"name": "", "lang": "en"}, "teach"),
        ("/share", "POST", {}, "teach"),
    ],
)
def test_student_key_does_not_grant_teacher_rights(path, method, body, least, site):
    rights = ("chat", "watch", "teach")
    for right in rights[: rights.index(least)]:
        assert site.ask(path, right=right, method=method, body=body).status == 403


def test_guide_lists_the_lessons_and_the_scenarios_with_their_answers(site):
    told = json.loads(site.ask("/guide?lang=pt").body)
    found = {entry["name"]: entry for entry in told["scenarios"]}
    assert len(found["split-brain"]["answers"]) == len(found["split-brain"]["questions"]) > 0
    assert "figure-8" in [entry["name"] for entry in told["lessons"]]
    assert site.ask("/guide?lang=xx").status == 400


def test_guide_lists_its_chapters_but_serves_no_lesson_text(site):
    listed = json.loads(site.ask("/guide?lang=pt").body)["chapters"]
    assert {"name": "lessons", "title": "Aulas"} in listed
    assert not {"first-chat", "split-brain"} & {chapter["name"] for chapter in listed}
    assert site.ask("/guide/pt/first-chat", **{KEY_HEADER: None}).status == 404  # it has the answers


@pytest.mark.parametrize(("cookie_bytes", "status"), [(30_000, 200), (70_000, 400)])
def test_other_programs_cookies_neither_block_the_page_nor_print_a_traceback(
    cookie_bytes, status, site, caplog, capsys
):
    assert site.ask("/", Cookie="session=" + "x" * cookie_bytes).status == status
    assert (caplog.text, capsys.readouterr().err) == ("", "")


def test_scenario_that_does_not_exist_is_refused(site):
    assert site.ask("/play", method="POST", body={"name": "../x", "lang": "en"}).status == 400


# Attacks on the connections.


@needs_loopback_addresses
def test_one_machine_cannot_use_up_all_connections(site):
    """Not from 127.0.0.2: other tests listen there, and a closed connection keeps its port for a minute."""
    port = int(site.host.rpartition(":")[2])
    with ExitStack() as stack:
        silent = [
            stack.enter_context(socket.create_connection(("127.0.0.1", port), SECONDS, ("127.0.0.9", 0)))
            for _ in range(connection_limit.HOST_CONNECTIONS_MAX + 20)
        ]
        refused = [one for one in silent[connection_limit.HOST_CONNECTIONS_MAX :] if b" 503 " in one.recv(100)]
        assert len(refused) == 20
        assert site.ask("/").status == 200


@needs_loopback_addresses
def test_idle_connections_make_room_for_new_ones(site, monkeypatch):
    monkeypatch.setattr(connection_limit, "HOST_CONNECTIONS_MAX", 2)
    statuses = []
    with ExitStack() as stack:
        for _ in range(5):
            connection = HTTPConnection(site.host, timeout=SECONDS, source_address=("127.0.0.10", 0))
            stack.callback(connection.close)
            connection.request("GET", "/")
            response = connection.getresponse()
            response.read()
            statuses.append(response.status)
    assert statuses == [200] * 5


def test_connection_that_never_sends_a_complete_request_is_closed(monkeypatch):
    monkeypatch.setattr(connection_limit, "HEAD_SECONDS", 0.2)
    site = Site()
    try:
        with socket.create_connection(("127.0.0.1", int(site.host.rpartition(":")[2])), SECONDS) as slow:
            slow.sendall(b"GET / HTTP/1.1\r\nHost: ")
            assert slow.recv(1) == b"", "it was not closed"
    finally:
        site.server.stop()


def test_stream_of_a_browser_that_reads_nothing_is_closed(monkeypatch):
    monkeypatch.setattr(streams, "WRITE_SECONDS", 0.2)
    site = Site(RecordedFeed(hostile("x" * 100_000) * 5))  # more than the buffers of a connection hold
    headers = {"Host": site.host, KEY_HEADER: site.keys.key("watch"), TAB_HEADER: TAB}
    request = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    try:
        with socket.create_connection(("127.0.0.1", int(site.host.rpartition(":")[2])), SECONDS) as deaf:
            deaf.sendall(f"GET /live HTTP/1.1\r\n{request}\r\n".encode())
            wait_until(lambda: site.server.streams["watch"] == 1, "the stream begins")
            wait_until(lambda: site.server.streams["watch"] == 0, "the stream ends")
        assert site.troubles == []
    finally:
        site.server.stop()


class FakeScenario:
    """A scenario in which nothing happens."""

    def __init__(self, name, lang, folder):
        self.name, self.feed = name, Feed()

    def stop(self):
        pass


def test_live_stream_tells_the_browser_to_reconnect_when_a_scenario_starts(monkeypatch):
    monkeypatch.setattr(scenarios, "ScenarioProcess", FakeScenario)
    site = Site()
    try:
        with ThreadPoolExecutor() as browser:
            answer = browser.submit(site.ask, "/live", right="watch")
            wait_until(lambda: site.server.streams["watch"] == 1, "the stream begins")
            site.ask("/play", method="POST", body={"name": scenarios.TOUR, "lang": "en"})
            lines = [json.loads(line) for line in answer.result(SECONDS).body.splitlines()]
        assert ("hello" in lines[0], "standing" in lines[1], lines[-1]) == (True, True, {"again": True})
    finally:
        site.server.stop()


@pytest.mark.expects_crash("KeyError")
def test_error_in_a_live_stream_is_reported_and_the_web_server_keeps_running(monkeypatch):
    site = Site()
    try:
        monkeypatch.setattr(site.people, "received", lambda tab: {}[tab])
        with pytest.raises(http.client.HTTPException):
            site.ask("/live")
        assert "KeyError" in site.troubles[0]
        assert site.ask("/").status == 200
    finally:
        site.server.stop()


class FailingFeed(Feed):
    """A feed whose first frame cannot be created."""

    failed = False

    def collect(self):
        if not self.failed:
            self.failed = True
            raise KeyError("strange")
        super().collect()


@pytest.mark.expects_crash("KeyError")
def test_error_in_a_background_task_is_reported_and_the_web_server_keeps_running():
    site = Site(FailingFeed())
    try:
        wait_until(lambda: _answers(site) and site.troubles, "the page is back")
        assert "strange" in site.troubles[0]
    finally:
        site.server.stop()


def _answers(site):
    try:
        return site.ask("/").status == 200
    except OSError, http.client.HTTPException:
        return False


def test_frames_are_less_frequent_if_they_need_much_processor_time():
    costs = [0.0, 0.005, 0.02, 1.0]
    assert [server.seconds_to_next_frame(cost) for cost in costs] == [0.1, 0.1, pytest.approx(0.2), 0.3]


@pytest.mark.parametrize(("files", "goal"), [(PAGE, PAGE_KB), (PHONE, PHONE_KB)], ids=["page", "phone"])
@needs_loopback_addresses
def test_remote_browser_stays_within_the_bandwidth_target(site, files, goal):
    asked = [name for name in files if name in BUNDLED_FILES or name.endswith((".html", ".svg"))]
    answers = [site.ask(f"/files/{name}", machine="127.0.0.9", Accept_Encoding="gzip") for name in asked]
    assert [answer.status for answer in answers] == [200] * 4
    assert sum(len(answer.body) for answer in answers) <= 1000 * goal
