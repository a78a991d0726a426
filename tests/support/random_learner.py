"""A seeded learner who does anything that the web interface allows, and judges it only from outside.

She answers, goes back, reloads, clicks and presses twice, injects faults and changes lessons. Then she finishes the
lesson, and solves its challenge as the web interface suggests. For more seeds than CI runs, all on one cluster:

    python -m tests.support.random_learner 1 30
"""

import random
import re
import sys
import time

from playwright.sync_api import TimeoutError as PlaywrightTimeoutError

from tests.support.browser import chromium
from tests.support.classroom import PROJECTOR, windows
from tests.support.lesson_cards import LESSONS
from tests.support.lone_learner import LoneLearner
from tests.support.pages import shown_cluster

MOVES = 20
TRIES_MAX = 3
"""Attempts at one card. An honest one can fail, because a server that has returned takes over when it likes."""
PAGES_MAX = 60
KEYS = [*"112340abcdeknprt", "Space", "Enter", "PageDown", "PageUp", "End", "ArrowLeft", "Escape"]
FAULTS = [
    "/kill {0}",
    "/kill {0}",
    "/pause {0}",
    "/partition {0} | {1},{2}",
    "/skew {0},{1} +3s",
    "/slow-disk {0} 300ms",
    "/fill-disk {0}",
    "/drop {0} {1} 30%",
    "/kill proxy",
    "/restart all",
    "/heal",
]
HARM = re.compile(r"/(kill|pause|partition|drop)\b(?!.* 0%)")
IS_IDLE = """() => document.querySelector(".lesson-card, [data-lesson]")
    && !document.querySelector("[aria-busy=true], [data-lesson] .primary:disabled")
    && coreto.app.player.history.last > (coreto.page.isScript ? -1 : Date.now() / 1000 - 3)"""
SCREEN = """() => {
    const card = document.querySelector(".lesson-card");
    const names = (selector) => [...document.querySelectorAll(selector)].map((one) => one.dataset.server).sort();
    const { state, tab } = coreto.page;
    return card && {
        title: card.ariaLabel, number: Number(card.dataset.card), looks: [...card.classList], text: card.innerText, tab,
        surprise: card.querySelector(".lesson-surprise")?.innerText,
        caption: document.querySelector("main .caption")?.innerText ?? "",
        hasFaultKeys: Boolean(document.querySelector(".fault-key")?.checkVisibility()),
        picture: {
            roofs: names("main [data-server]:has(.roof)"),
            stopped: Object.values(state.roles).filter(({ life }) => life !== "up").map(({ name }) => name).sort(),
            faults: Object.keys(state.faults).sort(),
        },
    };
}"""


class RandomLearner:
    def __init__(self, window, cluster, seed):
        self.page = window.page
        self.cluster = cluster
        self.chance = random.Random(seed)
        self.hands = LoneLearner(window, by_keyboard=False, broker=cluster.broker)
        self.moves = []
        self.problems = []
        self._sent_commands = []
        """The commands that the web interface has sent during the current move."""
        self._pictures = {}
        """What each answered card showed first."""
        self._furthest_card = 0
        self.page.on(
            "request",
            lambda request: request.url.endswith("/run") and self._sent_commands.append(request.post_data_json),
        )

    def run(self):
        """Return the problems that she has met."""
        weights = {
            self.go_on: 8,
            self.go_back: 3,
            self.reload: 1,
            self.click_twice: 3,
            self.press_twice: 4,
            self.inject: 3,
            self.change_lesson: 0.4,
        }
        try:
            self.start()
            for move in self.chance.choices(list(weights), list(weights.values()), k=MOVES):
                self.make(move)
            if self.finish():
                self.solve()
            self.leave()
        except PlaywrightTimeoutError as error:
            self.report("stuck", f"{error.message} {self.page.evaluate(SCREEN)}")
        return self.problems

    def report(self, kind, detail):
        self.problems.append(f"{kind}: {detail} (after move {len(self.moves)})")

    def screen(self):
        self.page.wait_for_function(IS_IDLE)
        return self.page.evaluate(SCREEN)

    def make(self, move):
        before = self.screen()
        self._sent_commands.clear()
        self.moves.append(f"{before['number'] + 1}:{move.__name__}")
        move(before)
        if after := self.screen():
            self.check(before, after)
        else:
            self.start()

    # Her moves.

    def start(self):
        """Lessons that break the cluster are chosen more often."""
        weights = [1 + sum(bool(card.action) for card in lesson.cards) for lesson in LESSONS.values()]
        (name,) = self.chance.choices(list(LESSONS), weights)
        self.moves.append(name)
        self._pictures = {}
        self._furthest_card = 0
        self.page.click("[data-tab=learn]")
        if self.screen():
            self.leave()
        self.page.click(f"[data-lesson={name}] > button.primary")
        self.hands.card.wait_for()

    def leave(self):
        self.hands.button("End the lesson").first.click()
        self.hands.card.wait_for(state="detached")
        self.screen()
        # A clock that was turned back is listed until the next comparison, so the clocks themselves are read.
        # Exempt by ten-minutes.md: "s1's clock jumps 5 s ahead, until the coordinator corrects it"
        faults = [row for row in self.cluster.run("/faults")["rows"] if "clock jumped" not in row["what"]]
        clocks = self.page.evaluate("['s1', 's2', 's3'].map((name) => coreto.page.state.roles[name].ahead ?? 0)")
        if faults or any(map(round, clocks)):
            self.report("left broken", f"{faults} {clocks}")

    def change_lesson(self, _screen):
        self.leave()

    def _next_button(self, screen):
        if "asking" in screen["looks"]:
            return self.chance.choice(self.page.locator(".lesson-choice").all())
        if "challenge" in screen["looks"]:
            return self.hands.button(re.compile("Start over|Back")).last
        return self.page.locator(".lesson-buttons .primary")

    def go_on(self, screen):
        self._next_button(screen).click()

    def go_back(self, _screen):
        for _press in range(self.chance.randint(1, 2)):
            self.screen()
            self.page.keyboard.press("PageUp")

    def reload(self, screen):
        is_hasty = "open" in screen["looks"] and self.chance.random() < 0.5
        if is_hasty:
            self.go_on(screen)
            self.page.wait_for_timeout(self.chance.randrange(800))
        self.page.reload()
        after = self.screen()
        if not is_hasty and after["text"].split("\n")[0] != screen["text"].split("\n")[0]:
            self.report("reload", f"{screen['text'][:30]!r} became {after['text'][:30]!r}")
        elif not is_hasty and after["looks"] != screen["looks"]:
            self.report("reload", f"{screen['looks']} became {after['looks']}")

    def click_twice(self, screen):
        """The second click comes at the worst time: when the web interface is ready for it."""
        self._next_button(screen).click(position={"x": 20, "y": 10})
        between = self.screen()
        self.page.mouse.down(click_count=2)
        self.page.mouse.up(click_count=2)
        self._check_question_stays(between, "a double click")

    def press_twice(self, screen):
        key = self.chance.choice("12abc" if "asking" in screen["looks"] and self.chance.random() < 0.5 else KEYS)
        self.moves[-1] += f" {key}"
        self.page.keyboard.press(key)
        between = self.screen()
        self._sent_commands.clear()
        self.page.keyboard.press(key)
        self._check_question_stays(between, f"{key} twice")
        if key.isdigit() and self._sent_commands and between and not between["hasFaultKeys"]:
            self.report("unasked fault", f"{key} twice typed {self._sent_commands[0]['line']}")

    def inject(self, _screen):
        line = self.chance.choice(FAULTS).format(*self.chance.sample(["s1", "s2", "s3"], 3))
        self.moves[-1] += f" {line}"
        self.cluster.run(line)
        self.page.wait_for_timeout(400)

    # What must always hold.

    def _check_question_stays(self, before, cause):
        after = self.screen()
        was_asking = before and after and "asking" in before["looks"] and before["number"] == after["number"]
        if was_asking and "asking" not in after["looks"]:
            self.report("spoilt question", f"{cause} answered card {after['number'] + 1}")

    def check(self, before, screen):
        lesson = lesson_of(screen)
        number = screen["number"]
        if screen["title"] != before["title"]:
            self._pictures = {}
            self._furthest_card = 0
        self._furthest_card = max(self._furthest_card, number)
        lesson_commands = {line.split()[0] for card in lesson.cards[: self._furthest_card + 1] for line in card.action}
        for line in (command["line"] for command in self._sent_commands):
            if HARM.match(line) and line.split()[0] not in lesson_commands and not before["hasFaultKeys"]:
                self.report("unasked fault", line)
        # Exempt by lessons/README.md: "the card shows what happened instead"
        if "open" in screen["looks"] or screen["surprise"]:
            self._pictures = {
                card_number: picture for card_number, picture in self._pictures.items() if card_number < number
            }
        elif number < len(lesson.cards) and "stepping" not in screen["looks"]:
            self._check_picture(lesson.cards[number], screen)

    def _check_picture(self, card, screen):
        card_label = f"card {screen['number'] + 1} of {lesson_of(screen).name}"
        picture = screen["picture"]
        if screen["tab"] != card.tab.partition("-")[0]:
            self.report("wrong tab", f"{card_label} stands beside {screen['tab']}")
        elif screen["tab"] in ("log", "election", "clocks", "overview") and not card.moves and not card.script:
            claims = [
                fact.value for fact in card.facts if fact.kind == "coordinator" and fact.choice in (None, card.answer)
            ]
            first_picture = self._pictures.setdefault(screen["number"], picture)
            if picture != first_picture or (claims and len(picture["roofs"]) != (claims != ["none"])):
                self.report(
                    "wrong picture", f"{card_label} claims {claims}, showed {first_picture}, and shows {picture}"
                )
            if claims == ["none"] and "coordinates epoch" in screen["caption"]:
                self.report("wrong caption", f"{card_label}: {screen['caption']}")

    def finish(self):
        """Go to the challenge without skipping a card; return whether that is possible."""
        failures = []
        for _page in range(PAGES_MAX):
            screen = self.screen()
            if "challenge" in screen["looks"]:
                return True
            if screen["surprise"]:
                failures.append(screen["number"])
            # Exempt by operations.md: "The highest-ranked server takes over again 10 s after it has recovered."
            if failures.count(screen["number"]) == TRIES_MAX:
                break
            is_beyond = screen["number"] == len(lesson_of(screen).cards) and "summary" not in screen["looks"]
            self.make(self.go_back if is_beyond else self.go_on)
        self.report("cannot finish", repr(screen["text"]))
        return False

    def solve(self):
        if "Solved." in self.screen()["text"]:
            return
        for name in ("Start over", "Hint", "Show a solution"):
            if self.hands.button(name).count():
                self.hands.button(name).click()
                self.screen()
        self.hands.try_model_solution()
        if "Solved." not in (text := self.screen()["text"]):
            self.report("model solution refused", repr(text))


def lesson_of(screen):
    return next(lesson for lesson in LESSONS.values() if lesson.title == screen["title"])


def learn_at_random(browser, cluster, seed):
    """Return her moves and her problems."""
    with windows(browser) as window:
        learner = RandomLearner(window(cluster.address, PROJECTOR), cluster, seed)
        return learner.moves, learner.run()


def main(first, last):
    failed = 0
    with shown_cluster() as cluster, chromium() as browser:
        for seed in range(first, last + 1):
            started_at = time.monotonic()
            moves, problems = learn_at_random(browser, cluster, seed)
            failed += bool(problems)
            verdict = f"seed {seed}: {'FAILED' if problems else 'passed'} in {time.monotonic() - started_at:.0f} s"
            print(verdict, ", ".join(moves), *problems, sep="\n  ", flush=True)
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
