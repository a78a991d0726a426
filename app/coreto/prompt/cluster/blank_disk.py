"""Asks for confirmation before `/restart SERVER --blank-disk` wipes a disk that the cluster may need."""

from __future__ import annotations

from coreto.output.results import Done
from coreto.prompt.session import ChatSession
from coreto.texts import _


def is_disk_needed(session: ChatSession, name: str) -> bool:
    """Whether `name` is a voter, and the other voters that are known to have their data are no majority."""
    voters = session.check_cluster().state.voters
    if voters and name not in voters:
        return False
    return 2 * sum(voter.has_data for other, voter in voters.items() if other != name) <= len(voters)


def ask_before_blanking(session: ChatSession, name: str, line: str) -> Done | None:
    """Return the question for a person at a terminal, who confirms `line` with yes. Return None if that person has
    confirmed it already, or if nobody could answer."""
    dialogue = session.name_dialogue
    is_confirmed = dialogue.command_to_confirm == line
    dialogue.command_to_confirm = ""
    if is_confirmed or not dialogue.is_with_person:
        return None
    session.pending_command = line
    dialogue.command_to_confirm = line
    return Done(
        _(
            "{name} may have the only copy of some acknowledged messages: too few other voters are responding with "
            "their data intact. Wiping its disk may stop the chat for good. Type yes to wipe it anyway.",
            name=name,
        )
    )
