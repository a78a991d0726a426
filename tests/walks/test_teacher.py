"""A teacher with a class: a chat with terminals and phones, and a lesson with votes."""

import csv

import pytest
from playwright.sync_api import expect

from tests.support.classroom import PHONE, PROJECTOR
from tests.support.lesson_cards import LESSONS
from tests.support.presenting import act, start
from tests.walks.seats import guards_of
from tests.walks.steps import (
    ASKS_DEVICE,
    ASKS_NAME,
    NAMES_ARE_OPEN,
    PROTECTS_TEACHER,
    SHOWS_CODE,
    join_lab,
    leave,
    open_lab,
    say,
    start_coreto,
    stops_cluster,
    write_down_code,
)


def test_class_chats_from_a_terminal_and_a_phone_and_the_teacher_hides_a_message(run, browse, room):
    prof, command, link = open_lab(run)
    bia = join_lab(run, command, room.student)
    write_down_code(bia, "bia")
    caio = browse(link, PHONE, on=room.second).enter("caio")

    prof.types("bom dia", "[the teacher] ✓ <prof> bom dia")
    bia.sees("[the teacher] <prof> bom dia")
    caio.sees("bom dia")
    say(bia, "bia", "oi, turma")
    caio.sees("oi, turma")
    caio.say("the answer is B")
    bia.sees("<caio> the answer is B")
    prof.sees("<bia> oi, turma", "<caio> the answer is B")

    prof.types('/class hide "answer"')
    prof.answers("Hide this message …", "yes", "The message is now hidden in the history and in browsers. …")
    expect(caio.message("the answer is B")).to_have_count(0)
    bia.types("/logout", "You are no longer logged in as bia, and have left all channels. Your messages are kept.")
    bia.meets("Write down your code, …")
    assert leave(bia) == [
        ASKS_NAME,
        ASKS_DEVICE,
        SHOWS_CODE,
        "Write down your code, since this machine no longer stores it: CODE (Enter hides it)",
    ]
    assert guards_of(caio) == ["Is this device yours, or shared?"]
    caio.page.close()
    assert leave(prof) == [
        ASKS_NAME,
        PROTECTS_TEACHER,
        NAMES_ARE_OPEN,
        "Hide this message from everybody? caio: “the answer is B”. This is permanent: it can't be shown again. Type "
        "yes to confirm.",
        stops_cluster("caio, bia"),
    ]


@pytest.mark.nightly("a walk of a class needs a cluster and three browsers, each on a machine of its own")
def test_phones_vote_in_a_lesson_and_the_teacher_saves_the_votes(run, browse, room):
    prompt, address = start_coreto(run)
    prof = browse(address, PROJECTOR)
    page = prof.page
    page.click(".lesson-explore")
    page.keyboard.press("q")
    page.fill(".chat-before input", "prof")
    page.keyboard.press("Enter")
    link = page.locator(".invitation a").get_attribute("href")
    prof.tap("Close")
    bia = browse(link, PHONE, on=room.second).enter("bia")
    caio = browse(link, PHONE, on=room.third).enter("caio")

    page.click("[data-tab=learn]")
    start(page, "first-chat")
    question = LESSONS["first-chat"].cards[1]
    act(page, ".lesson-advance")
    expect(page.locator(".lesson-result")).to_be_visible()
    act(page, ".lesson-advance")
    for phone, choice in ((bia, 0), (caio, question.answer)):
        phone.page.locator(".poll-choice").nth(choice).click()
    expect(page.locator(".lesson-invitation")).to_contain_text("2 of 2 voted")
    act(page, ".lesson-advance")
    expect(page.locator(".lesson-result")).to_be_visible()
    prof.tap("End the lesson")
    with page.expect_download() as download:
        prof.tap("Save the votes")
    rows = csv.DictReader(download.value.path().read_text("utf-8-sig").splitlines())
    tally = [(row["is right"], row["votes"]) for row in rows if row["card"] == "2"]
    assert tally == [
        ("0", "1"),
        ("1", "1"),
        ("0", "0"),
    ]

    assert guards_of(prof) == [
        "Join with your phone",
        "Protect your name first, so that nobody in the class can write as you.",
    ]
    assert guards_of(bia) == guards_of(caio) == ["Is this device yours, or shared?"]
    for window in (prof, bia, caio):
        window.page.close()
    assert leave(prompt) == [ASKS_NAME]
