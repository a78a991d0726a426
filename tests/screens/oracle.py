"""Judges what the screens have said, with the predicates of `claims`."""

import re
from typing import NamedTuple

from tests.screens import claims

WINDOW_SECONDS = 5.0
"""A statement must have been true at some moment of this time before it was read."""
SUMMARY = re.compile(r"(The chat|The chat's status|Messages sent through the broker) .*")


class Statement(NamedTuple):
    view: str
    subject: str
    """The server that the text stands beside."""
    text: str

    def __str__(self):
        return f"{self.view}{f' [{self.subject}]' if self.subject else ''}: {self.text}"


def statement(view, subject, text):
    return Statement(view, subject, " ".join(text.replace("\u2060", "").replace("\u2011", "-").split()))


def false_phrases(said, truths):
    """Yield the claims of a statement that hold for none of the truths. Once Coreto has ended, only a condition can."""
    for match, holds in claims.claims_in(said.view, said.text):
        candidates = [truth for truth in truths if truth.is_running or holds is claims.has_condition]
        if not any(holds(truth, said.subject, *match.groups()) for truth in candidates):
            yield f"'{match[0]}' is false"


def present_part(statements):
    """Return only the condition if the web interface reports no contact: its picture is then marked as the past."""
    if any(said.text == "No contact" for said in statements):
        return [said for said in statements if said.view == "condition"]
    return statements


def judge(statements, truths):
    """Return what is wrong with the screens of one machine. `truths`: those of the time in which they were true."""
    statements = present_part(list(dict.fromkeys(statements)))
    findings = [f"{why} in {said}" for said in statements for why in false_phrases(said, truths)]
    is_at_rest = len({repr(truth.outline) for truth in truths}) == 1 and all(truth.can_know for truth in truths)
    return findings + (list(_disagreements(statements)) if is_at_rest else [])


def _disagreements(statements):
    summaries = {said.view: _gist(said.text) for said in statements if SUMMARY.match(said.text)}
    if len(set(summaries.values())) > 1:
        yield f"the screens disagree: {summaries}"


def _gist(summary):
    """Return the verdict of a summary, and its first figure."""
    return re.match(r"[^:.]*", summary)[0], "".join(re.findall(r"^The chat works: (\d+)", summary))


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
    statements += [statement(f"{line} role", row["name"], str(row.get("part"))) for row in rows]
    if rows:
        statements.append(statement(line, "", f"(draws {', '.join(row['name'] for row in rows)})"))
    return statements
