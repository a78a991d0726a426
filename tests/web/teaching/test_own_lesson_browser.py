"""A teacher's own lesson, from the file to the table of its votes, in a real browser with two phones."""

import csv
import io
import re

import pytest
from playwright.sync_api import expect

from coreto.teaching.manual import documents
from tests.support.browser import accessibility_problems
from tests.support.classroom import PROJECTOR, taught_cluster, windows
from tests.support.lesson_cards import photograph, press

pytestmark = pytest.mark.timeout(600)
QUESTION = "=2*2 <img src=x onerror=alert(1)> Só um de três: dá para escrever?"
PLAN = f"""# Quórum <b>já</b>

### Dois servidores morrem.

```
> antes
> /kill s1
> /kill s2
```

**Eleição.** Sobra o s3.

### {QUESTION}

- A: 1/2
- B: -não; "nunca"

```
> e aí?
```

**Resposta B · Log.** Um não é *maioria*, e 2 * 1 < 3.
"""


def as_notepad_saves(text):
    return {
        "name": "minha aula.md.txt",
        "mimeType": "text/plain",
        "buffer": text.replace("\n", "\r\n").encode("cp1252"),
    }


def test_lesson_saved_in_notepad_can_be_uploaded_and_its_votes_exported_as_csv(browser):
    with taught_cluster() as (cluster, address), windows(browser) as window:
        prof = window(cluster.address, PROJECTOR)
        ana, nameless = window(address).enter("ana"), window(address)
        page = prof.page
        page.click("[data-tab=learn]")
        page.get_by_label("Add your own lesson").set_input_files(as_notepad_saves(PLAN.replace("/kill s2", "/kil s2")))
        expect(page.locator(".own [role=alert]")).to_contain_text("minha aula.md.txt, line 8: ")
        page.get_by_label("Add your own lesson").set_input_files(as_notepad_saves(PLAN + "\nNota.\n" * 3000))
        expect(page.locator(".own h3")).to_have_text("Quórum <b>já</b>")
        expect(page.locator(".own [role=alert]")).to_have_count(0)
        page.locator(".own").scroll_into_view_if_needed()
        prof.picture("own-list")
        page.click(".own button.primary")
        for label in ("Run it", "Next card"):
            page.get_by_role("button", name=label).click()
        for phone, choice in ((ana, 0), (ana, 1), (nameless, 0)):  # ana changes her mind
            expect(phone.page.locator(".poll h1")).to_have_text(QUESTION)
            phone.page.locator(".poll-choice").nth(choice).tap()
            expect(phone.page.locator(".poll-choice").nth(choice)).to_have_attribute("aria-pressed", "true")
        expect(page.locator(".lesson-invitation")).to_contain_text("2 of 2 voted")
        expect(page.locator(".health")).to_contain_text("No majority")
        assert accessibility_problems(page) == accessibility_problems(ana.page) == []
        page.get_by_role("button", name="Run it").click()
        expect(page.locator(".lesson-card")).to_contain_text("Um não é maioria, e 2 * 1 < 3.")
        expect(page.locator(".lesson-tally b")).to_have_text(["1", "1"])
        expect(page.locator("main h1")).to_contain_text("“e aí?” was refused")
        expect(ana.page.locator(".poll-result.right")).to_contain_text(f"{QUESTION} Answer B")
        expect(nameless.page.locator(".poll-result.wrong")).to_contain_text("You voted A.")
        assert [one.page.locator("img").count() for one in (prof, ana, nameless)] == [0, 0, 0]
        assert accessibility_problems(ana.page) == accessibility_problems(nameless.page) == []
        ana.picture("own-phone")
        prof.picture("own-bars")
        prof.tap("End the lesson")
        expect(ana.page.locator(".poll, .poll-result")).to_have_count(0)
        with page.expect_download() as download:
            prof.tap("Save the votes")
        assert download.value.suggested_filename == "votes-minha-aula.csv"
        text = download.value.path().read_bytes().decode()
    assert text.count("\ufeff") == text.index("lesson") == 1
    assert list(csv.reader(io.StringIO(text[1:]))) == [
        ["lesson", "card", "question", "choice", "is right", "votes", "votes, one per address"],
        ["Quórum <b>já</b>", "2", f"'{QUESTION}", "A: 1/2", "0", "1", "1"],
        ["Quórum <b>já</b>", "2", f"'{QUESTION}", 'B: -não; "nunca"', "1", "1", "0"],
    ]


@pytest.mark.nightly("its cards wait out a real election, a restart, and the time limit of a check that fails")
def test_lesson_card_with_an_unexpected_outcome_can_be_retried_or_skipped(browser):
    planted = documents()["en/lessons/failover.md"].replace(b"Answer B", b"Answer A").replace(b"{critical}  ", b"s4  ")
    planted = planted.replace(b"Why not A", b"Why not B")
    with taught_cluster() as (cluster, address), windows(browser) as window:
        prof, phone = window(cluster.address, PROJECTOR), window(address)
        page, surprise = prof.page, prof.page.locator(".lesson-surprise")

        def skip_to(number):
            prof.tap("Skip this card")
            expect(page.locator(f'[data-card="{number}"]')).to_be_visible()

        page.click("[data-tab=learn]")
        page.get_by_label("Add your own lesson").set_input_files(
            {"name": "a.md", "mimeType": "text/plain", "buffer": planted}
        )
        page.click(".own button.primary")
        expect(page.locator(".lesson-misfit")).to_contain_text("the cluster has no s4")
        page.locator(".lesson-misfit").scroll_into_view_if_needed()
        prof.picture("misfit")
        prof.tap("Start anyway")
        skip_to(1)
        expect(phone.page.locator(".poll h1")).to_contain_text(re.compile(r"^s\d, the coordinator, dies"))
        phone.page.locator(".poll-choice").first.tap()
        expect(page.locator(".lesson-invitation")).to_contain_text("1 of 1 voted")
        phone.picture("phone-vote")
        press(page, "n")
        expect(surprise).to_contain_text("The message got its ✓.")
        expect(page.locator(".lesson-result, .lesson-tally .right")).to_have_count(0)
        expect(phone.page.locator(".poll-result")).to_contain_text("The cluster did something else.")
        assert accessibility_problems(page) == accessibility_problems(phone.page) == []
        photograph(prof, "surprise")
        phone.picture("phone-surprise")

        page.get_by_role("button", name="Try again").click()
        expect(page.locator(".health")).to_contain_text("Healthy · 3 of 3")
        expect(phone.page.locator(".poll-choice").first).to_have_attribute("aria-pressed", "true")
        skip_to(2)
        prof.tap("Next card")
        page.get_by_role("button", name="Run it").click()
        expect(surprise).to_contain_text("s4")
        skip_to(4)
        page.get_by_role("button", name="Run it").click()  # this card expects a refusal, but nobody was killed
        expect(surprise).to_contain_text("The message got its ✓.")
        press(page, "PageUp")
        expect(surprise).to_contain_text("s4")


def test_retrying_a_lesson_card_resets_skewed_clocks(browser):
    plan = "<!-- lesson format 2 -->\n# T\n### Jump\n```\n> /skew {servers} -9s\n```\n"
    plan += "```check\nstored\n```\n**Clocks.** So."
    are_ahead = (
        "(wanted) => ['s1', 's2', 's3'].every((name) => Math.round(coreto.page.state.roles[name].ahead) === wanted)"
    )
    with taught_cluster() as (cluster, _address), windows(browser) as window:
        page = window(cluster.address, PROJECTOR).page
        page.click("[data-tab=learn]")
        page.get_by_label("Add your own lesson").set_input_files(as_notepad_saves(plan))
        page.click(".own button.primary")
        for label, seconds in (("Run it", -9), ("Try again", 0)):
            page.get_by_role("button", name=label).click()
            page.wait_for_function(are_ahead, arg=seconds)
