"""A predicate for each sentence and label with which a screen describes the present of a cluster.

A text is read from its start, one known phrase after the other. A sentence without a predicate is a
failure too. A predicate gets the truth, the server or side that the text stands beside, and the groups of its pattern.
"""

import itertools
import re
from functools import cache
from typing import NamedTuple

from coreto.views.event_descriptions import SENTENCES
from tests.screens.truth import ROLES

CLAIMS = []
PARTS = {
    "NAMES": r"([\w-]+(?:(?:, | and )[\w-]+)*)",
    "NAME": r"([\w-]+)",
    "COUNT": r"(\d+)",
    "EPOCH": r"(\d+)(?:\.([\w-]+))?",
    "NOUN": "(?:servers|voters)",
    "TIME": r"[\d:]+",
}


class Claim(NamedTuple):
    pattern: re.Pattern
    views: re.Pattern
    holds: object


def claim(*patterns, views=""):
    """Register a predicate. With `views`, only for the views that match it; these are tried first."""

    def register(holds):
        for pattern in patterns:
            expanded = re.sub("|".join(PARTS), lambda part: PARTS[part[0]], pattern)
            compiled = re.compile(rf"(?:{expanded})(?:[.:;]* · |[.:;]+ ?| |$)", re.IGNORECASE)
            CLAIMS.insert(0 if views else len(CLAIMS), Claim(compiled, re.compile(views), holds))
        return holds

    return register


def no_claim(*patterns, views=""):
    """Register phrases that say nothing about the present."""
    claim(*patterns, views=views)(None)


@cache
def phrases_of(view, text):
    """Return each phrase of a text as a match with its predicate, or as a string if it has none."""
    phrases = []
    while text:
        candidates = ((claim.pattern.match(text), claim) for claim in CLAIMS if claim.views.search(view))
        match, found = max(((m, claim) for m, claim in candidates if m), key=lambda pair: pair[0].end(), default=(0, 0))
        if match:
            phrases.append((match, found.holds))
            text = text[match.end() :]
        else:
            sentence, _stop, text = text.partition(". ")
            phrases.append((sentence, None))
    return phrases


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
    """Whether no majority works, and none can be elected."""
    usable = truth.voters & truth.statuses.keys() - truth.blank_voters
    return not truth.coordinator and (truth.largest_group(usable) < truth.majority or not truth.can_know)


def lacks_majority_here(truth):
    return lacks_majority(truth) or len(truth.voters & truth.reachable) < truth.majority


def survives(truth, failures):
    running = truth.voters & truth.statuses.keys() - truth.blank_voters
    groups = itertools.combinations(running, max(0, len(running) - failures))
    return all(truth.largest_group(names) >= truth.majority for names in groups)


def has_state(truth, name, state):
    """Whether a word for the state of a program is true."""
    runs = name in truth.statuses or (name in ROLES and not truth.is_stopped(name))
    is_voter = name in truth.voters
    match state.lower():
        case "alive":
            return runs and (not is_voter or not truth.coordinator or name in truth.in_contact | truth.blank_voters)
        case "running":
            return runs or (truth.programs.get(name) == "running" and not truth.can_know)
        case "killed" | "paused":
            return truth.programs.get(name) == state
        case "down":
            return truth.programs.get(name) in ("killed", "down") or name in truth.reasons
        case "cut off":
            is_apart = name not in truth.close if is_voter else truth.has_fault(name) or truth.is_disturbed
            has_cause = runs and any(source for _code, source, _target, _kind in truth.faults)
            return (has_cause or not truth.can_know) and not truth.is_stopped(name) and is_apart
        case "not answering":
            is_unexplained = not truth.is_stopped(name) and name not in truth.reasons
            return is_unexplained and (name not in truth.reachable or not truth.can_know) and name not in truth.removed
        case _:
            return not truth.can_know


STATE = "(alive|killed|paused|down|cut off|not answering|unknown)"

# Whether the chat works.


@claim("The chat works: COUNT of COUNT NOUN are a majority")
def _works(truth, _subject, count, total):
    return bool(truth.coordinator) and truth.is_stored is not False and counts_contact(truth, count, total)


@claim("The chat works: all COUNT NOUN are in contact, and COUNT are a majority")
def _works_with_all(truth, subject, total, majority):
    return _works(truth, subject, total, total) and int(majority) == truth.majority


claim("The chat works: its only voter is a majority")(lambda truth, subject: _works(truth, subject, 1, 1))
claim(r"It survives the loss of any (one|\d+) of them")(
    lambda truth, _subject, count: survives(truth, 1 if count == "one" else int(count))
)
claim("One (?:more )?failure can stop it")(
    lambda truth, _subject: not survives(truth, 1) or truth.close != truth.voters
)
claim("One (?:more )?failure stops it")(lambda truth, _subject: len(truth.close) <= truth.majority)


@claim(
    "The chat works only for Coreto's own clients: the broker (?:does not answer|gets no answer from the servers)",
    "the broker (?:does not answer|gets no answer from the servers): only Coreto's own clients can write",
    "The chat fails here: \\d+ of \\d+ NOUN are a majority, but out of the broker's reach",
    "the broker reaches no majority of the servers: messages that go through it may fail",
)
def _broker_fails(truth, _subject):
    return bool(truth.coordinator) and (truth.is_stored is False or not truth.can_know)


@claim("The chat stalls: every majority needs a slow disk \\(NAMES\\), so messages may time out")
def _stalls(truth, _subject, names):
    return all(("slow_disk", "", name, "") in truth.faults for name in names_in(names)) and not truth.is_stored


claim("every majority needs a slow disk: messages may time out")(lambda truth, _subject: not truth.is_stored)


@claim(
    "The chat waits: the servers are electing a coordinator",
    "no coordinator: the servers are electing one, and new messages wait for it",
    "The cluster is starting: the servers are electing a coordinator",
)
def _elects(truth, _subject):
    return not truth.coordinator and truth.largest_group(truth.voters & truth.statuses.keys()) >= truth.majority


@claim(
    "The chat has stopped(?:: no quorum)?",
    "no quorum",
    "no quorum: too few voters are in contact and have their data; new messages are refused",
    "no quorum: the servers that can reach each other are not a majority; new messages are refused",
    "The servers that can reach each other are not a majority, so nothing was stored",
    "Writing is refused: a ✓ needs \\d+ disks, but could get (?:only \\d+|fewer)",
)
def _has_stopped(truth, _subject):
    return lacks_majority_here(truth)


@claim(
    "The chat has stopped: no quorum\\. A majority is COUNT of COUNT NOUN, but the largest group in contact has COUNT"
)
def _has_no_majority(truth, _subject, majority, total, count):
    return lacks_majority(truth) and int(majority) == truth.majority and counts_contact(truth, count, total)


@claim("The chat has stopped: no quorum\\. A majority is COUNT of COUNT NOUN, but too few reach each other")
def _too_few_in_contact(truth, _subject, majority, total):
    return lacks_majority(truth) and (int(majority), int(total)) == (truth.majority, len(truth.voters))


@claim(
    "The chat has stopped here: no quorum\\. A majority is \\d+ of (?=\\d+ NOUN, but this machine reaches only "
    "(\\d+))COUNT[^.]*",
    "no quorum: COUNT of COUNT servers reachable, new messages are refused",
)
def _reaches_no_majority(truth, _subject, count, total):
    is_count_right = int(count) == len(truth.voters & truth.reachable) or truth.is_disturbed or bool(truth.faults)
    return lacks_majority_here(truth) and is_count_right and int(total) == len(truth.voters)


@claim(
    "If only the network has failed, the others may be storing messages",
    "If only the network has failed, [\\w, -]+ may be storing messages without the rest",
)
def _others_may_work(truth, _subject):
    unexplained = {name for name in truth.voters - truth.reachable if not truth.is_stopped(name)}
    return len(unexplained) >= truth.majority or bool(truth.faults and not truth.can_know)


@claim("(?:The chat has stopped: )?no server is running")
def _no_server(truth, _subject):
    return all(map(truth.is_stopped, truth.voters))


claim("No server is running here")(
    lambda truth, _subject: all(map(truth.is_stopped, truth.voters & truth.programs.keys()))
)


@claim(
    "(?:It is not known whether the chat works|state unknown): no majority of the servers has answered in time",
    "No majority of the servers has confirmed a coordinator in time",
    "The state of [\\w-]+ is not known here",
)
def is_unknown(truth, _subject):
    return not truth.can_know


@claim(
    "(?:It is not known whether the chat works: )?no server answers",
    "The broker answers, but it gets no answer from a server",
)
def _is_silent(truth, _subject):
    return not truth.voters & truth.reachable or not truth.can_know


@claim("(?:no quorum: )?NAMES came back without (?:its|their) data(?:, and there is no coordinator to copy it from)?")
def _lost_data(truth, _subject, names):
    return not truth.coordinator and (names_in(names) <= truth.blank_voters or not names_in(names) <= truth.reachable)


CONDITIONS = {
    "Healthy": is_whole,
    "Degraded": lambda truth: bool(truth.coordinator) and not has_no_fault(truth),
    "Electing": lambda truth: _elects(truth, ""),
    "Starting": lambda truth: _elects(truth, ""),
    "No majority": lacks_majority_here,
    "No broker": lambda truth: _broker_fails(truth, ""),
    "Broker cut off": lambda truth: _broker_fails(truth, ""),
    "No answer": lambda truth: not truth.is_running or _is_silent(truth, ""),
    "Checking": lambda truth: not truth.can_know,
}


@claim(f"({'|'.join(CONDITIONS)})(?: · COUNT of COUNT)?", views="health|phone")
def has_condition(truth, _subject, condition, count, total):
    is_counted_here = condition == "No majority" and count and int(count) == len(truth.voters & truth.reachable)
    is_count_right = count is None or counts_contact(truth, count, total) or (is_counted_here and truth.is_disturbed)
    return CONDITIONS[condition](truth) and is_count_right


@claim(
    "No contact",
    "No contact with Coreto.*",
    "Past",
    "This picture is the past: .*",
)
def has_no_contact(truth, _subject):
    return not truth.is_running


claim("Live")(lambda truth, _subject: truth.is_running)

# The coordinator.


@claim(
    "NAME is the coordinator(?: now)?, in epoch EPOCH",
    "NAME coordinates epoch EPOCH(?:, with the promises of [\\w, -]+)?",
    "Nothing changed: NAME is still the coordinator, in epoch EPOCH",
)
def coordinates_epoch(truth, _subject, name, number, owner):
    return (name, int(number), owner or name) == (truth.coordinator, truth.epoch, truth.coordinator)


claim("(?!Nobody)NAME coordinates", "The coordinator is NAME", "coordinator NAME")(
    lambda truth, _subject, name: name == truth.coordinator
)
claim("epoch EPOCH")(
    lambda truth, subject, number, owner: (
        truth.statuses.get(owner or subject or truth.coordinator, {}).get("epoch") == int(number)
    )
)
claim("epoch COUNT · NAME", views="spans")(
    lambda truth, _subject, number, name: (
        truth.statuses.get(name, {}).get("epoch") == int(number) and (name == truth.coordinator or not truth.can_know)
    )
)
claim("(s\\d+|lab-\\d+)", views="spans")(lambda truth, _subject, name: name == truth.coordinator)  # a short stretch
claim("Nobody coordinates", "There is no coordinator now", "The servers have no coordinator at the moment")(
    lambda truth, _subject: not truth.coordinator
)
claim("The servers have no coordinator at the moment, and nothing was stored: try again shortly")(
    lambda truth, _subject: not truth.coordinator
)
claim("The servers do not agree on a coordinator: is a majority of them running\\?")(
    lambda truth, _subject: not truth.coordinator
)
claim("Without it, the other voters might elect nobody\\. See /status")(
    lambda truth, _subject: not survives(truth, 1) or truth.close != truth.voters
)
claim("No server (?:in reach coordinates|that this machine reaches is the coordinator now)")(
    lambda truth, _subject: truth.coordinator not in truth.reachable
)
claim("NAMES each believe that they coordinate")(
    lambda truth, _subject, names: all(
        truth.statuses.get(name, {}).get("role") == "coordinator" for name in names_in(names)
    )
)


@claim("NAME (?:has been|was) announced [^.]*(?:\\. Coreto[^.]*)?")
def _is_announced(truth, _subject, name):
    return any(status.get("announced") == name for status in truth.statuses.values())


claim("'NAME' was announced, but a majority elected 'NAME': the announcement changes nothing here")(
    lambda truth, subject, name, elected: _is_announced(truth, subject, name) and elected == truth.coordinator
)
claim("Announced NAME as coordinator to all subscribers")(lambda truth, _subject, _name: not truth.is_stopped("proxy"))

# Single programs.


@claim(
    "NAMES (?:is|are) (down|paused|cut off|running)", "NAME (?:was|is) (killed|running)(?: again)?", f"NAME: {STATE}"
)
def _are_in_state(truth, _subject, names, state):
    return all(has_state(truth, name, state) for name in names_in(names))


@claim(
    "NAMES (?:does|do) not answer",
    "\\? NAME: not answering since TIME",
    "NAME is a voter, but does not answer\\. If its program has ended, run `[^`]*` on its machine, with its --data if "
    "it had one\\. Otherwise check that machine's network",
)
def _do_not_answer(truth, _subject, names):
    return all(has_state(truth, name, "not answering") for name in names_in(names))


claim("NAME is running, but is cut off", "NAME is cut off: it has no contact with the coordinator")(
    lambda truth, _subject, name: has_state(truth, name, "cut off")
)
claim("NAME is (?:back|no longer cut off)", "NAME has resumed")(
    lambda truth, _subject, name: has_state(truth, name, "running")
)
claim(f"NAME has confirmed no copy for [^(]* \\({STATE}\\)")(
    lambda truth, _subject, name, state: has_state(truth, name, state)
)
claim("NAME has stopped by itself: (.*?)(?=\\. When that| What happened|\\.? ?$|\\. The )")(
    lambda truth, _subject, name, reason: has_state(truth, name, "down") and truth.reasons.get(name, "") in reason
)
claim("NAME has no vote, and has stopped")(lambda truth, _subject, name: name in truth.removed)
claim("NAME came back with a blank disk, and votes again only once a coordinator admits it")(_lost_data)
claim("NAME came back with another data folder, or an empty one, and does not vote yet")(
    lambda truth, _subject, name: (
        name in truth.voters
        and (name not in truth.close or name in truth.statuses.get(truth.coordinator, {}).get("learners", ()))
    )
)


@claim(
    "The (broker|proxy|reference) does not answer(?:: only Coreto's own clients get new messages|: no server can join)?"
)
def _role_is_silent(truth, _subject, role):
    return (
        role not in truth.reachable or (truth.has_fault(role) and not truth.can_know) or truth.is_cut(role, "clients")
    )


@claim(
    "The (proxy|reference) is cut off from NAMES(?:: only Coreto's own clients are sure to get new messages|: its "
    "list of servers is incomplete)?"
)
def _role_is_cut_off(truth, _subject, role, names):
    return truth.is_disturbed or all(truth.has_fault(name, role) for name in names_in(names))


claim("The servers reach the (proxy|reference) again")(
    lambda truth, _subject, role: role in truth.reachable and not any(truth.is_cut(name, role) for name in truth.close)
)
claim("The problem has been resolved")(lambda truth, _subject: bool(truth.coordinator) and truth.is_stored is not False)
claim("COUNT of COUNT NOUN are alive now", "COUNT/COUNT alive")(
    lambda truth, _subject, count, total: (
        int(total) == len(truth.voters)
        and (int(count) == len(truth.voters & truth.statuses.keys()) or not truth.can_know)
    )
)
claim("COUNT/COUNT in contact")(lambda truth, _subject, count, total: counts_contact(truth, count, total))
claim(f"\\(?NAME {STATE}[,)]?")(lambda truth, _subject, name, state: has_state(truth, name, state))
claim("Servers: COUNT of \\d+ alive")(
    lambda truth, _subject, count: int(count) == len(truth.statuses) or not truth.can_know
)
claim("clock ([+-]?[\\d.]+) (ms|s)", views="status line")(
    lambda truth, _subject, amount, unit: (
        (unit == "ms" and abs(float(amount)) < 50)
        or truth.is_disturbed
        or any(abs(status["time"] - status["probe_time"]) > 0.03 for status in truth.statuses.values())
    )
)

claim("clock (?:COUNT h )?(?:COUNT min )?(?:\\d+ s )?(ahead|behind)", views="status line")(
    lambda truth, _subject, hours, minutes, way: any(
        abs(
            (status["time"] - status["probe_time"]) / (60 if way == "ahead" else -60)
            - 60 * int(hours or 0)
            - int(minutes or 0)
        )
        < 2
        for status in truth.statuses.values()
    )
)

# The labels beside a server.

LABELS = {"✕ down": "down", "‖ paused": "paused", "✂ cut off": "cut off", "? not answering": "not answering"}
LEARNER_LABELS = {"✕": "down", "‖": "paused", "✂": "cut off", "?": "not answering", None: "running"}


@claim("(?:[\\w-]+ )?(✕ down|‖ paused|✂ cut off|\\? not answering)")
def _has_label(truth, subject, label):
    return has_state(truth, subject, LABELS[label])


@claim("(?:[\\w-]+ )?(?:([✕‖✂?]) )?learner", views="^[^/]")
def _is_learner(truth, subject, sign):
    return (
        subject not in truth.voters and subject not in truth.removed and has_state(truth, subject, LEARNER_LABELS[sign])
    )


@claim(
    "(?:[\\w-]+ )?(coordinator|follower|candidate|elected|starting|external|unknown)",
    views="^(?!status line|/|terminal)",
)
def _has_part(truth, subject, part):
    role = truth.statuses.get(subject, {}).get("role")
    if part in ("unknown", "external", "starting"):
        return role is None if part == "external" else not truth.can_know or not truth.coordinator
    roles = {"follower": ("follower", "learner"), "elected": ("establishing",)}.get(part, (part,))
    return (
        subject in truth.voters
        and (role in roles or not truth.can_know)
        and (has_state(truth, subject, "alive") or not truth.can_know)
    )


@claim(f"(coordinator|voter|learner|candidate|external|None) {STATE}", views="^/")
def _has_row(truth, subject, part, state):
    is_member = {
        "coordinator": subject == truth.coordinator,
        "learner": subject not in truth.voters | truth.removed,
        "external": subject not in truth.statuses,
        "None": True,
    }
    return is_member.get(part, subject in truth.voters) and has_state(truth, subject, state)


@claim("\\(draws NAMES\\)")
def _draws_all(truth, _subject, names):
    drawn = names_in(names)
    return (
        truth.voters | (truth.learners & truth.reachable & truth.programs.keys()) <= drawn and not drawn & truth.removed
    )


@claim("COUNT of COUNT: (a|no) majority")
def _is_side(truth, subject, count, total, verdict):
    voters = names_in(subject) & truth.voters
    is_majority = truth.coordinator in voters and truth.close <= voters <= truth.in_contact
    is_minority = not voters & truth.close or not truth.can_know
    is_electing = not truth.coordinator and len(voters) >= truth.majority
    is_right = (is_majority or is_electing) if verdict == "a" else is_minority
    return (int(count), int(total)) == (len(voters), len(truth.voters)) and is_right


claim("A real chat on (\\w+) servers?, made for you to break")(lambda truth, _subject, _count: truth.is_running)
claim("(broker|proxy|reference)(?: [a-z][a-z ,']*)?", views="overview|stage")(
    lambda truth, _subject, role: role in truth.reachable or not truth.can_know
)
claim("(broker) carries requests", "(proxy) delivers to readers", "(reference) gives ranks", views="overview")(
    lambda truth, _subject, role: (
        (role in truth.reachable or not truth.can_know)
        and not (truth.close and all(("cut", name, role, "") in truth.faults for name in truth.close))
    )
)
claim("broker ✂ requests do not get through", views="overview")(_broker_fails)
claim("(proxy|reference) ✂ cut off from NAMES", views="overview")(_role_is_cut_off)
claim("(?:[✕‖] )?(broker|proxy|reference) (✕ down|‖ paused|\\? not answering)", views="overview|stage")(
    lambda truth, _subject, role, label: (
        has_state(truth, role, LABELS[label]) or (label[0] == "?" and _role_is_silent(truth, "", role))
    )
)

# Faults, as chips and on the timeline.


@claim("✕ NAME(?: down)?", views="spans")
def _is_down(truth, _subject, name):
    return has_state(truth, name, "down") and name not in truth.removed


@claim("(?:▲ )?somebody pauses NAME(?: ✕)?", views="spans|faults")
def _is_paused(truth, _subject, name):
    return has_state(truth, name, "paused")


@claim("cut: NAME (↔|→) NAME(?: ✕)?", "NAME (↔|→) NAME ?: ✂ cut")
def _has_cut(truth, _subject, source, arrow, target):
    return _is_cut(truth, "", source, target) and (arrow == "→" or _is_cut(truth, "", target, source))


@claim("▲ messages from NAME to NAME no longer get through", views="spans|faults")
def _is_cut(truth, _subject, source, target):
    return ("cut", source, target, "") in truth.faults


@claim("(?:▲ )?([^✕▲]*?(?:messages? from|disk of|clock of) .*?)(?: ✕)?$", views="spans|faults")
def _has_fault(truth, _subject, text):
    words = set(re.findall(r"[\w-]+", text))
    return any({source, target} - {""} <= words for _code, source, target, _kind in truth.faults)


claim("▲(?: cut| pause| losses| delay| slow disk)?", "✕ cut", "(?:\\d+ )?(?:<?\\d+ ms )?\\d+ lost.*")(
    lambda truth, _subject: (
        bool(truth.faults) or truth.is_disturbed or any(map(truth.is_stopped, truth.programs)) or not truth.can_know
    )
)
claim("NAME → NAME ?: heartbeats")(
    lambda truth, _subject, name, other: (
        name == truth.coordinator
        and (other in truth.in_contact | truth.learners | truth.blank_voters or not truth.can_know)
    )
)
claim("NAME → NAME ?: no answer")(
    lambda truth, _subject, name, other: not {name, other} <= truth.close or not truth.can_know
)

# The log.


@claim(
    "On (?:at least )?COUNT of COUNT (?:voters' )?disks?(?:; learners do not count)?\\. It is committed, so it has "
    "its ✓",
    "✓ (?:≥ )?COUNT of COUNT",
    "Entry \\d+ is on (?:at least )?COUNT of COUNT disks? and committed(?:, so \\w+ has the ✓)?",
)
def is_on_a_majority(truth, _subject, count, total):
    return 2 * int(count) > int(total) or bool(truth.blank_voters)


@claim(
    "On (?:at least )?COUNT of COUNT (?:voters' )?disks?(?:; learners do not count)?\\. That is no majority, so it "
    "has no ✓ yet"
)
def is_on_a_minority(_truth, _subject, count, total):
    return 2 * int(count) <= int(total) or not _truth.can_know


claim("On [^.]*\\. It was committed before a server lost its disk", "Entry \\d+ is committed(?:, so \\w+ has the ✓)?")(
    lambda truth, _subject: bool(truth.blank_voters) or truth.close != truth.voters
)


@claim(
    "On [^.]*\\. (?:The coordinator does not know that yet|It waits for the next coordinator's first entry|This "
    "attempt was lost before it had its ✓)",
    "On no disk in reach\\. .*",
    "Entry \\d+ (?:is on [^,]*, (?:so|but)|was never committed) [^.]*",
    "may be lost",
    "not on disk",
    "(?:≥ )?\\d+ of \\d+",
    "not yet|not here yet|copying …|…|no report yet|its log ends at \\d+|No server has reported its log yet",
    "The newest log entries are still being copied to [\\w, -]+|It is not known yet whether [\\w, -]+ lacks log "
    "entries",
)
def is_on_its_way(truth, subject):
    """The probe writes all the time, so some entry is always on its way."""
    return truth.is_running


claim("committed up to COUNT")(
    lambda truth, _subject, index: (
        int(index) <= max((status["last"] for status in truth.statuses.values()), default=0) + 50
        or not truth.coordinator
    )
)
claim("(?:All \\d+ have|It has) the whole log")(lambda truth, _subject: truth.in_contact == truth.voters)
claim("copies the rest when it returns")(lambda truth, subject: has_state(truth, subject, "down"))
claim("(?:not answering )?since TIME")(lambda truth, subject: has_state(truth, subject, "not answering"))
claim("gets no copy|not a Coreto server: it gets no copy of the log")(
    lambda truth, subject: subject not in truth.statuses
)
claim("NAME is \\d+ log entries behind")(lambda truth, _subject, name: name in truth.statuses)

# The machine.

claim(
    "(?:[\\w-]+: )?(?:The disk that holds|Only \\d+ MB are free on the disk that holds) \\S+[^.]*",
    "This machine lost its address \\S+ other machines cannot reach it at the moment",
    "The address of this machine changed .*",
)(lambda truth, _subject: truth.is_disturbed)

# The answers to commands, in the terminal.

claim("Active faults: \\d+")(lambda truth, _subject: bool(truth.faults) or any(map(truth.is_stopped, truth.programs)))
claim("No faults are active")(
    lambda truth, _subject: not truth.faults and not any(map(truth.is_stopped, truth.programs))
)
claim("NAME (?:↔|→) NAME (?:no messages|\\d+ % of the messages|every message) .*", views="terminal")(
    lambda truth, _subject, source, target: truth.has_fault(source, target)
)
claim(
    "NAME (?:its clock|its next write|every write|will be killed) .*",
    "(?:The clock|Every write to the disk|The next write to the disk) of NAME .*",
    views="terminal",
)(lambda truth, _subject, name: name in truth.programs)
claim("NAME stopped (?:by itself|for good)(?:: .*)?", "NAME stays down", views="terminal")(
    lambda truth, _subject, name: has_state(truth, name, "down")
)
claim(
    "No network fault is active any more",
    "All programs can reach each other again: no network fault is active any more",
)(lambda truth, _subject: not any(source for _code, source, _target, _kind in truth.faults))
claim("The disk of NAME is back to normal speed")(
    lambda truth, _subject, name: ("slow_disk", "", name, "") not in truth.faults
)
claim("The clock of NAME no longer drifts", views="terminal")(
    lambda truth, _subject, name: ("drift", "", name, "") not in truth.faults
)
claim("No live server has the name or rank NAME\\. Live servers: .*")(
    lambda truth, _subject, name: name not in truth.reachable or not truth.can_know
)
claim("No server in this cluster has the name or rank NAME, unless [^.]*\\. Its servers are: NAMES")(
    lambda truth, _subject, name, names: name not in truth.statuses and names_in(names) >= truth.voters
)
claim("NAME is listed, but the coordinator does not hear it: .*")(
    lambda truth, _subject, name: name not in truth.reachable or truth.has_fault(name) or not truth.can_know
)
claim("Not confirmed: .*", "[\\w-]+ has not confirmed the latest command yet")(is_unknown)
claim("Still not running: NAMES")(lambda truth, _subject, names: all(map(truth.is_stopped, names_in(names))))
claim("Other faults are still active on NAMES")(
    lambda truth, _subject, names: all(map(truth.has_fault, names_in(names)))
)
claim("NAME may have the last copy of acknowledged messages: .*")(
    lambda truth, _subject, name: len(truth.close - {name}) < truth.majority
)
claim("Without 'NAME', the live servers would not be a majority: start the others first")(
    lambda truth, _subject, name: 2 * len(truth.close - {name}) <= len(truth.voters - {name})
)
claim("NAME has not answered the coordinator for a minute: COUNT of COUNT voters are left\\. .*")(
    lambda truth, _subject, name, count, total: name not in truth.in_contact and counts_contact(truth, count, total)
)
claim("With COUNT voters, nobody can write while one of these machines is off or disconnected: \\S+ \\(NAMES\\)")(
    lambda truth, _subject, total, names: (
        int(total) == len(truth.voters) and len(truth.voters - names_in(names)) < truth.majority
    )
)
claim("There is nothing left to do that to", views="/restart all")(
    lambda truth, _subject: not any(map(truth.is_stopped, truth.programs))
)
claim("NAME was not paused by Coreto")(lambda truth, _subject, name: truth.programs.get(name) == "running")
claim("NAME is running again with a blank disk.*")(lambda truth, _subject, name: not truth.is_stopped(name))
claim("NAME (is a voter now|no longer votes)(?:, and can be promoted again)?\\. Voters: NAMES")(
    lambda truth, _subject, _name, _change, names: names_in(names) == truth.voters
)

# What says nothing about the present.

no_claim(
    "What (?:led to this|has happened since then|happened to it(?: before)?)",
    "The (?:last one|previous coordinator) was [\\w-]+, in epoch \\S+",
    "there was none before",
    "The journal (?:has no events about this program|of this machine does not have its election|contains no election: "
    "[^.]*)",
    "An epoch is a number and the server that proposed it: .*? (?:comes after it|after epoch \\S+)",
    "coordinated epoch \\S+|copied from [\\w-]+|a copy|Nobody has written yet",
    "people(?: \\d+ \\w+)?|on disks|[\\d.]+",
    "Problem",
)
no_claim(
    "where problem",
    "Welcome.*",
    "/.* was not carried out, because you did not answer yes\\. You can type it again",
    "The clock of [\\w, -]+ disagrees with the majority: .*",  # a past round
    "[\\w-]+ and [\\w-]+ do not send messages to each other.*",
    "[\\w-]+ is in both groups: put it in only one",
    "This machine's clock jumped .*",  # a past event
    "(?:Back|You are) in .*",
    views="terminal",
)
no_claim(
    "Replies to the election request|name rank coordinator answer epoch|[\\w-]+ \\d+ [\\w-]+ OK \\d+",
    "A server that still hears the coordinator starts no election",
    "(?:│ )?This is not an election: .*",
    views="terminal|^/",
)
no_claim(".*", views="entry")
no_claim("✕ no", views="^clocks$")  # a past round has left a clock out
no_claim("TIME (?:✓ )?<\\w+> .*", "─+ .*", "This works only with a server .*", "Put \\| between .*", views="terminal")
no_claim("The cluster is stopping, also for .*", views="terminal")  # `Machine.quit` waits for that
no_claim("(?:probe|bot\\d+) \\d+|text-\\d+|probe", views="disk")
no_claim(
    "[\\w-]+ (?:suspects|asks|steps back|is no candidate:|reaches only|promises|refuses|has the "
    "promises|announces|withdraws|stops|follows|was|is down:) .*",
    "\\d+ of \\d+ answer.*",
    "(?:Somebody|(?:\\d+ % of the )?messages from|Every (?:message from|write to)|Injected fault:) .*",
    "[\\w-]+ → [\\w-]+ ?: “.*",
    views="^election$",
)
# The caption of an election tells its latest step.
no_claim(
    *(re.sub(r"\\{\w+\\}", ".*", re.escape(text)) for text in SENTENCES.values() if text.startswith("{who} ")),
    "[\\w-]+ has a (?:majority: its own promise|higher rank).*|[\\w-]+ asks to take over.*|The noop of .*",
    views="^election$",
)
no_claim("not logged in|no channel|geral|Lamport \\d+|waiting for the servers \\(\\d+\\)", views="status line")
no_claim(
    "(?:To [^.]*, )?type /[^.]*",
    "That usually ends by itself within seconds; if it lasts, type /promote [\\w-]+",
    "When that is mended, run `[^`]*` on its machine, with its --data if it had one",
    "If a server was started on the wrong folder, .*",
    "This prompt keeps trying, and says when they are back",
)
