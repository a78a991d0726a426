"""The line above the input: open chat, state of the cluster, and unread messages."""

from __future__ import annotations

from coreto.output.control_characters import visible, width
from coreto.output.dates import write_offset
from coreto.prompt.chat.unread_counts import Unread
from coreto.prompt.cluster.state import STANDINGS, ClusterView
from coreto.prompt.session import ChatSession
from coreto.texts import _

SEPARATOR = " · "
PLACES_MAX = 3
"""Maximum conversations with unread messages that are named."""


def status_line(session: ChatSession, columns: int = 0, waiting: int = 0) -> str:
    """Return the status line.

    `columns`: the available width, or 0 for no limit. If the line is too long, details of the cluster are left out.
    `waiting`: the number of commands without a reply.
    """
    before = [
        "" if session.user else _("not logged in"),
        session.place or _("no channel"),
        _("class closed") if session.cluster.is_closed else "",
        session.progress or (_("waiting for the servers ({count})", count=waiting) if waiting else ""),
    ]
    cluster = _cluster(session)
    unread = _unread(session.places.unread(), session.place)
    while True:
        line = visible(SEPARATOR.join(filter(None, [*before, *cluster, unread])))
        if not columns or width(line) <= columns or len(cluster) < 2:
            return line
        cluster.pop()


def _cluster(session: ChatSession) -> list[str]:
    cluster = session.cluster
    if cluster.trouble:
        # They belong together even if there is little room: restarting a server may be the remedy.
        return [SEPARATOR.join([cluster.trouble, *([_alive(cluster)] if cluster.ailing else [])])]
    if cluster.epoch is None and not cluster.coordinator:
        return []
    parts = [_("coordinator {coordinator}", coordinator=cluster.coordinator or _("none"))]
    if cluster.voters:
        parts.append(_alive(cluster))
    if cluster.epoch is not None:
        parts.append(_("epoch {epoch}", epoch=cluster.epoch))
    if session.last_sent is not None and session.last_sent.clock:
        parts.append(_("Lamport {clock}", clock=session.last_sent.clock))
    if cluster.offset is not None:
        parts.append(_("clock {amount}", amount=write_offset(cluster.offset)))
    return [*cluster.warnings, *parts]


def _alive(cluster: ClusterView) -> str:
    """Return how many servers are alive and what happened to the others, for example `2/3 alive (s3 killed)`."""
    ailing = ", ".join(f"{name} {_(STANDINGS[standing])}" for name, standing in cluster.ailing.items())
    count = _("{alive}/{total} alive", alive=cluster.alive, total=cluster.total)
    return f"{count} ({ailing})" if ailing else count


def _unread(waiting: list[Unread], here: str) -> str:
    elsewhere = [item for item in waiting if item.place != here]
    if not elsewhere:
        return ""
    named = [f"{item.place} {item.count}{'!' if item.mentions else ''}" for item in elsewhere[:PLACES_MAX]]
    others = sum(item.count for item in elsewhere[PLACES_MAX:])
    return _("unread: {places}", places=", ".join([*named, *([f"+{others}"] if others else [])]))
