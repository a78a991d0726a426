"""The manual and the lesson plans as web pages."""

import json
import re
import subprocess
import sys
from html import unescape
from urllib.parse import unquote, urldefrag

import pytest

from coreto.teaching.manual import documents, is_lesson
from coreto.web.teaching.classroom import Classroom
from tests.support.browser import accessibility_problems
from tests.support.systems import needs_loopback_addresses
from tests.web.server.site import Site

pytestmark = pytest.mark.processes

PAGES = documents()
PHONE = "127.0.0.9"
OWN_LESSON = """<!-- lesson format 3 -->
# Quórum <script>alert(1)</script>

Goal: [click](javascript:alert(2)), [secret](../../../../secret.txt), ![](../../../../../../etc/passwd),
[key](../../../app/coreto/../../../secret.txt), [far](//elsewhere.example/x) and ![web](https://elsewhere.example/a.png).

###{follower} dies. Can we still write?
A) Yes
B) No
```
> /matar {follower}    a remark
> <b>oi</b> *so*
```
```check
A: stored
```
**Answer A · Log.** {#majority} of {#voters} are enough.

My note on {homework}, __init__, \\\\lab\\aulas and a*b*c, with [the lab](../lab.md).

| who | what |
|---|--:|
| ana | 1 |

### It returns.

```
> /restart {down}
> /drop s1 s2 10%
> /partition {voters}
> /pause {critical}
> {#critical} are gone
```

**Log.** It copies what it missed.
"""
READ_PAGE = """() => ({
  links: [...document.links].map((link) => [link.href, link.classList.contains("external")]),
  anchors: [...document.querySelectorAll("[id]")].map(({ id }) => id),
  brokenPictures: [...document.images].filter((image) => !image.naturalWidth).map(({ src }) => src),
  overflow: document.documentElement.scrollWidth - innerWidth,
})"""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("data")
    (folder / "secret.txt").write_text("the private text")
    (folder / "lessons").mkdir()
    (folder / "lessons/minha aula.md").write_text(OWN_LESSON, "utf-16")
    made = Site(parts=[Classroom(folder)])
    yield made
    made.server.stop()
    assert made.troubles == []


def plan_path(site, name, lang="en"):
    return f"/plan/{lang}/{name}?key={json.loads(site.ask('/cards').body)['plan_key']}"


def text_of(answer):
    assert answer.status == 200
    return " ".join(unescape(re.sub("<[^>]+>", "", answer.body.decode().partition("<main>")[2])).split())


def test_every_link_and_picture_works_offline_on_a_phone(site, browser):
    top = f"http://{site.host}/manual/"
    with browser.new_context(viewport={"width": 360, "height": 640}) as context:
        page = context.new_page()
        requests, errors = [], []
        page.on("request", lambda request: requests.append(request.url))
        page.on("console", lambda message: errors.append(message.text))
        waiting = [f"{top}docs/README.md"]
        anchors_by_page, links = {}, set()
        for address in waiting:
            answer = site.ask(address.removeprefix(f"http://{site.host}"))
            assert (answer.status, bool(answer.body)) == (200, True), address
            # One test below opens a source file; they all have the same layout.
            if answer.headers.get_content_type() != "text/html" or b'class="source"' in answer.body:
                continue
            page.goto(address)
            seen = page.evaluate(READ_PAGE)
            assert (seen["brokenPictures"], seen["overflow"]) == ([], 0), address
            anchors_by_page[address] = seen["anchors"]
            for link, is_external in seen["links"]:
                assert link.startswith(top) != is_external, link
                if not is_external:
                    links.add(urldefrag(link))
            waiting += sorted({link.url for link in links} - set(waiting))
    assert [link for link in links if link.fragment and unquote(link.fragment) not in anchors_by_page[link.url]] == []
    assert {f"{top}docs/{name}" for name in PAGES if re.fullmatch(r"(en|pt)/.*\.md", name)} <= set(anchors_by_page)
    assert f"{top}docs/protocol/starters/server.mjs?lang=en" in waiting
    assert [request for request in requests if not request.startswith(f"http://{site.host}/")] == []
    assert errors == []


def test_no_link_of_the_manual_is_reduced_to_text(site):
    # commands.md is a symbolic link to en/commands.md, which the manual itself doesn't use.
    for name in (name for name in PAGES if name.endswith(".md") and name != "commands.md"):
        page = site.ask(f"/manual/docs/{name}").body.decode()
        assert not re.search(r" \((\.\./|[\w/-]+\.md[#)])", page), name


def test_source_file_is_a_page_with_a_way_back_and_can_be_saved(site, browser):
    source = PAGES["protocol/starters/server.mjs"]
    with browser.new_context(viewport={"width": 320, "height": 640}) as context:
        page = context.new_page()
        page.goto(f"http://{site.host}/manual/docs/protocol/starters")
        page.get_by_role("link", name="server.mjs").click()
        page.wait_for_url("**/server.mjs?lang=en")
        assert page.locator(".source").text_content() == source.decode()
        assert page.evaluate(READ_PAGE)["overflow"] == 0
        with page.expect_download() as download:
            page.get_by_role("link", name="Save this file").click()
        assert download.value.path().read_bytes() == source
        page.get_by_role("button", name="Go back").click()
        page.wait_for_url("**/starters")


@pytest.mark.parametrize(("path", "root"), [("/nothing", ""), ("/manual/docs/en/nothing.md", "../../../")])
def test_wrong_address_says_so_and_links_to_the_manual(site, path, root):
    answer = site.ask(path, Accept="text/html")
    assert (answer.status, b"There is no page at this address." in answer.body) == (404, True)
    assert f'href="{root}manual/docs/en/README.md"'.encode() in answer.body


def test_page_follows_the_chosen_theme_and_prints_black_on_white(site, browser):
    colours = "[getComputedStyle(document.body).color, getComputedStyle(document.body).backgroundColor]"
    with browser.new_context() as context:
        page = context.new_page()
        seen = []
        for theme in ("light", "dark"):
            page.goto(f"http://{site.host}/manual/en/ten-minutes")
            page.evaluate("(theme) => localStorage.setItem('theme', theme)", theme)
            page.reload()
            assert accessibility_problems(page) == []
            seen.append(page.evaluate(colours))
        page.emulate_media(media="print")
        assert seen[0] != seen[1]
        assert page.evaluate(colours) == ["rgb(0, 0, 0)", "rgb(255, 255, 255)"]


@pytest.mark.parametrize("name", [name for name in PAGES if is_lesson(name)])
def test_plan_has_no_source_text(site, name):
    lang, _folder, file = name.split("/")
    answer = site.ask(plan_path(site, file.removesuffix(".md"), lang))
    assert not re.search(
        r"\{#?(coordinator|followers?|majority|minority|critical|voters|servers|down)\}", text_of(answer)
    )
    assert not re.search(r"language-(check|sandbox|script)|<code>&gt; |lesson format", answer.body.decode())
    for action in re.findall(r"<blockquote>\s*<p><strong>.*?</strong>(.*?)</p>", answer.body.decode(), re.DOTALL):
        assert action.endswith("."), action
        assert not re.search(" /[a-z]" if lang == "en" else " /[a-z]|coordinator", action), action
    cards = PAGES[name].decode().count("\n### ")
    assert re.findall(r'id="card-(\d+)"', answer.body.decode()) == [str(number + 1) for number in range(cards)]


def test_own_plan_says_actions_in_words_and_keeps_the_notes(site):
    answer = site.ask(plan_path(site, "minha%20aula.md"))
    assert (
        "1. s1 dies. Can we still write? A: Yes B: No Coreto does this: Kill s1. Send the message “<b>oi</b> *so*”. "
        "Answer A · Log. 2 of 3 are enough. My note on {homework}, __init__, \\\\lab\\aulas and a*b*c, "
        "with the lab. who what ana 1 "
        "2. It returns. Coreto does this: Restart the servers that are down. Run /drop s1 s2 10%. "
        "Cut s1, s2 and s3 off from each other. Pause s2 and s3. Send the message “2 are gone”."
    ) in text_of(answer)
    assert b'<a href="../../manual/docs/en/lab.md">the lab</a>' in answer.body
    assert b"<table>" in answer.body


def test_plan_does_not_pass_off_a_forecast_of_names_as_fact(site):
    text = text_of(site.ask(plan_path(site, "failover")))
    assert "If a slide differs, follow the slide." in text
    assert "Kill just enough servers to end the majority." in text
    assert "follow the slide" not in text_of(site.ask(plan_path(site, "vector-clocks")))


def test_plan_has_the_names_that_the_class_has_seen(site):
    cast = {"follower": ["lab-07"], "majority": ["a", "b", "c"], "voters": ["a", "b", "c", "d", "lab-07"]}
    assert site.ask("/present", method="POST", body={"lesson": "minha aula.md", "cast": cast}).status == 200
    text = text_of(site.ask(plan_path(site, "minha%20aula.md")))
    site.ask("/present", method="POST", body={})
    assert "1. lab-07 dies." in text
    assert "3 of 5 are enough." in text


def test_markup_and_addresses_outside_the_manual_stay_text(site):
    answer = site.ask(plan_path(site, "minha%20aula.md"))
    for text in ("<script>alert(1)</script>", "javascript:alert(2)", "../secret.txt", "/etc/passwd", "example/a.png"):
        assert text in text_of(answer)
    body = answer.body.decode().partition("<main>")[2]
    assert re.findall(r'<script|<img|<b>|href="[^"]*"', body) == ['href="../../manual/docs/en/lab.md"']


@pytest.mark.parametrize(
    "path", ["docs/../setup.cfg", "docs/%2e%2e/setup.cfg", "app/coreto/core/%2e%2e/__init__.py", "/etc/passwd", "en/x"]
)
def test_path_outside_the_manual_is_not_found(site, path):
    assert site.ask(f"/manual/{path}").status == 404


@needs_loopback_addresses
def test_phone_reads_the_manual_but_no_plans_or_solutions(site):
    assert site.ask("/manual/docs/pt/chat.md", right="chat", machine=PHONE).status == 200
    for path in ("/manual/docs/pt/lessons/bully.md", "/manual/docs/exercises/lamport.py", plan_path(site, "bully")):
        assert [site.ask(path, machine=machine).status for machine in (PHONE, "127.0.0.1")] == [403, 200]
    assert "plan_key" not in json.loads(site.ask("/cards", right="watch").body)
    assert site.ask("/plan/en/minha%20aula.md?key=%C3%A9").status == 403


def test_renderer_is_imported_only_when_a_page_is_opened():
    imports = "import sys, coreto.web.teaching.classroom, coreto.web.server.server"
    subprocess.run([sys.executable, "-c", f"{imports}; assert 'markdown_it' not in sys.modules"], check=True)


def test_manual_leads_to_the_design_pages_and_back_in_the_readers_language(browser, site):
    with browser.new_context(locale="pt") as context:
        opener = context.new_page()
        opener.goto(f"http://{site.host}/manual/docs/pt/glossary.md")
        with context.expect_page() as opened:
            opener.evaluate(
                "Object.assign(document.createElement('a'), { href: 'README.md', target: '_blank' }).click()"
            )
        page = opened.value
        page.get_by_role("link", name="arquitetura").click()
        page.wait_for_url("**/design/architecture.md*")
        assert "/docs/pt/README.md" in page.get_attribute("nav a", "href")
        assert page.locator("main a[href*='/docs/en/']").count() == 0
        page.click("nav button")
        page.wait_for_url("**/pt/README.md")
        with page.expect_event("close"):
            page.evaluate("setTimeout(() => document.querySelector('nav button').click())")
