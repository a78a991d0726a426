"""Predicates for what the screens say on whether the chat works, who coordinates, and how many servers take part.

A predicate gets the truth, the server that the text stands beside, and the groups of its pattern. A pattern matches
at the start of a sentence. All other text is not judged.
"""

import itertools
import re
from typing import NamedTuple

from tests.screens.truth import ROLES

CLAIMS = []
PARTS = {
    "NAMES": r"([\w-]+(?:(?:, | and )[\w-]+)*)",
    "NAME": r"([\w-]+)",
    "COUNT": r"(\d+)",
    "EPOCH": r"(\d+)(?:\.([\w-]+))?",
    "NOUN": "(?:servers|voters)",
}


class Claim(NamedTuple):
    pattern: re.Pattern
    views: re.Pattern
    holds: object


def claim(*patterns, views=""):
    """Register a predicate. With `views`, only for the views that match it."""

    def register(holds):
        for pattern in patterns:
            expanded = re.sub("|".join(PARTS), lambda part: PARTS[part[0]], pattern)
            CLAIMS.append(Claim(re.compile(rf"(?:^|(?<=[.:·] )){expanded}"), re.compile(views), holds))
        return holds

    return register


def claims_in(view, text):
    """Return each claim of a text as a match, with its predicate."""
    return [(match, one.holds) for one in CLAIMS if one.views.search(view) for match in one.pattern.finditer(text)]


def names_in(text):
    return set(re.split(r", ?| and ", text))


def counts_contact(truth, count, total):
    """Whether that many voters work together or, without a coordinator, could."""
    if int(total) != len(truth.voters):
        return False
    if truth.coordinator:
        return len(truth.close) <= int(count) <= len(truth.in_contact)
    answering = truth.voters & truth.reachable
    return int(count) == truth.largest_group(answering - truth.blank_voters or answering) or not truth.can_know


def is_whole(truth):
    has_roles = truth.reachable >= ROLES and not any(truth.is_cut(name, "proxy") for name in truth.voters)
    return truth.in_contact == truth.voters and has_roles and truth.is_stored is not False


def has_no_fault(truth):
    is_linked = not any(truth.has_fault(name, role) for name in truth.voters for role in ROLES)
    is_quiet = truth.can_know and is_linked and not truth.has_conflict
    return is_whole(truth) and truth.close == truth.voters and is_quiet


def lacks_majority(truth):
    """Whether no majority works, and none can be elected at once. Around a cut link, the one server that reaches a
    majority first waits some seconds for each higher rank, and writes are refused meanwhile."""
    usable = truth.voters & truth.statuses.keys() - truth.blank_voters
    is_refused_at_cut = truth.is_stored is False and any(
        truth.is_cut(*pair) for pair in itertools.combinations(usable, 2)
    )
    cannot_elect = truth.largest_group(usable) < truth.majority or is_refused_at_cut
    return not truth.coordinator and (cannot_elect or not truth.can_know)


def lacks_majority_here(truth):
    return lacks_majority(truth) or len(truth.voters & truth.reachable) < truth.majority


def survives(truth, failures):
    running = truth.voters & truth.statuses.keys() - truth.blank_voters
    groups = itertools.combinations(running, max(0, len(running) - failures))
    return all(truth.largest_group(names) >= truth.majority for names in groups)


# Whether the chat works.


@claim("The chat works: COUNT of COUNT NOUN (?:are responding|are a majority)")
def _works(truth, _subject, count, total):
    return bool(truth.coordinator) and truth.is_stored is not False and counts_contact(truth, count, total)


@claim("The chat works: its only voter is a majority")
def _works_alone(truth, subject):
    return _works(truth, subject, 1, 1)


@claim("The chat works only for Coreto's own clients")
def _works_for_own_clients(truth, _subject):
    lacks_proxy = "proxy" not in truth.reachable or truth.is_cut(truth.coordinator, "proxy")
    return _broker_fails(truth) or (bool(truth.coordinator) and lacks_proxy)


@claim("Messages sent through the broker are failing")
def _broker_fails(truth, _subject=""):
    return bool(truth.coordinator) and (truth.is_stored is False or not truth.can_know)


@claim("The chat works slowly")
def _works_slowly(truth, _subject):
    return bool(truth.coordinator) and any(
        code in ("slow_disk", "delay", "reorder", "drop") for code, *_rest in truth.faults
    )


@claim("The chat is stalling")
def _stalls(truth, _subject):
    return any(code == "slow_disk" for code, *_rest in truth.faults) and not truth.is_stored


@claim("The chat is on hold")
def _elects(truth, _subject=""):
    return not truth.coordinator and truth.largest_group(truth.voters & truth.statuses.keys()) >= truth.majority


@claim("The chat has stopped(?! here)")
def _has_stopped(truth, _subject):
    return lacks_majority(truth)


@claim("The chat has stopped here", "no quorum")
def _has_stopped_here(truth, _subject):
    return lacks_majority_here(truth)


@claim("The chat's status is unknown")
def _is_unknown(truth, _subject=""):
    return not truth.can_know or not truth.voters & truth.reachable


CONDITIONS = {
    "Healthy": is_whole,
    "Degraded": lambda truth: bool(truth.coordinator) and not has_no_fault(truth),
    "Electing": _elects,
    "Starting": _elects,
    "No majority": lacks_majority_here,
    "No broker": _broker_fails,
    "Broker cut off": _broker_fails,
    "No response": _is_unknown,
    "Checking": lambda truth: not truth.can_know,
    "No contact": lambda truth: not truth.is_running,
}


@claim(f"({'|'.join(CONDITIONS)})(?: · COUNT of COUNT)?$", views="condition")
def has_condition(truth, _subject, condition, count, total):
    is_counted_here = condition == "No majority" and count and int(count) == len(truth.voters & truth.reachable)
    is_count_right = count is None or counts_contact(truth, count, total) or (is_counted_here and truth.is_disturbed)
    return CONDITIONS[condition](truth) and is_count_right


# Who coordinates.


@claim("NAME is (?:still )?the coordinator(?: now)?, in epoch EPOCH", "NAME coordinates epoch EPOCH")
def _coordinates_epoch(truth, _subject, name, number, owner):
    return (name, int(number), owner or name) == (truth.coordinator, truth.epoch, truth.coordinator)


@claim("NAME is the coordinator\\.", "The coordinator is NAME\\.")
@claim("coordinator NAME", views="status line")
def _coordinates(truth, _subject, name):
    return name == truth.coordinator


@claim("There is no coordinator(?: now)?\\.")
def _has_no_coordinator(truth, _subject):
    return not truth.coordinator


@claim("coordinator$", views="role")
def _claims_to_coordinate(truth, subject):
    return truth.statuses.get(subject, {}).get("role") == "coordinator" or not truth.can_know


# The counts.


@claim(r"It (?:can survive losing|keeps a majority if) any (one|\d+) of (?:them|its)")
def _has_spares(truth, _subject, count):
    return survives(truth, 1 if count == "one" else int(count))


@claim("One (?:more )?failure will stop it")
def _has_no_spare(truth, _subject):
    return len(truth.close) <= truth.majority


@claim("A majority requires COUNT of COUNT NOUN")
def _is_majority(truth, _subject, majority, total):
    return (int(majority), int(total)) == (truth.majority, len(truth.voters))


@claim("A majority requires \\d+ of COUNT NOUN, but the largest connected group has COUNT")
def _is_largest_group(truth, _subject, total, count):
    return counts_contact(truth, count, total)


@claim("COUNT/COUNT in contact")
def _are_in_contact(truth, _subject, count, total):
    return counts_contact(truth, count, total)


@claim("COUNT of COUNT NOUN are alive", "COUNT/COUNT alive")
def _are_alive(truth, _subject, count, total):
    is_count_right = int(count) == len(truth.voters & truth.statuses.keys()) or not truth.can_know
    return int(total) == len(truth.voters) and is_count_right


@claim("\\(draws NAMES\\)")
def _draws_all_voters(truth, _subject, names):
    return truth.voters <= names_in(names) and truth.removed.isdisjoint(names_in(names))
