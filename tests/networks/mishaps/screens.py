"""Compares what the screens say with a probe of the lab.

The probe asks each server from its own machine, so no firewall is in its way. It runs before and after the screens are
read. The first machine's screens are judged by the predicates of `tests.screens`; the JSON of `coreto status` is
compared here, also that of another machine.
"""

import re
from collections.abc import Mapping
from types import MappingProxyType
from typing import NamedTuple

from tests.networks.mishaps.machines import BROKER_PORT, eventually
from tests.networks.mishaps.model import USER, votes
from tests.screens import truth
from tests.screens.oracle import answer_statements, judge

TRUTH = "every screen tells the truth"
PROXY_PORT, PROBE_CHANNEL, PROBE_TRIES = 5558, "probe", 3
FIRST_MACHINE_LINE = re.compile(r"The first machine .*")


class Truth(NamedTuple):
    coordinator: str
    """The server that has stored the probe's message, or an empty string."""
    commit: int
    last: dict
    """The last entry of each server that answers."""
    working: frozenset
    """The servers that hear a coordinator."""
    publishes: bool
    """Whether a subscriber of the proxy has got that message."""
    epoch: int = 0


class Screen(NamedTuple):
    name: str
    text: str
    coordinator: str | None = None
    """None if the screen does not say."""
    states: Mapping = MappingProxyType({})
    behind: Mapping = MappingProxyType({})
    says_all_is_well: bool = False
    is_unknown: bool = False


def probe(lab):
    coordinator = lab.coordinator() or {}
    is_stored, publishes = _publish(lab, coordinator) if coordinator else (False, False)
    statuses = lab.statuses()
    return Truth(
        coordinator["name"] if is_stored else "",
        coordinator.get("commit", 0),
        {name: status.get("last", 0) for name, status in statuses.items()},
        frozenset(name for name, status in statuses.items() if votes(status)),
        publishes,
        coordinator.get("epoch", 0),
    )


def _publish(lab, coordinator):
    """Return whether a message is stored, and whether it reaches a subscriber."""
    machine, address = lab.places[coordinator["name"]], coordinator["address"]
    machine.ask(address, "channel", channel=PROBE_CHANNEL)
    with lab.first.subscriber(PROXY_PORT, PROBE_CHANNEL) as subscriber:
        for _ in range(PROBE_TRIES):  # the subscription needs a moment to reach the servers
            if machine.ask(address, "publish", user=USER, channel=PROBE_CHANNEL, message="probe").get("status") != "OK":
                return False, False
            if subscriber.poll(700):
                return True, True
    return True, False


def read_screens(lab):
    """Return /status, and `coreto status` on the first machine and on another."""
    typed = lab.first.type("/status")
    coordinator = (typed.get("facts") or {}).get("coordinator")
    screens = [_table("/status", typed.get("title", ""), coordinator, typed.get("rows", ()), says_all_is_well=False)]
    queries = [(lab.first, "--data", lab.first.data)]
    if lab.codes:  # the cluster is open
        visitor = [machine for machine in lab.machines.values() if machine is not lab.first][-1]
        queries.append((visitor, "--host", lab.first.address))
    for machine, *flags in queries:
        status, data = machine.query("status", *flags)
        name, text = f"`coreto status` on {machine.name}", " ".join(data.get("problems", ()))
        screens.append(_table(name, text, data.get("coordinator"), data.get("servers", ()), status == 0))
    return screens


def _table(name, text, coordinator, servers, says_all_is_well):
    states = {server["name"]: server["state"] for server in servers if "state" in server}
    behind = {server["name"]: server["behind"] for server in servers if isinstance(server.get("behind"), int)}
    is_unknown = "unknown" in states.values()
    return Screen(name, text, coordinator or None, states, behind, says_all_is_well, is_unknown=is_unknown)


def read_statements(lab):
    """Return what the web interface and the prompt of the first machine say."""
    lines = ["/status", "/why coordinator"]
    answers = [said for line in lines for said in answer_statements(line, lab.first.type(line))]
    return [*answers, *lab.first.read_page()]


def _can_write(lab):
    if any(machine.is_full for machine in lab.members):  # a write would stop a server
        return None
    brokers = lab.first.listeners([BROKER_PORT]) if lab.coordinator() else []
    return any(lab.first.ask(broker, "login", user=USER).get("status") == "sucesso" for broker in brokers[:1])


def whole_truth(lab):
    first, statuses = lab.first, lab.statuses()
    report, info = first.ask_supervisor(lambda control: (control.in_force(), control.info()))
    answers = first.ask_all({name: (status["address"], "status") for name, status in statuses.items()})
    reachable = {name for name, status in answers.items() if status.get("name") == name}
    programs = {role.name: role.state for role in report.roles}
    has_trouble = any(one.is_full or one.is_slow or one.leases or one.has_firewall for one in lab.members)
    return truth.Truth(
        statuses,
        truth.voters_of(statuses, frozenset(lab.voters)),
        frozenset(reachable | truth.ROLES & programs.keys()),
        programs,
        truth.injected_faults(report),
        frozenset(info.get("resting", ())),
        is_stored=_can_write(lab),
        is_disturbed=has_trouble,
    )


def false_figures(screen, before, after, known_last):
    """Yield the statements that are false at any time. `known_last`: how far each server is known to have got."""
    is_stable = before.coordinator and (before.coordinator, before.epoch) == (after.coordinator, after.epoch)
    if is_stable and screen.coordinator not in (None, after.coordinator):
        yield f"names the coordinator {screen.coordinator}, but it is {after.coordinator}"
    if whole := re.search(r"All \d+ have the whole log", screen.text):
        lacking = [name for name in known_last if known_last[name] < before.commit and name in after.last]
        if is_stable and lacking:
            yield f"says '{whole[0]}', but {lacking} lack committed entries"
    for name, behind in screen.behind.items():
        lacks_at_most = max(after.last.values(), default=0) - before.last.get(name, known_last.get(name, 0))
        # The coordinator knows an entry to be copied only from the reply, which a fault may have stopped.
        if is_stable and behind and behind > lacks_at_most + PROBE_TRIES + 2 and name not in after.last:
            yield f"says that {name} lacks {behind} entries, but it lacks at most {lacks_at_most}"


def false_states(screen, before, after, voters):
    """Yield the statements that are false once the faults have stood for `NOTICE_SECONDS`."""
    has_coordinator = before.coordinator and after.coordinator  # without one, a server that runs is just alive
    # A machine that reaches only a minority can't know of a coordinator elsewhere, and says so for all its servers.
    admits_no_quorum = "no quorum" in screen.text and screen.coordinator is None
    for name in sorted(voters - before.working - after.working):
        if has_coordinator and screen.states.get(name) == "alive" and not admits_no_quorum:
            yield f"calls {name} alive, but it hears no coordinator"
    if screen.says_all_is_well or "the whole log" in screen.text:
        if not before.coordinator and not after.coordinator:
            yield "says that all is well, but nobody can write"
        elif has_coordinator and not (before.publishes or after.publishes):
            yield "says that all is well, but subscribers get nothing"
    if has_coordinator and re.search(r"[Nn]obody can write|no coordinator at", screen.text):
        yield f"says '{screen.text}', but {after.coordinator} stores messages"


def _outdated_windows(lab):
    for machine in lab.members if not lab.is_cut else ():
        last_line = "".join(FIRST_MACHINE_LINE.findall(machine.unread)[-1:])
        is_alarmed = machine.runs and "is unreachable" in last_line and lab.first.address in last_line
        has_current_code = f"--join {machine.join_code}" in lab.codes
        is_slow = machine.is_slow or lab.first.is_slow  # then the answers may really stay out
        if is_alarmed and has_current_code and not is_slow and lab.statuses().get(machine.name, {}).get("quorum"):
            yield f"the window of {machine.name} still says that the first machine is not responding"


def compare_screens(lab):
    """Add to `lab.false_statements`. Read the screens until they are true and know the state, or their time is up."""
    if not lab.compares_screens or not lab.has_teacher:
        return
    false_statements, screens, unknown = [], [], []

    def are_settled():
        truths = [whole_truth(lab)]
        statements = read_statements(lab)
        truths.append(whole_truth(lab))
        lab.counts["(statements judged)"] += len(set(statements))
        false_statements[:] = judge(statements, truths)
        if any(machine.is_full for machine in lab.members):  # the probe's writes would stop further servers
            return not false_statements
        before, screens[:], after = probe(lab), read_screens(lab), probe(lab)
        lab.known_last |= after.last
        known_last = {name: lab.known_last[name] for name in (lab.voters - lab.wiped) & lab.known_last.keys()}
        false_statements.extend(_outdated_windows(lab))
        for screen in screens:
            _record(lab, [f"{screen.name} {said}" for said in false_figures(screen, before, after, known_last)])
            false_statements.extend(f"{screen.name} {said}" for said in false_states(screen, before, after, voters))
        unknown[:] = [one.name for one in screens if one.is_unknown and before.coordinator and after.coordinator]
        return not false_statements and not unknown

    voters = lab.voters - lab.wiped
    if not eventually(are_settled, lab.notice_seconds):
        are_settled()  # this reading begins after the time is up
    _record(lab, false_statements)
    lab.counts["(screens compared)"] += len(screens)
    lab.counts["(screens that said that all is well)"] += sum(screen.says_all_is_well for screen in screens)
    lab.counts.update(f"(state still unknown, although a majority works: {name})" for name in unknown)
    for name in unknown:
        lab.first.note(f": UNKNOWN: {name}")


def _record(lab, false_statements):
    lab.false_statements += false_statements
    for statement in false_statements:
        lab.first.note(f": FALSE: {statement}")
