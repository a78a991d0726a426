"""The manual's recipe for roles on three machines, with its commands as printed."""

import re
import shlex
import signal
from pathlib import Path

import pytest

from tests.networks.room import SECONDS
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)

DOCS = Path(__file__).parents[2] / "docs"
ROLES = ("reference", "broker", "proxy")
TEACHER_ONLY = ("/class mute prof", "/remove s1", "/promote s1 now", "/hold-election", "/announce s1")


def recipe(language):
    """Return the machine's number and the words of each command."""
    text = (DOCS / language / "roles.md").read_text("utf-8")
    return [(int(number), shlex.split(line)) for number, line in re.findall(r"lab-0(\d)\$ coreto (.*)", text)]


def settings_file():
    return re.search(r"```toml\n(.*?)```", (DOCS / "en/roles.md").read_text("utf-8"), re.DOTALL)[1]


def with_hosts(text, hosts):
    return re.sub(r"192\.168\.0\.1(\d)", lambda found: hosts[int(found[1]) - 1], text)


class Recipe:
    """Runs the recipe. `placement`: the numbers of the machines for the reference, the broker and the proxy."""

    def __init__(self, room, placement):
        self.machines = dict(enumerate(room.machines, 1))
        self.places = {role: self.machines[number] for role, number in zip(ROLES, placement, strict=True)}
        self.windows, self.commands, self.code = {}, {}, ""
        for number, words in recipe("en"):
            self._run(number, words)

    def _run(self, number, words):
        command, machine = words[0], self.machines[number]
        words = [with_hosts(word, [self.machines[number].address for number in (1, 2, 3)]) for word in words]
        if command == "key":
            self.code = machine.does(*words).split()[0]
            settings = with_hosts(settings_file(), [self.places[role].address for role in ROLES])
            for number in (1, 2, 3):
                (self.machines[number].home / "coreto.toml").write_text(settings.replace("CODE", self.code), "utf-8")
        elif command == "status":
            machine.comes_to(*words)
        elif command == "admin":
            wait_until(lambda: len(re.findall(r"\bs\d\b", machine.does(*words))) >= 3, "three servers", SECONDS)
            assert "someone else's" not in self.places["reference"].does(*words)
        elif command == "chat":
            wait_until(lambda: any("was elected" in one.text for one in self.windows.values()), "an election", SECONDS)
            machine = self.places["broker"] if "prof" in words else machine
            self.windows[words[-1]] = machine.open(*words, "--plain")
            self.windows[words[-1]].logs_in("You are in geral")
        else:
            name = words[2] if command == "server" else command
            self.commands[name] = self.places.get(command, machine), words
            self.start(name)

    def start(self, name):
        machine, words = self.commands[name]
        self.windows[name] = machine.open(*words)


def test_recipe_has_the_same_commands_in_both_languages():
    assert len(recipe("en")) == 11
    assert recipe("pt") == recipe("en")


@pytest.mark.parametrize(
    "placement",
    [
        (1, 2, 3),
        *(
            pytest.param(placement, marks=pytest.mark.nightly("CI runs the placement that the manual prints"))
            for placement in [(1, 1, 1), (1, 2, 2), (2, 1, 2), (2, 2, 1)]
        ),
    ],
    ids=str,
)
def test_separate_roles_work_from_one_address_with_a_teacher_and_tell_of_an_election(room, placement):
    lab = Recipe(room, placement)
    teacher, student, teacher_host = lab.windows["prof"], lab.windows["ana"], lab.places["broker"].address
    teacher.shows("Protect the name")  # although it reaches the broker over loopback
    room.write(student, teacher)
    assert not re.search("(reference|proxy|broker) is not responding", student.text + teacher.text)
    assert lab.places["proxy"].does("key").split()[0] == lab.code
    for host in (room.first.address, room.second.address):
        room.student.comes_to("status", "--host", host)  # its exit status is 0 only without problems
    assert "s3" in room.student.does(
        "admin", "announce", "--coordinator", "s3", "--host", teacher_host, "--join", lab.code
    )

    # A student has no rights, even on a machine that holds the join code.
    other_server = room.third.open("chat", "--plain", "--user", "bia", "--host", room.third.address)
    other_server.logs_in("Your name is protected")
    for window in (student, other_server):
        for line in TEACHER_ONLY:
            window.type(line, f"Only the teacher .* on {re.escape(teacher_host)}")
    student.type("/kill s1", "needs `coreto up`")
    teacher.type("/class mute ana", "ana can")
    student.type("hello", "muted you")
    teacher.type("/class unmute ana", "ana can write again")
    teacher.type("/announce s2", "Announced s2")
    teacher.type("/hold-election", "is still the coordinator|is the coordinator now")
    teacher.type("/set-clock s1 2001-01-01T12:00:00", "clock now reads")
    lab.windows["s1"].shows("(?s)changes s1's clock.*s1 corrects its clock")

    coordinator = teacher.type("/election", r"The coordinator is (s\d)")[1]
    survivors = [lab.windows[name] for name in ("s1", "s2", "s3") if name != coordinator]
    for window in survivors:
        window.skip_earlier_text()
    lab.windows[coordinator].signal(signal.SIGKILL)
    for window in survivors:
        window.shows(f"cannot reach {coordinator} at")

    def story():
        return "".join(window.recent_text for window in survivors)

    wait_until(lambda: "is the coordinator in epoch" in story(), "a survivor wins", SECONDS)
    assert f"suspects {coordinator}: its connection was lost" in story()
    assert "runs for coordinator" in story()
    lab.windows["broker"].shows(f"lost contact with {coordinator}")
    lab.windows["reference"].shows(f"{coordinator} has expired")
    lab.start(coordinator)
    for window in survivors:
        window.shows(f"can reach {coordinator} now")

    # Without the broker, the teacher goes on as an ordinary client, even if the machine's own server is down too.
    lab.windows["broker"].signal(signal.SIGKILL)
    lab.windows[f"s{placement[1]}"].signal(signal.SIGKILL)
    room.write(teacher, student)
    assert not [text for text in room.acknowledged for name in lab.commands if text in lab.windows[name].text]


@pytest.mark.parametrize(
    "wrong_flags",
    [pytest.param(("--no-key",), marks=pytest.mark.nightly("CI has another key")), ("--join", "OTHER")],
    ids=["no key", "other key"],
)
def test_proxy_with_the_wrong_key_is_reported_and_works_once_it_is_restarted(room, wrong_flags):
    code, other_code = (machine.does("key").split()[0] for machine in (room.first, room.second))
    opened = ("--listen", "0.0.0.0", "--join", code)
    proxy = room.second.open("proxy", *opened[:2], *(flag.replace("OTHER", other_code) for flag in wrong_flags))
    for role in ("reference", "broker"):
        room.first.open(role, *opened)
    proxy_flags = ("--proxy", f"tcp://{room.second.address}:5557", "--proxy-sub", f"tcp://{room.second.address}:5558")
    server = room.first.open("server", "--name", "s1", "--genesis", "1", *proxy_flags, *opened)
    server.shows("refused by the proxy .* different join codes")
    proxy.shows(f"A program at {room.first.address} was refused")
    proxy.end()
    room.second.open("proxy", *opened)
    server.shows("can reach the proxy now")
    subscriber = room.student.open("sub", "geral", "--host", room.first.address)
    subscriber.shows("Receiving")
    room.write(room.chat(room.first), subscriber)
