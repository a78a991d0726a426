"""The teacher's page of decisions, from the command to the table, in a real browser."""

import csv
import json
import re
import signal
import subprocess
import sys
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from tests.projects.check.classes import HOSTILE, RULES, group, saved, small_class
from tests.projects.check.system.misread import misread_class
from tests.support.browser import serious_accessibility_problems

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(sys.platform == "win32", reason="stops the command with SIGINT"),
]
LAPTOP = {"width": 1280, "height": 720}


@contextmanager
def deciding(out):
    """Yield the address that the command prints."""
    words = ["check", "folder", str(out), "--decide", "--no-browser", "--lang", "en"]
    with subprocess.Popen(
        [sys.executable, "-m", "coreto", *words],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 -- a background job ignores it
    ) as command:
        try:
            yield next(found[0] for line in command.stderr if (found := re.search(r"http://\S+", line)))
        finally:
            command.send_signal(signal.SIGINT)
            rest = command.stderr.read()
    assert (command.returncode, "Traceback" in rest) == (1, False)


def test_teacher_decisions_can_be_made_overruled_and_undone_and_survive_a_rerun(browser, tmp_path):
    out = saved(tmp_path / "out", [*small_class(), group("Maria Aparecida dos Santos_1234567_assignsubmission_file")])
    with closing(browser.new_page(viewport=LAPTOP)) as page:
        with deciding(out) as address:
            page.goto(address)
            expect(page.get_by_role("status")).to_contain_text("2 of 5. Open questions: 4.")
            assert page.locator(".wide").evaluate("box => box.scrollWidth <= box.clientWidth")
            assert serious_accessibility_problems(page) == []

            card = page.locator('[data-part="bia/P25"]')
            card.get_by_role("textbox").fill(HOSTILE)
            card.get_by_role("button", name="Award points (+1)").click()
            page.locator('[data-part="bia/P29"] input').fill("typed first")
            page.get_by_role("button", name="Withhold points for all 2").click()
            page.locator("[data-rule=P30]").get_by_role("button", name="Withhold points").click()
            expect(page.get_by_role("status")).to_contain_text("4 of 5. Open questions: 0.")
            page.locator("[data-rule=P30]").get_by_role("button", name="Undo").click()
            expect(page.get_by_role("status")).to_contain_text("Open questions: 1.")

            page.locator("td.wrong a").first.click()
            card = page.locator('[data-part="ana/P23"]')
            card.get_by_role("button", name="Award points (+1)").click()
            expect(card).to_contain_text("Teacher's decision: points awarded.")
            card.get_by_role("textbox").fill("a race")
            with page.expect_download() as download:
                page.get_by_role("button", name="Download").click()
            with download.value.path().open(encoding="utf-8") as file:
                rows = {row["group"]: row for row in csv.DictReader(file)}
            assert (rows["ana"]["points"], rows["ana"]["teacher"]) == (str(RULES), "P23 ok: a race")
            assert rows["bia"]["teacher"] == f"P25 ok: {HOSTILE}; P28 wrong; P29 wrong: typed first"
            assert download.value.path().read_bytes() == (out / "table.csv").read_bytes()

        card.get_by_role("button", name="Withhold points").click()
        expect(page.get_by_role("alert")).to_contain_text("this was not saved")
        with deciding(out) as address:
            page.goto(address)
            expect(page.locator("td.decided")).to_have_count(4)
            page.get_by_role("link", name=HOSTILE).first.click()
            expect(page.locator("h3")).to_have_text(HOSTILE)
            assert (page.locator("img").count(), page.title()) == (0, "Class results")
            (out / "decisions.toml").write_text("result = ", "utf-8")
            page.locator("[data-rule=P30]").get_by_role("button", name="Award points (+1)").click()
            expect(page.get_by_role("alert")).to_contain_text("This decision was not saved.")
            assert (out / "decisions.toml").read_text("utf-8") == "result = "


def test_grading_page_rejects_a_wrong_key_a_foreign_origin_and_invalid_decisions(tmp_path):
    out = saved(tmp_path / "out", small_class())
    with deciding(out) as address:
        place = urlsplit(address)
        ours = {"X-Coreto-Key": place.fragment[2:], "Origin": f"http://{place.netloc}"}

        def status(path, headers, **decision):
            body = json.dumps({"group": "ana", "remarks": {"P1": ""}, "result": "wrong"} | decision)
            with closing(HTTPConnection(place.netloc, timeout=60)) as connection:
                how = ("POST", path, body) if path in ("/decide", "/correct") else ("GET", path, None)
                connection.request(*how, {"Content-Type": "application/json"} | headers)
                return connection.getresponse().status

        assert place.hostname == "127.0.0.1"
        assert [status(path, ours | {"X-Coreto-Key": "no"}) for path in ("/view", "/table.csv", "/decide")] == [403] * 3
        assert status("/decide", ours | {"Origin": "http://other.example"}) == 403
        assert status("/view", ours | {"Host": "other.example"}) == 421
        wrongs = ({"group": "nobody"}, {"result": "fragile"})
        wrongs += ({"remarks": {"P1": "", "C1": ""}}, {"remarks": {"P1": "x" * 1001}})
        assert [status("/decide", ours, **wrong) for wrong in wrongs] == [400] * 4
        assert status("/correct", ours | {"X-Coreto-Key": "no"}, row="kinds/x", meaning="time") == 403
        assert status("/correct", ours, row="kinds/x", meaning="time") == 400
        assert not (out / "decisions.toml").exists()
        assert status("/decide", ours) == 200


def test_teacher_can_correct_a_misclassified_protobuf_message_with_one_click(browser, tmp_path):
    out = misread_class(tmp_path / "out")
    with closing(browser.new_page(viewport=LAPTOP)) as page, deciding(out) as address:
        page.goto(address)
        card = page.locator('[data-part="g1/P29"]')
        expect(card).to_contain_text("guessed")
        reading = page.locator('[data-part="g1/reading"]')
        expect(reading.get_by_text("guessed").first).to_be_in_viewport()
        expect(page.locator("[data-rule]").first).to_be_in_viewport()
        in_order = (card.locator("p").first, card.locator("pre"), card.get_by_role("button").first)
        tops = [one.bounding_box()["y"] for one in in_order]
        assert tops == sorted(tops)
        reading.locator("summary").click()
        assert serious_accessibility_problems(page) == []
        page.locator('[data-part="ana/P30"] input').fill("not saved yet")
        card.get_by_role("button", name="coordinator announced").click()
        expect(page.get_by_role("alert")).to_contain_text("P29 ? → ✓")
        expect(page.get_by_role("status")).to_contain_text("Open questions: 1.")
        expect(page.locator('[data-part="ana/P30"] input')).to_have_value("not saved yet")
        expect(reading.locator("table")).to_be_hidden()
        reading.locator("summary").click()
        page.locator(".basis-teacher").get_by_role("button", name="Undo").click()
        expect(card).to_contain_text("guessed")


CTRL_C_IN_A_DESTRUCTOR = """
import signal
from coreto.__main__ import program
from coreto.web.projects import grading

class Garbage:
    def __del__(self):
        signal.raise_signal(signal.SIGINT)

def listen(*address, listen=grading.listen):
    Garbage()
    return listen(*address)

grading.listen = listen
program()
"""


def test_ctrl_c_stops_the_web_interface_even_where_python_swallows_exceptions(tmp_path):
    out = saved(tmp_path / "out", small_class())
    command = [sys.executable, "-c", CTRL_C_IN_A_DESTRUCTOR, "check", "folder", out, "--decide", "--no-browser"]
    finished = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (finished.returncode, "Traceback" in finished.stderr) == (1, False)
