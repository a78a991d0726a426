"""A learner who does not keep to the path, in a real browser. All tests share one cluster."""

import pytest
from playwright.sync_api import expect

from coreto import Client
from coreto.client.errors import ClientError
from tests.support.classroom import PROJECTOR, windows
from tests.support.lone_learner import LoneLearner
from tests.support.pages import shown_cluster
from tests.support.random_learner import learn_at_random

pytestmark = pytest.mark.timeout(600)
SEED = 5
REFUSAL = """<!-- lesson format 3 -->
# No majority
### Ready?
**Learn.** Yes.
## What you learned
- A majority decides.
## Challenge
Get a message refused.
```
> /kill {followers}
> hello?
```
```check
refused
coordinator none
```
**Log.** Nothing is stored.
"""


@pytest.fixture(scope="module")
def cluster():
    with shown_cluster() as running:
        yield running


@pytest.mark.nightly("however few her moves, she then takes a lesson to its end, through real faults and their repair")
def test_random_clicks_through_lessons_cause_no_errors(browser, cluster):
    moves, problems = learn_at_random(browser, cluster, SEED)
    assert problems == [], moves


@pytest.mark.nightly("waits for a real cluster to lose its majority, refuse a message, and recover")
def test_lesson_opens_from_a_url_and_its_challenge_can_be_solved_from_a_terminal(browser, cluster):
    (cluster.folder / "lessons").mkdir(exist_ok=True)
    (cluster.folder / "lessons/refusal.md").write_text(REFUSAL, "utf-8")
    with windows(browser) as window, Client(cluster.broker) as terminal:
        learner = LoneLearner(window(f"{cluster.address}&lesson=bully", PROJECTOR), by_keyboard=False)
        page = learner.page
        expect(page.locator(".lesson-card.asking")).to_contain_text("Bully")
        learner.activate(learner.button("End the lesson"))
        page.click(".own button.primary")
        learner.go_on("Finish")
        learner.go_on("Challenge")
        learner.card.locator("input").fill("/help")
        learner.activate(learner.button("Send"))
        expect(page.locator(".lesson-reply")).to_contain_text("/slow-disk")
        terminal.login("caio")
        assert "error" not in cluster.run("/kill s1,s2")
        # Until s3 has stepped down, it would take the message, and commit it after the restart.
        page.wait_for_function("() => !coreto.page.state.coordinator && coreto.page.state.measured?.is_refusing")
        with pytest.raises(ClientError) as refusal:
            terminal.publish("caio", "geral", "hello?")
        assert refusal.value.code == "no_quorum"
        assert "error" not in cluster.run("/restart all")
        page.reload()
        learner.go_on("Check")
        expect(page.locator(".lesson-verdict")).to_have_text("Solved.")
