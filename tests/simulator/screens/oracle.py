"""Compares what /status says with the truth of a virtual cluster.

A seed breaks and mends a few things, and then lets the faults stand for 30 s. Three prompts type /status: the
teacher's, one on another machine, and one that reaches only the broker. After the 30 s every statement must be true.
Before that, a named coordinator and a claim of the whole log must have been true at some moment of the command.

    python -m tests.simulator.screens.oracle FIRST_SEED LAST_SEED
"""

import sys
from collections import Counter

from coreto.texts import speaking
from tests.simulator.screens.prompt import Prompt
from tests.simulator.screens.world import ROLES, SAMPLE_SECONDS, World

STANDING_SECONDS = 30.0
IN_FLIGHT_MAX = 4
"""Entries that a voter may have stored without having confirmed them."""


def run(seed, counts, steps=()):
    """Return the false statements of one seed, and add to `counts`. `steps`, such as `kill s1`, replace its own."""
    world = World(seed)
    prompts = [
        Prompt(world, "teacher", has_supervisor=True, has_ports=True),
        Prompt(world, "student", has_supervisor=False, has_ports=True),
        Prompt(world, "behind a firewall", has_supervisor=False, has_ports=False),
    ]
    for _write in range(2 * IN_FLIGHT_MAX):
        world.write()
    for prompt in prompts:
        prompt.refresh()
    findings = []
    for step in steps or [""] * world.random.randint(1, 4):
        world.step(step)
        world.wait(world.random.choice([0.0, 0.5, 3.0]))
        prompt = world.random.choice(prompts)
        health, truths = _type_status(world, prompt)
        findings += [f"{prompt.name}, early: {text}" for text in _false_at_once(health, truths)]
        world.write()
    world.wait(STANDING_SECONDS)
    for prompt in prompts:
        health, truths = _type_status(world, prompt)
        false = [*_false_at_once(health, truths), *_false_voters(world, prompt, health, truths)]
        false += _false_verdict(world, health.verdict, health, truths)
        findings += [f"{prompt.name}: {text} ({health.verdict})" for text in false]
        is_unknown = "state unknown" in health.verdict or any(server.state == "unknown" for server in health.servers)
        has_majority = all(truth.coordinator for truth in truths) and (prompt.has_ports or world.write())
        counts["screens"] += 1
        counts["screens with a reachable majority"] += has_majority
        counts[f"unknown {'with' if has_majority else 'without'} a reachable majority"] += is_unknown
        if is_unknown and has_majority:
            counts[f"unknown with a reachable majority, {prompt.name}"] += 1
    return [f"seed {seed} after {', '.join(world.steps)}: {finding}" for finding in findings]


def _type_status(world, prompt):
    """Return what the prompt shows, and the truths while it was asking."""
    truths = []
    is_asking = True

    def sample():
        if is_asking:
            truths.append(world.truth())
            world.scheduler.after(SAMPLE_SECONDS, sample)

    sample()
    health = prompt.status()
    is_asking = False
    return health, [*truths, world.truth()]


def _false_at_once(health, truths):
    if health.coordinator and not any(truth.coordinator == health.coordinator for truth in truths):
        yield f"coordinator: {health.coordinator} is not"
    if "the whole log" in health.verdict and all(not truth.behind or any(truth.behind.values()) for truth in truths):
        yield f"whole log: the disks lack {truths[-1].behind}"


def _false_voters(world, prompt, health, truths):
    processes = world.processes()
    for server in health.servers:
        name = server.name
        was_in_contact = any(name in truth.in_contact for truth in truths)
        was_out_of_contact = any(name not in truth.in_contact for truth in truths)
        is_askable = prompt.has_ports and name in world.serving()
        is_true = {
            "alive": was_in_contact if health.coordinator else world.runs(name),
            "cut_off": world.runs(name) and was_out_of_contact,
            "down": processes[name] == "killed",
            "unresponsive": was_out_of_contact and not is_askable,
            "killed": processes[name] == "killed",
            "paused": processes[name] == "paused",
            "unknown": True,
        }[server.state]
        if not is_true:
            yield f"voter: {name} is not {server.state}"
        lacks = [truth.behind[name] for truth in truths if truth.behind]
        if server.behind is not None and lacks and not min(lacks) <= server.behind <= max(lacks) + IN_FLIGHT_MAX:
            yield f"missing entries: {name} lacks {lacks[-1]}, and not {server.behind}"


def _false_verdict(world, text, health, truths):
    is_steady = len({truth.coordinator for truth in truths}) == 1
    can_write = world.write()
    is_steady = is_steady and world.truth().coordinator == truths[-1].coordinator
    if is_steady and can_write and any(words in text for words in ("no quorum", "No server", "the broker")):
        yield "refusal: a write through the broker succeeds"
    promises_writes = not health.problems or "The chat works: " in text
    if is_steady and promises_writes and not can_write and "broker" not in text and "no quorum" not in text:
        yield "service: a write through the broker fails"
    if "electing" in text and (not world.could_elect() or all(truth.coordinator for truth in truths)):
        yield "election: there is none"
    for role in ROLES:
        if f"the {role} is not responding" in text and world.runs(role):
            yield f"role: the {role} answers"
    for role in ("reference", "proxy"):
        for name in world.names:
            is_named = name in text.partition(f"The {role} is cut off from ")[2].partition(":")[0]
            if is_named and world.reaches(name, role):
                yield f"link: {name} reaches the {role}"
            if not health.problems and not world.reaches(name, role):
                yield f"healthy: {name} does not reach the {role}"
    if not health.problems and not all(map(world.runs, (*world.names, *ROLES))):
        yield "healthy: a program is stopped"


def campaign(seeds, steps=()):
    """Return the false statements of these seeds, and how often the state was unknown."""
    counts = Counter()
    with speaking("en"):
        return [finding for seed in seeds for finding in run(seed, counts, steps)], counts


if __name__ == "__main__":
    false_statements, totals = campaign(range(int(sys.argv[1]), int(sys.argv[2]) + 1))
    print(*false_statements, f"false statements: {len(false_statements)}", sep="\n")
    print(*(f"{name}: {count}" for name, count in sorted(totals.items())), sep="\n")
    sys.exit(bool(false_statements))
