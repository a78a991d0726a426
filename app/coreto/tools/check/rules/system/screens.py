"""Rules about what programs print. They read the containers' logs, as `docker compose up` shows them."""

from __future__ import annotations

import re
from itertools import compress, pairwise

from coreto.texts import _
from coreto.tools.check.rules.system.rule import (
    CASES_MIN,
    Conclusion,
    checked,
    lines_around,
    ok,
    question,
    worst,
    wrong,
)
from coreto.tools.check.system import printed_messages
from coreto.tools.check.system.facts import Facts
from coreto.tools.check.system.printed_messages import Printed
from coreto.tools.check.system.traffic import MARK, marks_in

MISSING_SHARE = 0.25
NEAR_LINES = 6
"""A publication that is printed on several lines has its fields within so many lines of its text."""

_TIME = re.compile(r"\d{1,2}[:h]\d\d[:m]\d\d|(?<![\d:+-])\d{1,2}:\d\d|\d{9,}|\d\.\d+[eE]\+?\d+")


def displays(facts: Facts) -> Conclusion:
    return worst(_display(facts, printed_messages.publications(facts, name)) for name in facts.bots) or checked(
        [], needs="P3"
    )


def _display(facts: Facts, printed: Printed) -> Conclusion:
    name, shown, missing, _waiting = printed
    if len(missing) >= max(CASES_MIN, MISSING_SHARE * (len(shown) + len(missing))):
        if not shown and _prints_for_others(facts, name):
            sentence = _("{name} prints other bots' messages, but none of the check's.", name=name)
            return question(sentence, missing[0], lines=lines_around(facts, name, missing[0].time))
        sentence = _("{name} received {total} of the check's messages, and printed {count}.", name=name,
                     total=len(shown) + len(missing), count=len(shown))  # fmt: skip
        return _unprinted(facts, printed, sentence)
    if not shown:
        return question(_("Too few of the check's messages reached {name}.", name=name), needs="P13 P14 P16")
    return _incomplete(facts, printed) or ok(
        _("{name} printed {count} of the check's messages.", name=name, count=len(shown)),
        shown[0],
        cases=len(shown) + len(missing),
    )


def _unprinted(facts: Facts, printed: Printed, sentence: str) -> Conclusion:
    lines = lines_around(facts, printed.name, printed.missing[0].time)
    if not printed_messages.is_whole(facts, printed.name):
        return question(sentence + " " + _("But it printed so much that lines were left out."), printed.missing[0])
    if not any(entry.time > printed.missing[0].time for entry in facts.log(printed.name)):
        sentence += " " + _("Nothing more came out of it: its output may be waiting in a buffer.")
        return wrong(sentence, printed.missing[0], lines=lines)
    return wrong(sentence, printed.missing[0], lines=lines, fix=_("print these messages too, with all their fields"))


def _prints_for_others(facts: Facts, name: str) -> bool:
    """Whether a bot printed a text that only others sent. Then it may only be slow."""
    own = {call.text for call in facts.bots[name]}
    output = "\n".join(entry.text for entry in facts.log(name))
    return any(len(text) > 5 and text in output for text in {call.text for call in facts.calls_for("publish")} - own)


def _incomplete(facts: Facts, printed: Printed) -> Conclusion | None:
    """Conclude if no printed publication has its channel and two times."""
    lines = [entry.text for entry in facts.log(printed.name)]
    texts = {call.mark for call in facts.calls_for("publish")}
    marks = [texts.intersection(MARK.findall(line)) for line in lines]
    is_one_line = sum(bool(one and other and one != other) for one, other in pairwise(marks)) >= CASES_MIN
    is_one_line = is_one_line or all(len(_TIME.findall(line)) > 1 for line in compress(lines, marks))
    near, best = 0 if is_one_line else NEAR_LINES, (False, 0)
    for message in printed.shown[:20]:
        own = set(marks_in(message)) - set(MARK.findall(message.wire.topic))
        places = [place for place, found in enumerate(marks) if found & own]
        text = "\n".join(
            lines[place]
            for place in sorted(
                {one for place in places for one in range(max(place - near, 0), min(place + near + 1, len(lines)))}
            )
        )
        best = max(best, (message.wire.topic.lstrip("#").lower() in text.lower(), min(len(_TIME.findall(text)), 2)))
    if best == (True, 2):
        return None
    what = _("its channel") if not best[0] else _("the times of sending and of receipt")
    example = next(line for line, found in zip(lines, marks, strict=True) if found & set(marks_in(printed.shown[0])))
    sentence = _("{name} prints a publication without {what}.", name=printed.name, what=what)
    return wrong(
        sentence, printed.shown[0], lines=[f"{printed.name} | {example}"], fix=_("also print {what}", what=what)
    )


def prints_messages(facts: Facts) -> Conclusion:
    every = list(printed_messages.exchanges(facts))
    if found := worst(_exchange(facts, printed) for printed in every):
        return found
    unseen = {*facts.bots, *(server for server in facts.servers if facts.answered(server))} - {
        one.name for one in every if one.shown
    }
    if unseen or not facts.bots or not facts.servers:
        return question(_("Too few messages could be examined."), needs="P4")
    clocks = list(printed_messages.clock_values(facts))
    if found := worst(_lacks_clock_values(facts, printed) for printed in clocks):
        return found
    examined = {(one.name, message) for one in (*every, *clocks) for message in (*one.shown, *one.missing)}
    count = sum(len(printed_messages.handled_by(facts, name)) for name in (*facts.bots, *facts.servers)) - len(examined)
    left_out = [_("messages with nothing certain to look for in a log ({count})", count=count)] if count > 0 else []
    first = next(message for printed in every for message in printed.shown)
    return ok("", first, cases=len(examined))._replace(left_out=left_out)


def _is_mostly_missing(printed: Printed) -> bool:
    total = len(printed.shown) + len(printed.missing)
    return len(printed.missing) >= max(CASES_MIN, 2 * MISSING_SHARE * total)


def _lacks_clock_values(facts: Facts, printed: Printed) -> Conclusion | None:
    """Groups disagree on whether a clock is content, and on whether the demand covers more than the chat."""
    name, shown, missing, _waiting = printed
    if not _is_mostly_missing(printed):
        return None
    sentence = _(
        "The log of {name} lacks the logical clock of {count} of {total} messages like this one: it prints them in "
        "part, or not at all.", name=name, count=len(missing), total=len(shown) + len(missing),
    )  # fmt: skip
    lines, fix = lines_around(facts, name, missing[0].time), _("print these messages too, with all their fields")
    return Conclusion("differs", sentence, missing[:1], lines, fix=fix)


def _exchange(facts: Facts, printed: Printed) -> Conclusion | None:
    name, shown, missing, _waiting = printed
    if not missing or (shown and not _is_mostly_missing(printed)):
        return None
    sentence = _("The log of {name} lacks the content of {count} of {total} messages like this one.", name=name,
                 count=len(missing), total=len(shown) + len(missing))  # fmt: skip
    return _unprinted(facts, printed, sentence)
