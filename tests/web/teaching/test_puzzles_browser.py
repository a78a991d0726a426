"""The puzzles in a browser, beside a real cluster."""

import json

import pytest
from playwright.sync_api import expect

from coreto.simulator.puzzles.reading import code_of, puzzles
from tests.support.browser import accessibility_problems
from tests.support.pages import shown_cluster
from tests.support.puzzles import make_moves, open_puzzle, wait_for_move
from tests.support.tabs import press, tab
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(400)
PROGRESS = "lessons/progress.json"


@pytest.fixture(scope="module")
def shown():
    with shown_cluster("--bots", "0") as cluster:
        yield cluster


@pytest.fixture(autouse=True)
def _nothing_solved(shown):
    (shown.folder / PROGRESS).unlink(missing_ok=True)


@pytest.mark.parametrize(
    "first", [-1, pytest.param(0, marks=pytest.mark.nightly("the further puzzles"))], ids=["the last", "all"]
)
def test_each_puzzle_is_solved_by_mouse_and_by_keys_and_is_remembered(browser, shown, first):
    chosen = list(puzzles().values())[first:]
    with tab(browser, shown.address, reduced_motion="reduce") as page:
        commands = []
        page.on("request", lambda request: request.url.endswith("/run") and commands.append(request.post_data))
        open_puzzle(page, chosen[0].name)
        for puzzle in chosen:
            expect(page.locator("#puzzle-title")).to_have_text(puzzle.title.en)
            make_moves(page, puzzle.solution)
            expect(page.locator(".puzzle-won")).to_contain_text("“pizza”")
            press(page, "r")
            make_moves(page, puzzle.solution, by_keys=True)
            assert page.eval_on_selector(".puzzle", "(all) => all.getAnimations({ subtree: true }).length") == 0
            press(page, "n")
            code = code_of(puzzle)
            expect(page.locator(".puzzle-code mark")).to_have_text(code.lines[code.marked])
            press(page, "n")
        assert not [line for line in commands if "/kill" in line], "the key 1 has reached the real cluster"
        file = shown.folder / PROGRESS
        wait_until(file.exists, "the first is stored")
        wait_until(lambda: len(json.loads(file.read_bytes())["solved"]) == len(chosen), "all are stored")
        page.reload()
        page.wait_for_selector(".health.ok", state="attached")
        press(page, "g")
        expect(page.locator(".all .is-solved")).to_have_count(len(chosen))


def test_puzzle_keeps_its_state_across_undo_reload_and_language_change(browser, shown):
    puzzle = puzzles()["pizza-twice"]
    with tab(browser, shown.address) as page:
        open_puzzle(page, puzzle.name)
        make_moves(page, ["deliver s1 ana confirmed", "crash s1"])
        press(page, "u")
        page.reload()
        wait_for_move(page, 1)
        expect(page.locator(".handset")).to_contain_text("pizza ✓")
        page.locator(".puzzle").get_by_role("button", name="PT").click()
        expect(page.locator("#puzzle-title")).to_have_text(puzzle.title.pt)
        press(page, "h", "h")
        expect(page.locator(".puzzle-hint")).to_contain_text(puzzle.hints[1].pt)
        press(page, "p")
        expect(page.locator(".harmed .posted")).to_have_text(["pizza", "pizza"])
        expect(page.locator(".puzzle-won h2")).to_have_text("É assim que o chat quebra.")
        page.wait_for_function("() => !document.querySelector('.puzzle').getAnimations({ subtree: true }).length")
        assert accessibility_problems(page) == []


def test_watched_solution_never_counts_and_browser_history_keeps_the_moves(browser, shown):
    puzzle = puzzles()["pizza-twice"]
    with tab(browser, shown.address, reduced_motion="reduce") as page:
        marks = []
        page.on("request", lambda request: request.url.endswith("/solved") and marks.append(request.post_data))
        open_puzzle(page, puzzle.name)
        make_moves(page, puzzle.solution[:-1])
        page.go_back()
        expect(page.locator(".puzzle")).to_have_count(0)
        page.go_forward()
        wait_for_move(page, len(puzzle.solution) - 1)

        press(page, "r", "h", "h", "p")
        expect(page.locator(".puzzle-won")).to_be_visible()
        press(page, "u")
        page.click(f'[data-move="{puzzle.solution[-1]}"]')
        expect(page.locator(".puzzle-won h2")).to_have_text("That is how it breaks.")
        assert marks == []


def test_key_press_renders_immediately_while_cluster_updates_wait_for_a_frame(browser, shown):
    with tab(browser, shown.address) as page:
        open_puzzle(page, "pizza-twice")
        make_moves(page, ["crash s1"])
        page.evaluate("() => { globalThis.requestAnimationFrame = () => { globalThis.awaitsFrame = true; }; }")
        wait_until(lambda: page.evaluate("globalThis.awaitsFrame"), "the cluster has sent news")
        press(page, "r")
        assert page.get_attribute(".puzzle-play", "data-moves") == "0"


def test_solved_puzzle_fits_a_phone_and_can_be_replayed_with_the_safety_rule_enabled(browser, shown):
    puzzle = puzzles()["pizza-twice"]
    with tab(browser, shown.address, reduced_motion="reduce") as page:
        open_puzzle(page, puzzle.name)
        page.set_viewport_size({"width": 390, "height": 400})
        make_moves(page, puzzle.solution)
        expect(page.locator(".puzzle-won h2")).to_have_text("You broke it!")
        expect(page.locator(".puzzle-won")).to_be_in_viewport(ratio=0.9)
        press(page, "n")
        page.get_by_role("button", name="Continue with the rule").click()
        expect(page.locator(".puzzle-fate")).to_contain_text("no ✓")
        press(page, "p")
        expect(page.locator(".puzzle-fate")).to_contain_text("“pizza” has its ✓")
        expect(page.locator("[data-place=s1] .posted")).to_have_text(["pizza"])


def test_puzzle_opens_beside_its_lesson_and_back_returns_to_the_previous_tab(browser, shown):
    with tab(browser, shown.address) as page:
        page.click("[data-tab=learn]")
        page.click("[data-lesson] [data-offer=lamport]")
        expect(page.locator(".lesson-begin code")).to_have_text("coreto learn lamport")
        expect(page.locator("[data-lesson] details[open]")).to_have_count(0)
        shortcut = page.locator("[data-lesson=first-chat] [data-offer=pizza-twice]")
        expect(shortcut).to_be_in_viewport()
        shortcut.click()
        wait_for_move(page, 0)
        page.go_back()
        expect(page.locator(".puzzle")).to_have_count(0)
        page.go_back()
        expect(page.locator("[data-tab=overview]")).to_have_attribute("aria-current", "page")


def test_request_reply_challenge_keeps_its_progress_after_a_reload(browser, shown):
    with tab(browser, shown.address) as page:
        page.click("[data-tab=learn]")
        page.click("[data-lesson=request-reply] > .primary")
        expect(page.locator(".lesson-programs")).to_contain_text("socket.bind(")
        expect(page.locator(".lesson-card [aria-busy=true]")).to_have_count(0)
        page.evaluate("() => coreto.app.link.post('present', { lesson: 'request-reply', card: 7 })")
        page.click(".lesson-onward")
        page.click("[data-move='request ana s1 ha id=1']")
        expect(page.locator("[data-holder=s1] b")).to_have_text("ha")
        page.reload()
        expect(page.locator("[data-holder=s1] b")).to_have_text("ha")
