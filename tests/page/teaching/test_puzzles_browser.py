"""The puzzles in a browser, beside a real cluster."""

import json

import pytest
from playwright.sync_api import expect

from coreto.simulator.puzzles.reading import code_of, puzzles
from tests.support.browser import accessibility_problems
from tests.support.lenses import press, tab
from tests.support.pages import shown_cluster
from tests.support.puzzles import make_moves, open_puzzle, wait_for_move
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(400)


@pytest.fixture(scope="module")
def shown():
    with shown_cluster("--bots", "0") as cluster:
        yield cluster


def test_each_puzzle_is_solved_by_mouse_and_by_keys_and_is_remembered(browser, shown):
    with tab(browser, shown.address, reduced_motion="reduce") as page:
        commands = []
        page.on("request", lambda request: request.url.endswith("/run") and commands.append(request.post_data))
        open_puzzle(page, "pizza-twice")
        for puzzle in puzzles().values():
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
        file = shown.folder / "lessons/progress.json"
        wait_until(lambda: len(json.loads(file.read_bytes())["solved"]) == len(puzzles()), "all are stored")
        page.reload()
        page.wait_for_selector(".health.ok", state="attached")
        press(page, "g")
        expect(page.locator(".all .is-solved")).to_have_count(len(puzzles()))


def test_game_survives_undo_a_reload_and_another_language_and_the_solution_plays_itself(browser, shown):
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
        page.wait_for_function("() => !document.querySelector('.puzzle').getAnimations({ subtree: true }).length")
        assert accessibility_problems(page) == []


def test_key_is_drawn_at_once_while_news_of_the_cluster_waits_for_a_frame(browser, shown):
    with tab(browser, shown.address) as page:
        open_puzzle(page, "pizza-twice")
        make_moves(page, ["crash s1"])
        page.evaluate("() => { globalThis.requestAnimationFrame = () => { globalThis.awaitsFrame = true; }; }")
        wait_until(lambda: page.evaluate("globalThis.awaitsFrame"), "the cluster has sent news")
        press(page, "r")
        assert page.get_attribute(".puzzle-play", "data-moves") == "0"
