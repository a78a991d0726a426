"""Judges what the screens have said, with the predicates of `claims`."""

import re
from typing import NamedTuple

from tests.screens import claims

WINDOW_SECONDS = 5.0
"""A statement must have been true at some moment of this time before it was read."""
WITHOUT_CONTACT = (claims.has_no_contact, claims.has_condition)
TIMELESS = (claims.is_on_a_majority, claims.is_on_a_minority)
SUMMARY = re.compile(r"(The chat|It is not known whether the chat) .*")


class Statement(NamedTuple):
    view: str
    subject: str
    """The server or the side that the text stands beside."""
    text: str

    def __str__(self):
        return f"{self.view}{f' [{self.subject}]' if self.subject else ''}: {self.text}"


def statement(view, subject, text):
    return Statement(view, subject, " ".join(text.replace("\u2060", "").replace("\u2011", "-").split()))


def false_phrases(said, truths):
    """Yield the phrases of a statement that hold for none of the truths, or that have no predicate."""
    for match, holds in claims.phrases_of(said.view, said.text):
        if isinstance(match, str):
            yield f"no predicate for '{match}'"
        elif holds is None or (said.view == "passing" and holds not in TIMELESS):
            continue
        elif not any(_holds(holds, truth, said.subject, match.groups()) for truth in truths):
            yield f"'{match[0].strip()}' is false"


def _holds(holds, truth, subject, groups):
    """Once Coreto has ended, nothing about a cluster is true."""
    return (truth.is_running or holds in WITHOUT_CONTACT) and holds(truth, subject, *groups)


def present_part(statements):
    """Return the statements without a picture that is marked as the past, except for those marks."""
    if not any(said.text.startswith("This picture is the past") for said in statements):
        return statements
    marks = ("This picture is the past", "No contact", "Past", "Live", "No answer")
    return [said for said in statements if said.text.startswith(marks) or said.view.startswith("phone")]


def judge(statements, truths):
    """Return what is wrong with the screens of one machine. `truths`: those of the time in which they were true."""
    statements = present_part(list(dict.fromkeys(statements)))
    findings = [f"{why} in {said}" for said in statements for why in false_phrases(said, truths)]
    is_at_rest = len({repr(truth.outline) for truth in truths}) == 1 and all(truth.can_know for truth in truths)
    return findings + (list(_disagreements(statements)) if is_at_rest else [])


def _disagreements(statements):
    summaries = {said.view: _gist(said.text) for said in statements if SUMMARY.match(said.text)}
    pills = {
        said.view: said.text.partition(" ·")[0]
        for said in statements
        if said.view.endswith((".health", ".pill")) and said.text != "No contact"
    }
    for answers in (summaries, pills):
        if len(set(answers.values())) > 1:
            yield f"the screens disagree: {answers}"


def _gist(summary):
    """Return the verdict of a summary, and its first figure."""
    return re.match(r"[^:.]*", summary)[0], "".join(re.findall(r"^The chat works: (?:all )?(\d+)", summary))


def shared_epochs(statements):
    """Return a finding for each epoch that the screens have given to two coordinators."""
    owners = {}
    for said in statements:
        for name, epoch in re.findall(
            r"([\w-]+) (?:is the coordinator(?: now)?, in|coordinates) epoch ([\w.-]*\w)", said.text
        ):
            owners.setdefault(epoch, set()).add(name)
    return [f"epoch {epoch} has the coordinators {sorted(names)}" for epoch, names in owners.items() if len(names) > 1]


def answer_statements(line, answer):
    """Return the statements in the JSON answer to a command of the prompt."""
    texts = [answer.get(key) for key in ("error", "done", "title", "footer")]
    statements = [statement(line, "", text) for text in texts if text]
    rows = [row for row in answer.get("rows", ()) if "state" in row]
    statements += [statement(line, row["name"], f"{row.get('part')} {row['state']}") for row in rows]
    if rows:
        statements.append(statement(line, "", f"(draws {', '.join(row['name'] for row in rows)})"))
    return statements
