"""Gives a lesson in a browser, and compares each announced answer with its picture and with the journal."""

import os
import re
import time
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path

from playwright.sync_api import Error as PlaywrightError
from playwright.sync_api import expect

from coreto import Client
from coreto.teaching.lesson import LETTERS
from coreto.teaching.lesson_roles import PLACEHOLDER
from tests.support.browser import accessibility_problems, unreadable_texts
from tests.support.classroom import PICTURES, windows
from tests.support.shipped_lessons import shipped_lessons
from tests.support.waiting import wait_until

LESSONS = {lesson.name: lesson for lesson in shipped_lessons("en")}
REFUSED = "anybody there?"
"""The message of the cards without a majority."""
FLOODED = {("first-chat", 3), ("partition", 0)}
"""After these cards, more is written than the chat and the Log tab keep."""
FLOOD = 260
LATER = Path(__file__).with_name("later.js")
TALK_SECONDS = 20 * 60
"""How long a teacher may talk about one result."""
LIVE_TABS = ("overview", "log", "election", "clocks", "network")
LIT_LINES = """() => [...document.querySelectorAll(".stage .line.chat .reach")].map((path) =>
    [0, path.getTotalLength()].map((length) => {
        const { x, y } = path.getPointAtLength(length).matrixTransform(path.getScreenCTM());
        return document.elementFromPoint(x, y).closest(".node").querySelector("b").textContent;
    }).sort())"""


def headline(text):
    return lambda page: expect(page.locator("main h1")).to_contain_text(text)


def has(selector, text):
    return lambda page: expect(page.locator(selector)).to_contain_text(text)


def marked_on(text, *servers):
    """The entry that the card is about is on these servers, and on no other."""

    def check(page):
        expect(page.locator(".log-grid .pinned .text")).to_have_text([text] * len(servers))
        for name in servers:
            row = page.locator(f".log-grid [data-server={name}]")
            expect(row.locator(".pinned .text")).to_have_text([text])
        expect(page.locator(".entry.pinned").first).to_be_in_viewport(ratio=0.9)

    return check


def in_chat(text):
    def check(page):
        expect(page.locator(".chat-said.pinned .chat-text")).to_have_text(text)
        expect(page.locator(".chat-said.pinned")).to_be_in_viewport(ratio=0.9)
        # In one call, because a row that is removed between finding and measuring has an empty box.
        boxes = page.evaluate("[...document.querySelectorAll('.chat-said')].map((one) => one.getBoundingClientRect())")
        assert all(above["bottom"] <= below["top"] + 1 for above, below in pairwise(boxes)), boxes

    return check


def lit_lines(page):
    return {frozenset(ends) for ends in page.evaluate(LIT_LINES)}


def writes_go_only_to_the_coordinator(page):
    coordinator = page.locator(".node:has(.roof) b").inner_text()
    assert {ends for ends in lit_lines(page) if "broker" in ends} <= {
        frozenset(("broker", end)) for end in ("people", coordinator)
    }


def route_is_lit(page):
    coordinator = page.locator(".node:has(.roof) b").inner_text()
    assert lit_lines(page) >= {frozenset(("broker", end)) for end in ("people", coordinator)}
    writes_go_only_to_the_coordinator(page)


def hides(text):
    return lambda page: expect(page.locator("main")).not_to_contain_text(re.compile(text), use_inner_text=True)


def dial(name, *texts):
    return lambda page: expect(page.locator(f".dial[data-server={name}] :is(.ahead, .before)")).to_have_text(
        [re.compile(text) for text in texts]
    )


def leaves_no_error_in_the_chat(page):
    """A tab keeps its failed messages in this list, and marks their channels."""
    assert page.evaluate("Object.values(sessionStorage).filter((text) => text.includes('\"failed\"'))") == []


def is_last(page):
    expect(page.locator("[data-index].chat-said").last).to_contain_text("what time is it?")


def is_before_an_earlier_one(page):
    """Students may also have written while the clocks were back, so it need not be the very first."""
    try:
        page.wait_for_function("""() => {
            const index = (element) => Number(element.dataset.index);
            const later = [...document.querySelectorAll(".chat-said.pinned ~ [data-index]")];
            return later.some((one) => index(one) < index(document.querySelector(".chat-said.pinned")));
        }""")
    except PlaywrightError as error:
        rows = "(all) => all.map((one) => `${one.dataset.index} ${one.textContent}`).join('\\n')"
        error.add_note(page.locator(".chat-said").evaluate_all(rows))
        raise


def hides_the_rollback(page):
    """Nothing tells yet that x will be rolled back."""
    expect(page.locator("main")).not_to_contain_text(re.compile("but lost|replaced|rolled back"))


def count_under(index, text):
    return lambda page: expect(page.locator(f'.count[data-index="{index}"]')).to_have_text(text)


def shows_no_lost_entry(page):
    expect(page.locator(".log-grid .entry.open")).to_have_count(0)


def shows_one_epoch(page):
    expect(page.locator(".log-grid.one-epoch")).to_be_visible()


def shows_no_correction(page):
    expect(page.locator(".dial")).not_to_have_count(0)
    expect(page.locator(".dials :is(.before, .move):visible")).to_have_count(0)


@contextmanager
def large_text(page):
    page.locator("button.letters").dispatch_event("click")
    yield
    page.locator("button.letters").dispatch_event("click")


def with_large_text(check):
    def check_large(page):
        with large_text(page):
            expect(page.locator("html.large")).to_be_attached()
            page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
            check(page)

    return check_large


def offers_the_plan(page):
    expect(page.locator(".lesson-card .lesson-plan")).to_be_visible()


def shows_the_whole_function(page):
    hidden = "(code) => [code.scrollWidth - code.clientWidth, code.scrollHeight - code.clientHeight]"
    assert page.locator(".lesson-source").evaluate(hidden) == [0, 0]


def numbers(*values):
    return lambda page: expect(page.locator(".event .value")).to_have_text(list(map(str, values)))


def roofs(selector, *servers):
    names = f"{selector} [data-server]:has(.roof) :is(.server, .ring) b"
    return lambda page: expect(page.locator(names)).to_have_text(list(servers))


def coordinators_by_rule(bully, majority):
    return roofs("[data-rule=bully]", *bully.split()), roofs("[data-rule=majority]", *majority.split())


def holds(**texts):
    """What stands under each program of an experiment with sockets."""

    def check(page):
        for name, text in texts.items():
            expect(page.locator(f"[data-holder={name}] b")).to_have_text(text)

    return check


def shows_the_bytes_of_an_own_message(page):
    expect(page.locator(".wire-bytes tbody tr").last).to_contain_text("c3 a9")
    page.fill(".wire-own input", "<b>Oi")
    page.keyboard.press("Enter")
    expect(page.locator(".wire-bytes tbody tr").last).to_contain_text(re.compile('"<b>Oi".*a5.*3c<62b3e>4fO69i'))


FIXED_PICTURES = {
    ("first-chat", 0): [has(".journey", "hello!"), hides("of (three|3) disks")],
    ("first-chat", 2): [headline("only sending adds 1"), numbers(1, 1, 1, 1, 2, 2, 3)],
    ("first-chat", 3): [in_chat("what time is it?"), is_last],
    ("first-chat", 4): [in_chat("what time is it?"), is_before_an_earlier_one],
    ("request-reply", 0): [holds(ana="OK", s1="m1")],
    ("request-reply", 1): [has("[data-kind=blocked]", "m2"), holds(s1="m1")],
    ("request-reply", 2): [holds(s1="m1", s2="m2")],
    ("request-reply", 3): [holds(ana="OK", s1="m1, m1")],
    ("request-reply", 4): [has("[data-kind=repeated]", "id=7"), holds(ana="OK", s1="m1")],
    ("request-reply", 5): [shows_the_bytes_of_an_own_message],
    ("request-reply", 6): [route_is_lit],
    ("publish-subscribe", 0): [holds(ana="m1", bia="m1")],
    ("publish-subscribe", 1): [holds(ana="m1, m2"), has("[data-kind=dropped]", "mariana")],
    ("publish-subscribe", 2): [holds(ana="m2")],
    ("publish-subscribe", 3): [holds(ana="m1, m3")],
    ("publish-subscribe", 4): [holds(s3="s1, s2")],
    ("publish-subscribe", 5): [holds(s3="s1")],
    ("publish-subscribe", 6): [holds(s1="s2", s3="nothing")],
    ("publish-subscribe", 7): [has(".stage .down", "proxy"), has(".lesson-stored", "✓"), route_is_lit],
    ("publish-subscribe", 8): [hides("down"), route_is_lit],
    ("clocks", 0): [has(".lesson-answer", "10:00:01")],
    ("clocks", 3): [headline("all are off by +")],
    ("clocks", 4): [hides("off by|nothing to correct"), dial("s1", r"0\.0", r"was \+(5\.0|4\.9)")],
    ("two-coordinators", 0): [
        roofs(".log-grid", "s2", "s3"),
        headline("each claim to be coordinator"),
        has(".parted", "s3"),
    ],
    ("two-coordinators", 1): [marked_on("x", "s3"), headline("“x” is on 1 of 3 disks"), hides_the_rollback],
    ("two-coordinators", 2): [
        marked_on("y", "s1", "s2"),
        headline("committed"),
        count_under(4, "x: 1 of 3"),
        hides_the_rollback,
        roofs(".log-grid", "s2", "s3"),
    ],
    ("two-coordinators", 3): [headline("“x” was never committed and was rolled back"), roofs(".log-grid", "s2")],
    ("two-coordinators", 4): [
        headline("“x” is on 4 of 5 disks"),
        marked_on("x", "s1", "s2", "s3", "s4"),
        with_large_text(count_under(4, "1 of 5")),
    ],
    ("two-coordinators", 5): [headline("“x” is on 2 of 5 disks, but lost"), has(".legend", "epoch 3.s5, led by s5")],
    ("bully", 0): coordinators_by_rule("s2", "s2"),
    ("bully", 1): coordinators_by_rule("s3", "s3"),
    ("bully", 2): coordinators_by_rule("s2 s3", "s2"),
    ("bully", 3): coordinators_by_rule("s2 s3", "s3"),
    ("bully", 4): coordinators_by_rule("s1", ""),
    ("bully", 6): [has(".health", "Healthy")],
    ("vector-clocks", 0): [has(".cards", "ana's 1 is less than 3, but it cannot have caused")],
    ("vector-clocks", 1): [numbers("1,0,0", "0,0,1", "0,0,2", "0,0,3"), hides("each is larger")],
    ("vector-clocks", 2): [has(".cards .selected", "max((0,1,0), (2,0,0)) + (0,1,0) = (2,2,0)")],
    ("vector-clocks", 3): [has(".event.selected", "2,3,1"), has(".event.past >> nth=0", "1,0,0")],
    ("vector-clocks", 4): [has(".cards", "(3,0,0) and (2,3,1): each is larger in some position")],
    ("own-client", 1): [
        has(".stage", "proxy"),
        has(".lesson-why", "Yours would lack the line"),
        writes_go_only_to_the_coordinator,
    ],
    ("own-client", 2): [has(".cards .selected", "7 + 1 = 8"), has(".event.receive >> nth=-1", "max(2,7)")],
}
"""What the tab must show after a card on any cluster, for the card's answer to be true."""
QUESTION_PICTURES = {
    ("first-chat", 2): [numbers(1, 1, 1, 1, 2)],
    ("first-chat", 3): [has(".chat-heading h1", "geral"), hides("what time is it")],
    ("request-reply", 2): [holds(s1="m1", s2="nothing"), with_large_text(offers_the_plan)],
    ("request-reply", 5): [has(".wire-bytes", "café"), hides("c3 a9")],
    ("publish-subscribe", 4): [has("main", "s2 dies"), holds(s3="nothing")],
    ("clocks", 2): [shows_no_correction],
    ("partition", 4): [shows_no_lost_entry],
    ("two-coordinators", 3): [has(".log-grid [data-server=s3]", "x"), count_under(4, "x: 1 of 3"), hides_the_rollback],
    ("two-coordinators", 4): [marked_on("x", "s1", "s2"), has("[data-server=s5] .number >> nth=-1", "2")],
    ("bully", 3): [*coordinators_by_rule("s2 s3", "s2"), has("[data-rule=bully] .cut-off", "s3")],
    ("vector-clocks", 2): [numbers("1,0,0", "2,0,0", "0,1,0"), has("#lesson-question", "receiving adds 1")],
    ("vector-clocks", 4): [has(".event.selected", "3,0,0"), hides("[Cc]oncurrent")],
}
"""The facts that stand beside a question, and the answers that do not."""


class Run:
    """One lesson on a room whose highest rank coordinates at the start."""

    def __init__(self, room):
        self.voters = room.voters
        self.learners = room.learners
        self.journal = room.journal
        self.servers = [*self.voters, *self.learners]
        self.top = self.voters[-1]
        self.count = len(self.voters)
        self.others = [name for name in self.servers if name != self.top]
        self.majority = self.voters[-(self.count // 2 + 1) :]
        self.since = 0.0
        """When the card was shown."""
        self.index = 0
        """The log index of the lesson's latest stored message."""

    def pictures(self):
        """Return what the tab must show after each card."""
        refused = [
            headline(f"“{REFUSED}” was refused"),
            has("tfoot .turned-away", f"0 of {self.count}"),
            lambda page: expect(page.locator(".count.warn")).to_have_count(0),
            leaves_no_error_in_the_chat,
        ]
        return FIXED_PICTURES | {
            ("first-chat", 1): [self._on_disks("hi, bia", len(self.majority))],
            ("failover", 0): [marked_on("hi", *self.servers), roofs(".log-grid", self.top)],
            ("failover", 1): [marked_on("and now?", *self.others), self._on_disks("and now?", self.count - 1)],
            ("failover", 2): [roofs(".voters", self.voters[-2])],
            ("failover", 3): [has(".health", "No majority"), roofs(".voters")],
            ("failover", 4): refused,
            ("failover", 5): [marked_on("and now?", *self.servers)],
            ("clocks", 1): [has(".round .liar th", "s1"), headline("left s1 out")],
            ("clocks", 2): [has(".round .liar th", self.top), has(".lesson-answer", self.top)],
            ("partition", 0): [
                marked_on("we have quorum", *self.majority, *self.learners),
                self._on_disks("we have quorum", len(self.majority)),
                shows_one_epoch,
            ],
            ("partition", 1): [marked_on("we have quorum", *self.servers)],
            ("partition", 2): [
                marked_on("who leads now?", *self.others),
                roofs(".log-grid", self.voters[-2]),
                shows_no_lost_entry,
            ],
            ("partition", 3): [
                has(".health", f"No majority · 1 of {self.count}"),
                has(".promises", "3 of 5"),
                roofs(".voters"),
            ],
            ("partition", 4): [*refused, with_large_text(hides("its log ends"))],
            ("partition", 5): [marked_on("who leads now?", *self.servers)],
            ("bully", 5): [roofs(".voters", self.voters[-2])],
        }

    def truths(self):
        """Return what the journal must say after each card that has a check."""
        journal = self.journal
        return {
            ("first-chat", 0): lambda: self._is_on(*self.servers),
            ("first-chat", 1): lambda: journal.lacking_at_commit(self.index) >= set(self.voters) - set(self.majority),
            ("first-chat", 3): lambda: self._is_on(*self.servers) and journal.offsets() == {0},
            ("request-reply", 6): lambda: self._is_on(*self.servers),
            ("publish-subscribe", 7): lambda: self._is_on(*self.servers),
            ("publish-subscribe", 8): lambda: self._is_on(*self.servers),
            ("failover", 0): lambda: self._is_on(*self.servers) and journal.coordinators() == {self.top},
            ("failover", 1): lambda: self._is_on(*self.others) and self._has_new_coordinator(),
            ("failover", 3): lambda: not journal.coordinators(),
            ("failover", 4): self._stands_still,
            ("failover", 5): lambda: self._is_on(*self.servers) and len(journal.coordinators()) == 1,
            ("clocks", 1): lambda: journal.corrections(self.since) == {"s1": -5},
            ("clocks", 2): lambda: journal.corrections(self.since) == {self.top: 5},
            ("clocks", 3): lambda: journal.offsets() == {5},
            ("clocks", 4): lambda: journal.offsets() == {0},
            ("partition", 0): lambda: self._is_on(*self.majority, *self.learners),
            ("partition", 1): lambda: self._is_on(*self.servers),
            ("partition", 2): lambda: self._is_on(*self.others) and self._has_new_coordinator(),
            ("partition", 3): lambda: not journal.coordinators(),
            ("partition", 4): self._stands_still,
            ("partition", 5): lambda: self._is_on(*self.servers) and len(journal.coordinators()) == 1,
            ("bully", 5): self._has_new_coordinator,
            ("bully", 6): lambda: len(journal.coordinators()) == 1,
        }

    def _on_disks(self, text, count):
        return headline(f"“{text}” is on {count} of {self.count} disks and committed")

    def _is_on(self, *names):
        return self.journal.applied(self.index) == set(names)

    def _has_new_coordinator(self):
        return self.journal.coordinators() == {self.voters[-2]}

    def _stands_still(self):
        return not self.journal.coordinators() and not self.journal.events("applied", since=self.since)


def give_lesson(name, room, prof, students, *, talks_long=False):
    """Only Page Down is pressed. `talks_long`: whether the cluster's pictures are checked again after 20 minutes."""
    with phone_for_pictures(prof, room.phones, f"eva{list(LESSONS).index(name)}") as phones:
        _give_lesson(name, room, prof, students, phones, talks_long)


def _give_lesson(name, room, prof, students, phones, talks_long):
    lesson = LESSONS[name]
    run = Run(room)
    page = prof.page
    label = f"{run.count}+{len(run.learners)}-{run.top}-{name}"
    if any(card.facts for card in lesson.cards):
        room.wait_for_highest_rank()
        page.wait_for_function("(name) => coreto.page.state.coordinator === name", arg=run.top)
    page.click("[data-tab=learn]")
    page.click(f"[data-lesson={name}] button.primary")
    if lesson.cards[0].action or lesson.cards[0].choices:
        expect(page.locator(".invitation-code")).to_be_visible()
    for number, card in enumerate(lesson.cards):
        run.since = time.time()
        card_element = page.locator(f'[data-card="{number}"]')
        expect(card_element).to_contain_text(with_any_names(card.sentence))
        if card.choices:
            check_question(page, card, students, QUESTION_PICTURES.get((name, number), ()))
        if card.choices or card.action:
            expect(card_element.locator(".lesson-result")).to_have_count(0)
            photograph(prof, f"{label}-{number + 1}-open", phones)
            press(page, "PageDown")
        check_result(card_element, card, students)
        if REFUSED not in card.action and any(not line.startswith("/") for line in card.action):
            run.index = page.evaluate("coreto.page.pinned.stored.at(-1).index")
            students.write_more(students.count // 2)
        if (name, number) in FLOODED and run.servers == ["s1", "s2", "s3"]:
            flood(room.cluster, page)
        check_tab(page, card)
        for check in run.pictures().get((name, number), ()):
            check(page)
        if card.facts and not card.moves:
            wait_until(run.truths()[name, number], f"the journal agrees with card {number + 1} of {name}", 60)
        photograph(prof, f"{label}-{number + 1}", phones)
        if talks_long and card.tab.partition("-")[0] in LIVE_TABS and not (card.moves or card.script):
            with after_a_long_talk(page):
                for check in run.pictures()[name, number]:
                    check(page)
        expect(page.locator(".lesson-advance")).to_contain_text("Finish" if card is lesson.cards[-1] else "Next card")
        click_to_the_next_card(page, card)
    click_through_the_ending(prof, lesson, label)
    photograph(prof, f"{label}-sheet", phones)
    page.locator(".lesson-top").get_by_role("button", name="End the lesson").click()
    expect(page.locator("[data-lesson]")).to_have_count(len(LESSONS))
    wait_until(lambda: students.poll is None, "the phones have no vote", 60)


def check_tab(page, card):
    expect(page.locator("nav [data-tab][aria-current]")).to_have_attribute("data-tab", card.tab.partition("-")[0])


def check_question(page, card, students, checks):
    expect(page.locator(".lesson-invitation")).to_contain_text(f"{students.count} of {students.count} voted")
    expect(page.locator(".lesson-tally")).to_have_count(0)
    if card.shown:
        expect(page.locator(":is(.lesson-card, .lesson-programs) pre").first).to_be_in_viewport()
    else:
        check_tab(page, card)
    for check in checks:
        check(page)


def click_to_the_next_card(page, card):
    for step in card.steps:
        press(page, "PageDown")
        expect(page.locator(".phases [aria-current]")).to_contain_text(step.split("*")[1].rstrip("."))
    press(page, "PageDown")


def click_through_the_ending(prof, lesson, label):
    page = prof.page
    expect(page.locator(".lesson-terms a")).to_have_count(len(lesson.terms))
    for ending in ("summary", "challenge", "code", *["sheet"] * len(lesson.sheet)):
        expect(page.locator(f".lesson-card.{ending} .lesson-onward:enabled")).to_be_visible()
        if ending == "code":
            expect(page.locator(".lesson-source")).to_be_visible()
            photograph(prof, f"{label}-code")
            with_large_text(shows_the_whole_function)(page)
        page.keyboard.press("PageDown")
    expect(page.locator(".lesson-sheet li p")).to_have_count(len(lesson.sheet))
    expect(page.locator(".lesson-sheet li p").last).to_be_in_viewport()


@contextmanager
def after_a_long_talk(page):
    """Let the tab receive 20 minutes of frames at once. Afterwards, a reload returns it to the real time."""
    page.evaluate(LATER.read_text("utf-8"), TALK_SECONDS)
    yield
    page.reload()


def with_any_names(text):
    plain = PLACEHOLDER.sub("NAMES", text.replace("`", "").replace("*", ""))
    return re.compile(r"\s".join(map(re.escape, plain.split())).replace("NAMES", r"[\w, -]+"))


def press(page, key):
    expect(page.locator(".lesson-advance:enabled")).to_be_visible()
    page.keyboard.press(key)


def flood(cluster, page):
    with Client(cluster.broker) as client:
        for _number in range(FLOOD):
            index = client.publish("aluno0", "geral", "kkk")["index"]
    page.wait_for_function("(index) => coreto.page.state.roles.s3.log.commit >= index", arg=index)


def check_result(card_element, card, students):
    expect(card_element.locator(".lesson-why")).to_be_visible()
    assert not card_element.locator(".lesson-surprise").count(), card_element.inner_text()
    expect(card_element.locator(".lesson-why")).to_contain_text(with_any_names(card.result))
    if card.choices:
        answer = f"Answer {LETTERS[card.answer]}: {card.choices[card.answer]}"
        expect(card_element.locator(".lesson-answer")).to_have_text(with_any_names(answer))
        votes = list(map(str, students.votes(len(card.choices))))
        expect(card_element.locator(".lesson-tally b")).to_have_text(votes)


@contextmanager
def phone_for_pictures(prof, address, user):
    """Yield a list with the window of a student's phone; without a folder for pictures, an empty one."""
    with windows(prof.page.context.browser) as window:
        yield [window(address).enter(user)] if os.environ.get(PICTURES) else []


def photograph(prof, name, phones=()):
    """With a folder for pictures: photograph the card in both languages, and write its problems beside the pictures."""
    if not (folder := os.environ.get(PICTURES)):
        return
    unbroken_phrases = prof.page.evaluate("""() => [
        ...Object.keys(coreto.page.state.roles), document.querySelector(".entry.pinned .text")?.textContent
    ].filter(Boolean)""")
    problems = []
    for window, suffix in [(prof, ""), *((phone, ".phone") for phone in phones)]:
        for language in ("PT", "EN"):
            window.page.locator(".choices button, .phone-tools button", has_text=language).first.dispatch_event("click")
            window.picture(f"{name}{suffix}.{language.lower()}")
            if window is prof and language == "PT":
                with_large_text(lambda _page: prof.picture(f"{name}.pt-large"))(prof.page)
            problems += unreadable_texts(window.page, ".chat *, .transit", unbroken_phrases)
        problems += accessibility_problems(window.page)
    Path(folder, f"{name}.txt").write_text("".join(f"{problem}\n" for problem in problems), "utf-8")
