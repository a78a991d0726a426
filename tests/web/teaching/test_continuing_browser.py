"""A slip loses neither a lesson nor its votes, a vote closes in time, and a fault doesn't outlive its tab."""

import pytest
from playwright.sync_api import expect

from coreto.web.teaching.progress import FOLDER, Position, ProgressFile
from tests.support.classroom import PROJECTOR, taught_cluster, windows
from tests.support.lesson_cards import LESSONS
from tests.support.pages import shown_cluster
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(300)


def open_lessons(window, cluster):
    prof = window(cluster.address, PROJECTOR)
    prof.page.wait_for_selector(".health.ok")
    prof.page.click("[data-tab=learn]")
    return prof


def test_class_keeps_its_place_and_votes_after_a_slip_and_cannot_vote_during_the_experiment(browser):
    with taught_cluster() as (cluster, address), windows(browser) as window:
        prof, ana, late = open_lessons(window, cluster), window(address), window(address)
        page = prof.page
        card, row = page.locator(".lesson-card"), page.locator("[data-lesson=failover]")
        row.locator("button.primary").click()
        for key in ("ArrowDown", "ArrowRight"):  # a clicker
            expect(page.locator(".lesson-advance")).to_be_enabled()
            page.keyboard.press(key)
        ana.page.locator(".poll-choice").nth(1).click()
        expect(card).to_contain_text("1 of 2 voted")

        prof.tap("End the lesson")
        row.locator("button.primary").click()
        expect(page.locator("dialog")).to_contain_text("discards the votes")
        prof.tap("Cancel")
        row.get_by_text("Continue at card 2").click()
        expect(card).to_contain_text("1 of 2 voted")
        expect(ana.page.locator(".poll-state")).to_contain_text("You voted B.")

        # One phone hasn't heard that the vote is over, and the experiment is held at its first command.
        expect(late.page.locator(".poll-choice")).to_have_count(3)
        late.page.evaluate("coreto.link.close()")
        page.route("**/present/cue", lambda _route: None)
        with page.expect_request("**/present/cue"):
            page.click(".lesson-advance")
        expect(ana.page.locator(".poll-result")).to_contain_text("Voting has closed.")
        late.page.locator(".poll-choice").nth(0).click()
        expect(late.page.locator(".poll-state")).to_have_text("Voting had closed, so this vote was not counted.")
        page.unroute("**/present/cue")
        expect(page.locator(".lesson-tally b")).to_have_text(["0", "1", "0"])

        prof.tap("End the lesson")
        row.get_by_text("Continue at card 2").click()
        expect(page.locator(".lesson-tally b")).to_have_text(["0", "1", "0"])
        page.wait_for_function("() => coreto.app.player.history.newest.roles.s3.life === 'down'")
        prof.tap("End the lesson")
        row.locator("button.primary").click()
        prof.tap("Discard and start")
        expect(card).to_have_attribute("data-card", "0")
        assert page.evaluate("coreto.app.link.get('cards', {}).then((text) => JSON.parse(text).voted)") == []


def test_learner_continues_at_the_challenge_after_a_restart_and_finishes_only_at_the_end(browser):
    name = "request-reply"
    with shown_cluster() as cluster, windows(browser) as window:
        progress = ProgressFile(cluster.folder / FOLDER)
        progress.note(name, Position(len(LESSONS[name].cards), "summary"), is_finished=False, is_solved=False)
        learner = open_lessons(window, cluster)
        page = learner.page
        row = page.locator(f"[data-lesson={name}]")
        row.get_by_text("Continue: What you learned").click()
        page.click(".lesson-card.summary .lesson-onward")
        expect(page.locator(".lesson-card.challenge .lesson-onward")).to_be_enabled()
        learner.tap("End the lesson")
        expect(row.locator(".lesson-resume")).to_have_text("Continue: Challenge")
        expect(row).not_to_contain_text("finished")
        row.locator(".lesson-resume").click()
        page.click(".lesson-card.challenge .lesson-skip")
        page.click(".lesson-card.code .lesson-onward")
        expect(page.locator(".lesson-card.sheet .lesson-onward")).to_be_enabled()
        learner.tap("End the lesson")
        expect(row).to_contain_text("✓ finished")


@pytest.mark.parametrize(
    ("name", "card"),
    [("first-chat", 2), pytest.param("failover", 4, marks=pytest.mark.nightly("a further lesson, with elections"))],
)
def test_class_continues_after_a_restart_without_voting_on_the_earlier_cards(browser, name, card):
    with taught_cluster() as (cluster, address), windows(browser) as window:
        ProgressFile(cluster.folder / FOLDER).note(name, Position(card), is_finished=False, is_solved=False)
        prof, ana = open_lessons(window, cluster), window(address)
        ana.page.evaluate("""() => {
            const { onLine } = coreto.link;
            globalThis.rounds = new Set();
            coreto.link.onLine = (line) => (line.poll && rounds.add(line.poll.round.split(".")[1]), onLine(line));
        }""")
        prof.page.get_by_text(f"Continue at card {card + 1}").click()
        expect(ana.page.locator(".poll-choice").first).to_be_visible(timeout=45_000)
        assert ana.page.evaluate("[...rounds]") == [str(card)]


def test_disk_that_the_first_message_slows_down_recovers_after_the_tab_closes(browser):
    with shown_cluster() as cluster, windows(browser) as window:
        page = window(cluster.address, PROJECTOR).page
        page.wait_for_selector(".health.ok")
        page.click(".lesson-explore")
        page.route("**/chat/send", lambda _route: None)  # so the browser never comes to undo the fault
        page.fill(".steps [name=name]", "ana")
        page.fill(".steps [name=text]", "oi")
        with page.expect_response("**/run") as injection:
            page.keyboard.press("Enter")
        assert "error" not in injection.value.json()
        assert injection.value.request.post_data_json["line"].endswith("1200ms")
        page.close()
        wait_until(lambda: cluster.run("/faults")["rows"] == [], "the disk is fast again", 30)
