"""The tabs with five servers that are named like the machines of a lab, on a projector."""

import re

import msgspec

from tests.support.browser import LESS_PAINT, unreadable_texts
from tests.support.tabs import CHAT_SCRIPT, exported, go_to_end, press, scripted, tab

NAMES = [f"lab-0{number}" for number in range(1, 6)]
MESSAGE = "quem manda agora?"
PIN = """(text) => {
    const { entry } = coreto.app.player.history.writes.all.findLast(({ entry }) => entry.kind === "publish");
    coreto.page.pinned = { stored: [{ ...entry, text }], refused: "", isOwn: true };
    coreto.app.player.live = true;
    coreto.app.draw();
}"""
"""Marks the latest message, as a card does."""


def with_long_names(event):
    return msgspec.json.decode(re.sub(rb"\bs([1-5])\b", rb"lab-0\1", msgspec.json.encode(event)), type=type(event))


def test_long_names_and_messages_are_not_truncated_in_any_tab(browser, tmp_path):
    commands = (CHAT_SCRIPT, "clock s1 5", "run 6", "crash s5", "run 4", "publish bia geral a", "run 0.5")
    events = [with_long_names(event) for event in scripted(5, *commands)[0]]
    problems = set()
    with tab(browser, exported(events, tmp_path), locale="pt-BR", **LESS_PAINT) as page:

        def look():
            page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
            problems.update(unreadable_texts(page, whole=[*NAMES, MESSAGE]))

        for key, steps in {"o": 0, "d": 0, "e": 6, "c": 5, "s": 0}.items():
            go_to_end(page)
            press(page, key)
            look()
            for _step in range(steps):
                press(page, " ")
                look()
        page.get_by_role("switch").check()  # with heartbeats, every line of the stage has a rate
        assert page.locator(".stage .line text").count() > len(NAMES) / 2
        look()
        press(page, "d")
        page.evaluate(PIN, MESSAGE)
        look()
        assert page.locator(".entry.pinned .text").all_text_contents() == [MESSAGE] * 4
    assert not problems, "\n".join(sorted(problems))
