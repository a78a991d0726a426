"""Notices about changes in the cluster: new coordinators, problems, and servers that started or stopped."""

from __future__ import annotations

import threading
import time
from collections import deque

import msgspec

from coreto.prompt.cluster.state import ClusterView, Standing
from coreto.texts import N_, SENTENCES, _
from coreto.views.why import explain_equal_epoch_numbers

KEPT_MAX = 500
"""Maximum notices kept."""


class Notice(msgspec.Struct, frozen=True):
    """A sentence about a change in the cluster, and when this prompt noticed the change (Unix seconds)."""

    time: float
    text: str


class Notices:
    """The latest notices, written by one thread and read by other threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._kept: deque[Notice] = deque(maxlen=KEPT_MAX)
        self._news: deque[str] = deque(maxlen=KEPT_MAX)
        self._trouble = ""
        """The latest problem in the notices, or an empty string if it has been resolved."""
        self._was_trouble_told = False
        self._latest: tuple[str, int | None] = ("", None)
        """The latest coordinator that was seen, and the number of its epoch."""
        self._before_trouble: ClusterView | None = None
        """The last view before the current problem."""

    def add(self, text: str) -> None:
        """Keep a notice, and show it to the user."""
        self._keep(text)
        with self._lock:
            self._news.append(text)

    def _keep(self, text: str) -> None:
        with self._lock:
            self._kept.append(Notice(time.time(), text))

    def latest(self, count: int) -> list[Notice]:
        """Return the last `count` notices, oldest first."""
        with self._lock:
            return list(self._kept)[-count:]

    def take_news(self) -> list[str]:
        """Return the notices that were added for display since the last call."""
        with self._lock:
            news = list(self._news)
            self._news.clear()
            return news

    def compare(self, before: ClusterView, now: ClusterView, *, known: bool = False) -> None:
        """Add notices about the changes between two checks.

        If `known` is true, a command has just reported the change, so the notices are kept but not shown.
        """
        self._compare_trouble(before, now, known=known)
        if _is_another(before, now):
            self._note(
                _(
                    "You are now connected to a different cluster, which may not know you or your channels: log in "
                    "again with /login."
                ),
                is_told=not known,
            )
        since = self._before_trouble or before
        former, number = (before.coordinator, before.epoch) if before.coordinator else self._latest
        self._latest = former, number
        if now.trouble:
            self._before_trouble = now if known else since
            return
        self._before_trouble = None
        for text in _changes(since, now):
            self._note(text, is_told=not known)
        if former and now.coordinator not in ("", former) and now.epoch == number and not _is_another(before, now):
            self.add(explain_equal_epoch_numbers(former, now.coordinator, now.epoch or 0))

    def _compare_trouble(self, before: ClusterView, now: ClusterView, *, known: bool) -> None:
        """Report a problem when a second check in a row finds one. Report another problem only if two checks agree on
        it: right after a repair, the servers may describe a problem that is about to end differently."""
        if known:
            is_due = now.trouble != before.trouble
        else:
            is_due = now.trouble == before.trouble if self._trouble else before.trouble != ""
        if now.trouble == self._trouble or (now.trouble and not is_due):
            return
        is_told = not known and (now.trouble != "" or self._was_trouble_told)
        text = _("Problem: {trouble}", trouble=now.trouble) if now.trouble else _("The problem has been resolved.")
        self._note(text, is_told=is_told)
        self._trouble, self._was_trouble_told = now.trouble, is_told

    def _note(self, text: str, *, is_told: bool) -> None:
        if is_told:
            self.add(text)
        else:
            self._keep(text)


def _is_another(before: ClusterView, now: ClusterView) -> bool:
    return before.cluster != "" and now.cluster not in ("", before.cluster)


def _changes(before: ClusterView, now: ClusterView) -> list[str]:
    changes: list[str] = []
    if before.epoch is None:
        return changes
    if now.coordinator and (before.coordinator, before.epoch) != (now.coordinator, now.epoch):
        changes.append(
            _("{coordinator} is the coordinator now, in epoch {epoch}.", coordinator=now.coordinator, epoch=now.epoch)
        )
    if now.is_closed != before.is_closed:
        is_open = N_("The class is open: everybody can write.")
        changes.append(_(SENTENCES["class_closed"] if now.is_closed else is_open))
    return changes + _came_and_went(before, now)


_BECAME: dict[Standing, str] = {
    "alive": N_("{name} is back: {alive} of {total} servers are alive now."),
    "killed": N_("{name} was killed: {alive} of {total} servers are alive now."),
    "down": N_("{name} is down: {alive} of {total} servers are alive now."),
    "paused": N_("{name} is paused: {alive} of {total} servers are alive now."),
    "cut_off": N_("{name} is cut off: it has no contact with the coordinator."),
}


def _came_and_went(before: ClusterView, now: ClusterView) -> list[str]:
    if before.voters is None or now.voters is None:
        return []
    count = {"alive": now.alive, "total": now.total}
    told = []
    for name, standing in sorted(now.voters.items()):
        was = before.voters.get(name, "alive")
        if (was, standing) == ("cut_off", "alive"):
            told.append(_("{name} is no longer cut off.", name=name))
        elif was != standing:
            told.append(_(_BECAME[standing], name=name, **count))
    if told or now.alive == before.alive:
        return told
    return [_("{alive} of {total} servers are alive now.", **count)]
