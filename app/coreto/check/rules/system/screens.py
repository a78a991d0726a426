"""Rules about what programs print. They read the containers' logs, as `docker compose up` shows them."""

from __future__ import annotations

import re
from itertools import pairwise

from coreto.check.rules.system.rule import CASES_MIN, Conclusion, checked, last_lines, ok, unsure, worst, wrong
from coreto.check.system import printing
from coreto.check.system.coordination import System
from coreto.check.system.printing import Printed
from coreto.check.system.traffic import MARK, marks_in
from coreto.texts import _

MISSING_SHARE = 0.25
NEAR_LINES = 6
"""A publication that is printed on several lines has its fields within so many lines of its text."""

_TIME = re.compile(r"\d{1,2}[:h]\d\d[:m]\d\d|(?<![\d:+-])\d{1,2}:\d\d|\d{9,}|\d\.\d+[eE]\+?\d+")


def displays(seen: System) -> Conclusion:
    return worst(_display(seen, printing.publications(seen, name)) for name in seen.bots) or checked([], needs="P3")


def _display(seen: System, printed: Printed) -> Conclusion:
    name, shown, missing, _waiting = printed
    if len(missing) >= max(CASES_MIN, MISSING_SHARE * (len(shown) + len(missing))):
        if not shown and _prints_for_others(seen, name):
            sentence = _("{name} prints other bots' messages, but none of the check's.", name=name)
            return unsure(sentence, missing[0], lines=last_lines(seen, name, seen.now, 3))
        sentence = _("{name} received {total} of the check's messages, and printed {count}.", name=name,
                     total=len(shown) + len(missing), count=len(shown))  # fmt: skip
        return _unprinted(seen, printed, sentence)
    if not shown:
        return unsure(_("Too few of the check's messages reached {name}.", name=name), needs="P13 P14 P16")
    return _incomplete(seen, printed) or ok(
        _("{name} printed {count} of the check's messages.", name=name, count=len(shown)), shown[0]
    )


def _unprinted(seen: System, printed: Printed, sentence: str) -> Conclusion:
    lines = last_lines(seen, printed.name, seen.now, 3)
    if not printing.is_whole(seen, printed.name):
        return unsure(sentence + " " + _("But it printed so much that lines were left out."), printed.missing[0])
    if not any(entry.time > printed.missing[0].time for entry in seen.log(printed.name)):
        sentence += " " + _("Nothing more came out of it: its output may be waiting in a buffer.")
    return wrong(sentence, printed.missing[0], lines=lines)


def _prints_for_others(seen: System, name: str) -> bool:
    """Whether a bot printed a text that only others sent. Then it may only be slow."""
    own = {call.text for call in seen.bots[name]}
    output = "\n".join(entry.text for entry in seen.log(name))
    return any(len(text) > 5 and text in output for text in {call.text for call in seen.calls_for("publish")} - own)


def _incomplete(seen: System, printed: Printed) -> Conclusion | None:
    """Conclude if no printed publication has its channel and two times."""
    lines = [entry.text for entry in seen.log(printed.name)]
    texts = {call.mark for call in seen.calls_for("publish")}
    marks = [texts.intersection(MARK.findall(line)) for line in lines]
    is_one_line = sum(bool(one and other and one != other) for one, other in pairwise(marks)) >= CASES_MIN
    near, best = 0 if is_one_line else NEAR_LINES, (False, 0)
    for said in printed.shown[:20]:
        own = set(marks_in(said)) - set(MARK.findall(said.wire.topic))
        places = [place for place, found in enumerate(marks) if found & own]
        text = "\n".join(
            lines[place]
            for place in sorted(
                {one for place in places for one in range(max(place - near, 0), min(place + near + 1, len(lines)))}
            )
        )
        best = max(best, (said.wire.topic.lstrip("#").lower() in text.lower(), min(len(_TIME.findall(text)), 2)))
    if best == (True, 2):
        return None
    what = _("its channel") if not best[0] else _("the times of sending and of receipt")
    example = next(line for line, found in zip(lines, marks, strict=True) if found & set(marks_in(printed.shown[0])))
    sentence = _("{name} prints a publication without {what}.", name=printed.name, what=what)
    return wrong(sentence, printed.shown[0], lines=[f"{printed.name} | {example}"])


def prints_messages(seen: System) -> Conclusion:
    every = list(printing.exchanges(seen))
    if found := worst(_exchange(seen, printed) for printed in every):
        return found
    unseen = {*seen.bots, *(server for server in seen.servers if seen.answered(server))} - {
        one.name for one in every if one.shown
    }
    if unseen or not seen.bots or not seen.servers:
        return unsure(_("Too few messages could be examined."), needs="P4")
    return checked([said for printed in every for said in printed.shown])


def _exchange(seen: System, printed: Printed) -> Conclusion | None:
    name, shown, missing, _waiting = printed
    if not missing or (shown and len(missing) < max(CASES_MIN, 2 * MISSING_SHARE * (len(shown) + len(missing)))):
        return None
    sentence = _("The log of {name} lacks the content of {count} of {total} messages like this one.", name=name,
                 count=len(missing), total=len(shown) + len(missing))  # fmt: skip
    return _unprinted(seen, printed, sentence)
