"""Many students protect names at once, under faults, and the log is as if they had come one at a time (J4)."""

from functools import partial

import msgspec
import pytest

from coreto.core.chat import protected_names
from coreto.core.chat.chat import Chat
from coreto.core.chat.tables import Tables
from coreto.core.server.pending_protections import PendingProtections
from coreto.core.server.requests import RequestTable
from coreto.core.server.teacher_decisions import TeacherDecisions
from coreto.simulator.cluster.clients import SessionClient
from coreto.simulator.cluster.disk import Disk
from coreto.simulator.cluster.fault_profile import Profile
from coreto.simulator.random_runs.faults import ALL_FAULTS, Faults
from coreto.simulator.random_runs.random_cluster import SeededCluster
from coreto.wire.log import Command
from coreto.wire.name_codes import hash_of, new_code
from coreto.wire.services import TEACHER
from tests.support.machines import config_of
from tests.support.repetitions import repetitions

NAMES_MAX, NAMES_PER_MACHINE = 7, 2
CODES = ("aaa2-aaa2-aaa2-aaa2", "bbb3-bbb3-bbb3-bbb3", "ccc4-ccc4-ccc4-ccc4", "ddd5-ddd5-ddd5-ddd5")
ROUND_SECONDS = 1.5
"""The students then move on to new names, because only a new user can be refused as a lookalike."""
SLOW_CLASSROOM = Profile(delay_low=0.005, delay_high=0.025, sync_low=0.02, sync_high=0.04)
ELECTIONS = msgspec.structs.replace(
    SLOW_CLASSROOM, loss=0.01, crash_rate=0.8, crash_coordinator=0.9, down_high=0.5, hints=1.0, keep=0.5
)


@pytest.fixture
def small_limits(monkeypatch):
    monkeypatch.setattr(protected_names, "NAMES_MAX", NAMES_MAX)
    monkeypatch.setattr(protected_names, "NAMES_PER_MACHINE", NAMES_PER_MACHINE)


class Student(SessionClient):
    """A computer whose users share one code, and compete with the other computers for a few names."""

    def __init__(self, cluster, number):
        super().__init__(cluster, f"c{number}", window=3, source=f"10.0.3.{number}")
        self.code = CODES[number]

    def _draw(self):
        choice = self._random.choice
        suffix = "x" * int(self._scheduler.now / ROUND_SECONDS)
        user, receiver = (choice(["ana", "Ana", "bia", "caio", "duda", "eva", "gil"]) + suffix for _ in range(2))
        with_code = {"user": user, "name_code": self.code}
        message = {"src": user, "dst": receiver, "message": f"{self.name}.{len(self.operations)}"}
        return choice(
            [
                *[("protect", with_code)] * 3,
                ("claim", with_code),
                ("login", {"user": user}),
                ("message", message),
                ("message", message | {"name_code": self.code}),
            ]
        )


class Teacher(SessionClient):
    def __init__(self, cluster):
        super().__init__(cluster, "teacher", window=1, source=TEACHER)

    def decide(self):
        """Admit the claims in the middle of a round, and free all names at its end."""
        is_round_over = len(self.operations) % 2
        self.ask("moderate", {"action": "free_all" if is_round_over else "admit"})
        self._scheduler.after(ROUND_SECONDS / 2, self.decide)


def run_rush(seed, seconds=10.0):
    """Return the cluster, and the hash of the code that came with each message, by the message's text."""
    cluster = SeededCluster(seed, 3, profile=ELECTIONS)
    students = [Student(cluster, number) for number in range(len(CODES))]
    teacher = Teacher(cluster)
    teacher.stopped = True
    cluster.start()
    for start in (Faults(cluster, ALL_FAULTS).start, *(student.next_request for student in students)):
        cluster.scheduler.after(0.5, start)
    cluster.scheduler.after(1.25, teacher.decide)
    cluster.scheduler.run_until(seconds)
    requests = [operation.data for student in students for operation in student.operations]
    return cluster, {data["message"]: hash_of(data.get("name_code", "")) for data in requests if "message" in data}


def broken_rules(entries, code_hashes):
    """Replay the log, and judge each successful write by the owners just before it."""
    chat = Chat(Tables(Disk("a", "r-a", "c1", config_of("a")), 0, 0))
    users, broken = set(), set()
    for index, entry in sorted(entries.items()):
        owners = {user: protected_names.Owner(*row) for (user,), row in chat.tables.resident("owners").items()}
        outcome = chat.apply(index, entry)
        command = entry.body
        took_effect = outcome is not None and (outcome.code, outcome.position) == ("ok", index)
        if not took_effect or command.kind not in ("login", "protect", "message"):
            continue
        if command.user not in users and command.user.lower() in map(str.lower, owners):
            broken.add("lookalike")
        users.add(command.user)
        if command.kind == "protect" and command.user not in owners:
            if len(owners) >= NAMES_MAX:
                broken.add("total limit")
            if [owner.machine for owner in owners.values()].count(command.machine) >= NAMES_PER_MACHINE:
                broken.add("computer limit")
        owners_after = chat.tables.resident("owners")
        code_hash = {"login": "", "protect": command.text, "message": code_hashes.get(command.text)}[command.kind]
        if code_hash != owners_after.get((command.user,), [""])[0]:
            broken.add("ownership")
        if command.kind == "message" and getattr(command, "is_private", False) != (command.target in owners):
            broken.add("privacy")
    return broken


def rules_broken_by(seed):
    cluster, code_hashes = run_rush(seed)
    return broken_rules(cluster.checkers.entries, code_hashes)


def hold_every_write_on(monkeypatch, old_servers):
    """Give these servers the rule of 0.12.0: every write waits for any pending `protect`."""
    construct = RequestTable.__init__

    def conflicts_with_everything(protections, _incoming):
        protections._forget_applied()
        return bool(protections._by_name)

    def construct_old_or_new(table, context, *arguments):
        construct(table, context, *arguments)
        if context.identity.name in old_servers:
            protections = table._admission._protections
            protections.conflicts_with = partial(conflicts_with_everything, protections)

    monkeypatch.setattr(RequestTable, "__init__", construct_old_or_new)


@pytest.mark.parametrize("old_servers", [(), ("s3",), ("s1", "s2")], ids=["new", "one old", "two old"])
@pytest.mark.parametrize("seed", range(repetitions(1)))
def test_concurrent_name_claims_across_elections_violate_no_invariant(small_limits, monkeypatch, seed, old_servers):
    hold_every_write_on(monkeypatch, old_servers)
    cluster, code_hashes = run_rush(seed)
    kinds = [entry.body.kind for entry in cluster.checkers.entries.values() if isinstance(entry.body, Command)]
    assert cluster.checkers.coordinators > 2
    assert kinds.count("protect") > 20
    assert broken_rules(cluster.checkers.entries, code_hashes) == set()


def ignore_pending_in(limit):
    """Return a `limit_refusal` that counts the pending names for only one of the two limits."""
    original = protected_names.Owners.limit_refusal

    def limit_refusal(owners, source, pending_machines=()):
        if limit == "computer":
            return original(owners, source, ["elsewhere"] * len(pending_machines))
        return original(owners, source, [machine for machine in pending_machines if machine == source])

    return limit_refusal


def never(*_arguments):
    return False


MUTANTS = {
    "author": (PendingProtections, "_is_author_pending", never, "ownership", 1),
    "receiver": (PendingProtections, "_is_receiver_pending", never, "privacy", 1),
    "lookalike": (PendingProtections, "_resembles_pending_name", never, "lookalike", 0),
    "computer limit": (protected_names.Owners, "limit_refusal", ignore_pending_in("computer"), "computer limit", 0),
    "total limit": (protected_names.Owners, "limit_refusal", ignore_pending_in("total"), "total limit", 1),
    "inherited": (TeacherDecisions, "_find_last_unapplied", never, "ownership", 0),
}
"""For each conflict rule: how to remove it, what then breaks, and the first seed that shows this."""


@pytest.mark.parametrize("mutant", MUTANTS)
def test_disabling_any_name_conflict_check_causes_an_invariant_violation(
    small_limits, monkeypatch, mutant, record_property
):
    owner, name, replacement, guarantee, first_seed = MUTANTS[mutant]
    monkeypatch.setattr(owner, name, replacement)
    seed = next((seed for seed in range(first_seed, first_seed + 100) if guarantee in rules_broken_by(seed)), None)
    assert seed is not None
    if seed > first_seed:
        record_property(mutant, f"set its first seed in MUTANTS to {seed}")


def rules_broken_by_taking_a_name_back():
    """A computer at its limit loses a name. It takes that one back, and protects another at the same moment."""
    cluster = SeededCluster(0, 3, profile=SLOW_CLASSROOM)
    owner, rival, teacher = Student(cluster, 0), Student(cluster, 1), Teacher(cluster)
    owner.stopped = rival.stopped = teacher.stopped = True
    cluster.start()
    for client, service, users in [
        (owner, "protect", ["ana", "bia"]),
        (rival, "claim", ["ana"]),
        (teacher, "moderate", [""]),
        (owner, "protect", ["ana", "caio"]),
    ]:
        for user in users:
            client.ask(service, {"user": user, "name_code": client.code} if user else {"action": "admit"})
        cluster.scheduler.run_until(cluster.scheduler.now + 3)
    assert owner.operations[-2].code == "ok"
    return broken_rules(cluster.checkers.entries, {})


def test_name_being_reclaimed_counts_towards_the_per_computer_name_limit(small_limits, monkeypatch):
    assert rules_broken_by_taking_a_name_back() == set()
    monkeypatch.setattr(PendingProtections, "_may_change_hands", never)
    assert rules_broken_by_taking_a_name_back() == {"computer limit"}


def seconds_to_log_in(service, *, machines):
    """Return how long the slowest of 100 simultaneous logins takes, and the number of successful ones."""
    cluster = SeededCluster(0, 3, profile=SLOW_CLASSROOM)
    phones = [SessionClient(cluster, f"c{number}", 1, f"10.0.3.{number % machines}") for number in range(100)]
    cluster.start()
    cluster.scheduler.run_until(4.0)
    for number, phone in enumerate(phones):
        phone.stopped = True
        phone.ask(service, {"user": f"aluno{number}"} | ({"name_code": new_code()} if service == "protect" else {}))
    cluster.scheduler.run_until(20.0)
    logins = [phone.operations[0] for phone in phones]
    return max(login.ended - login.began for login in logins), [login.code for login in logins].count("ok")


@pytest.mark.parametrize("machines", [100, 1])
def test_mass_login_with_name_protection_takes_less_than_twice_as_long_as_without(machines):
    unprotected_seconds, _count = seconds_to_log_in("login", machines=machines)
    seconds, count = seconds_to_log_in("protect", machines=machines)
    assert count == 100
    assert seconds < 2 * unprotected_seconds  # virtual time
