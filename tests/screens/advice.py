"""Runs the commands that the screens advise, as printed, and checks the effect that each promises."""

import re

ADVISED = re.compile(r"(?:[Tt]ype|Break it:|,) (/[a-z-]+(?: (?!to\b|again\b|there\b|here\b|and\b)[\w,-]*\w)*)")
CHANGING_COMMANDS = ("/restart", "/resume", "/promote", "/remove", "/announce", "/kill", "/heal")


def advised_commands(text):
    return [line for line in ADVISED.findall(text) if line.split()[0] in CHANGING_COMMANDS]


def promised_effect(line, before):
    """Return a test of a later truth."""
    command, _space, argument = line.partition(" ")
    names = set(argument.split(","))
    if argument == "all":
        names = set(before.programs)
    elif argument == "coordinator":
        names = {before.coordinator} - {""}  # the start's advice may be followed after the majority is lost
    match command:
        case "/restart" | "/resume":  # a fault that was injected before may strike again
            return lambda truth: all(not truth.is_stopped(name) or before.has_fault(name) for name in names)
        case "/promote":
            return lambda truth: names <= truth.voters - truth.blank_voters or not _is_sound(before, names)
        case "/remove":
            is_possible = 2 * len(before.close - names) > len(before.voters - names) and before.can_know
            return lambda truth: names.isdisjoint(truth.voters) or not is_possible
        case "/announce":
            return lambda truth: not truth.statuses.get(argument, {}).get("conflict") or not _is_sound(before, names)
        case "/kill":
            return lambda truth: names <= before.voters and all(map(truth.is_stopped, names))
        case _:
            return lambda truth: not any(source for _code, source, _target, _kind in truth.faults)


def _is_sound(truth, names):
    """Whether the cluster can do what needs a majority, and the proxy."""
    return (
        truth.coordinator and truth.close == truth.voters and not truth.faults and names | {"proxy"} <= truth.reachable
    )
