"""Checks a reference: registers servers, interrupts the heartbeats of one of them, and sends malformed requests."""

from __future__ import annotations

from collections.abc import Iterator

from coreto.texts import _
from coreto.tools.check.programs.recorder import Recorder, StuckError
from coreto.tools.check.programs.server_calls import Caller
from coreto.tools.check.programs.steps import Step
from coreto.tools.check.rules.reference_rules import rows_of

EXPIRY_SECONDS = 100.0
"""Maximum wait until the reference removes a silent server. Many remove it after 30 s, and look every 10 to 30 s."""
BEAT_SECONDS = 0.5
LOOKS = 3
"""A live server counts as missing if it is not in this many lists, each right after its heartbeat."""
ONE = "servidor-a"
OTHER = "servidor-b"


class ReferenceSteps:
    """The steps of one check."""

    def __init__(self, reference: Caller, recorder: Recorder) -> None:
        self._reference = reference
        self._recorder = recorder

    def steps(self) -> Iterator[Step]:
        yield Step(self._register)
        yield Step(self._interrupt_heartbeats, {"R2"}, tries=1)
        yield Step(lambda: self._reference.disturb("rank"), {"R3"})

    def _register(self) -> None:
        reference = self._reference
        if not reference.insist("rank", user=ONE):
            raise StuckError(_("The reference did not accept 'rank'."))
        for name in (ONE, OTHER, ONE):
            if reference.ask("rank", user=name) is not None:
                self._recorder.act("ranked", reference.line.latest, name=name)
        reference.ask("heartbeat", user=ONE)
        reference.ask("list")

    def _interrupt_heartbeats(self) -> None:
        """Stop the heartbeats of one server until the reference no longer lists it. Then register the server again."""
        if not self._expect(ONE, OTHER):
            return
        seconds = self._recorder.allowed(EXPIRY_SECONDS)
        deadline = self._recorder.patience(seconds)
        while ONE in self._names():
            if deadline.is_over:
                self._recorder.act("never removed", self._reference.line.latest[1:], name=ONE, seconds=f"{seconds:.0f}")
                return
            self._recorder.pause(BEAT_SECONDS)
            self._reference.ask("heartbeat", user=OTHER)
        if self._expect(OTHER):
            self._reference.ask("rank", user=ONE)
            self._expect(ONE, OTHER)

    def _expect(self, *names: str) -> bool:
        """Send heartbeats and ask for the list; return whether it has all these names."""
        for attempt in range(LOOKS):
            for name in names:
                if attempt:  # a stalled checker may have missed the reference's deadline
                    self._reference.ask("rank", user=name)
                self._reference.ask("heartbeat", user=name)
            if is_complete := set(names) <= set(self._names()):
                break
        if len(self._reference.line.latest) > 1:
            self._recorder.act("list", self._reference.line.latest[1:], there=",".join(names))
        return is_complete

    def _names(self) -> list[object]:
        reply = self._reference.ask("list")
        rows = rows_of(reply) if reply else None
        return [value for row in rows or () for value in row]
