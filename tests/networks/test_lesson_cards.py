"""The lessons on the machines of a class. The browser and the students are on the teacher's machine."""

import pytest
from playwright.sync_api import expect

from tests.networks.hosts import Hosts, NoNamespacesError
from tests.support.browser import chromium
from tests.support.classroom import PROJECTOR, windows
from tests.support.lesson_cards import LESSONS, give_lesson, photograph, press
from tests.support.lesson_room import lesson_room
from tests.support.students import noisy_class
from tests.support.tools import needs

pytestmark = [pytest.mark.timeout(1800), needs("chromium")]
ROOMS = {"two-learners": (3, False), "three-voters": (3, True), "five-voters": (5, True)}
"""The number of machines, and whether the servers that join vote."""
STUDENTS = 8


def teach(kind, folder, lesson):
    """Call `lesson` with the hosts, the room, the teacher's window and the students."""
    count, are_voters = ROOMS[kind]

    def on_teachers_machine():
        with (
            lesson_room(folder, hosts, are_voters=are_voters) as room,
            noisy_class(room.phones, STUDENTS) as students,
            chromium() as browser,
            windows(browser) as window,
        ):
            lesson(hosts, room, window(room.cluster.address, PROJECTOR), students)

    try:
        with Hosts(count) as hosts:
            hosts.inside("h1", on_teachers_machine)
    except NoNamespacesError as error:
        pytest.skip(f"this kernel makes no network namespaces for us: {error}")


def give(*names):
    def lessons(_hosts, room, prof, students):
        for name in names:
            give_lesson(name, room, prof, students)

    return lessons


@pytest.mark.nightly("needs three machines, a browser and eight students for a whole lesson")
def test_partition_lesson_shows_correct_answers_with_two_learners(tmp_path):
    teach("two-learners", tmp_path, give("partition"))


@pytest.mark.release("two more lessons on three machines")
def test_lessons_run_correctly_after_a_learner_server_has_been_shut_down(tmp_path):
    def lessons(hosts, room, prof, students):
        assert room.joined[room.learners.pop()].end() == 0
        prof.page.wait_for_function("() => coreto.page.state.roles['lab-03']?.isUnreachable")
        give("first-chat", "failover")(hosts, room, prof, students)

    teach("two-learners", tmp_path, lessons)


@pytest.mark.parametrize("kind", ROOMS)
@pytest.mark.parametrize(
    "names",
    [("first-chat", "failover"), ("clocks", "partition"), ("two-coordinators", "vector-clocks", "own-client", "bully")],
    ids=lambda names: names[-1],
)
@pytest.mark.release("30 lessons on up to five machines; the nightly run has two")
def test_every_lesson_matches_the_journal_in_every_lab_setup(kind, names, tmp_path):
    """Each group ends with a lesson that removes the coordinator, which then waits long before it takes over again."""
    teach(kind, tmp_path, give(*names))


@pytest.mark.nightly("needs a real cable, three machines and a browser for a whole lesson")
def test_failover_lesson_accepts_unplugging_the_coordinator_instead_of_killing_it(tmp_path):
    def lesson(hosts, room, prof, _students):
        page = prof.page
        page.wait_for_function("() => coreto.page.state.coordinator === 'lab-03'")
        page.click("[data-tab=learn]")
        page.click("[data-lesson=failover] button.primary")
        for number, card in enumerate(LESSONS["failover"].cards):
            shown = page.locator(f'[data-card="{number}"]')
            expect(shown).to_be_visible()
            if number == 1:
                expect(shown).to_contain_text("lab-03, the coordinator, dies")
                hosts.unplug("h3")
                expect(page.locator(".health")).to_contain_text("2 of 3")
            if number == 5:
                hosts.plug("h3")
            if card.action:
                press(page, "n")
            expect(shown.locator(".lesson-result")).to_be_visible()
            photograph(prof, f"cable-{number + 1}")
            page.click(".lesson-advance:enabled")
        assert {event["name"] for event in room.journal.events("role_ended")} == {"lab-02"}

    teach("three-voters", tmp_path, lesson)
