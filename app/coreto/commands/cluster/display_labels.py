"""Shows server roles and states in the terminal under the same names as in the web interface.

Scripts compare the table cells, so pipes and JSON keep the original values.
"""

import msgspec

from coreto.commands.cluster.state import DISPLAYED_STATES, ROLE_LABELS, STATE_LABELS
from coreto.output.results import Rows
from coreto.texts import _


def with_display_labels(table: Rows) -> Rows:
    """Return a table of servers together with its version for a terminal (`Rows.brief`)."""
    states: dict[object, str] = {_(STATE_LABELS[state]): _(label) for state, label in DISPLAYED_STATES.items()}
    roles: dict[object, str] = {_(ROLE_LABELS["voter"]): _("follower")}
    labels_by_key: dict[str, dict[object, str]] = {
        "state": states,
        "error": states,
        "part": roles,
        "coordinator": {None: _("unknown")},
    }
    labels = [labels_by_key.get(column.key) for column in table.columns]
    rows = tuple(
        tuple(names.get(cell, cell) if names else cell for names, cell in zip(labels, row, strict=True))
        for row in table.rows
    )
    return msgspec.structs.replace(table, brief=msgspec.structs.replace(table, rows=rows))
