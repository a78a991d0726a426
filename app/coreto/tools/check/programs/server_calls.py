"""Requests to a server or reference under test, and what to do if it fails on one."""

from __future__ import annotations

from collections.abc import Callable

from coreto.texts import _
from coreto.tools.check.dialects import outcome_of
from coreto.tools.check.program_record import Content, Message
from coreto.tools.check.programs.program import Program, is_lacking, last_error
from coreto.tools.check.programs.recorder import Recorder, StuckError
from coreto.tools.check.programs.request_sender import Asker
from coreto.tools.check.programs.steps import GARBAGE, JUMP
from coreto.wire.names import printable

READY_SECONDS = 15.0
"""A program that has just started may refuse requests for this time, for example until it has a coordinator."""
AGAIN_SECONDS = 1.0
ODD_SECONDS = 3.0
"""Maximum wait for the reply to a request that makes no sense."""
SPINNING = 2
"""That wait also ends when the program has used this multiple of it in processor time. A loop that fails on a stuck
socket for ever always waits for a processor on a busy computer, so its deadline would be extended again and again."""
SILENCES_MAX = 3
"""The check ends after this many valid requests without a reply."""


class Caller:
    """Asks one program. If the program exits or hangs, that is recorded, and the program is started again."""

    def __init__(self, sender: Asker, recorder: Recorder, start: Callable[[], Program]) -> None:
        """`start` starts the program and returns it when it is ready, or raises `StuckError`."""
        self.line = sender
        self.program: Program | None = None
        self._recorder = recorder
        self._start = start
        sender.is_alive = lambda: self.is_alive

    @property
    def is_alive(self) -> bool:
        return self.program is not None and self.program.is_alive

    def kill(self) -> None:
        if self.program is not None:
            self.program.kill()

    def restart(self) -> None:
        self.kill()
        self.program = self._start()
        self.line.is_fresh = True

    def ask(self, service: str, /, **data: object) -> Content | None:
        """Send a request that the assignment defines; return the reply, or None if there is none."""
        if not self.is_alive:
            self.restart()
        reply = self.line.ask(service, jump=JUMP, **data)
        if reply is None:
            self._recorder.act("unanswered", self.line.latest, service=service, ended=self._why_ended())
            if len(self._recorder.exchange().acts("unanswered")) >= SILENCES_MAX:
                raise StuckError(_("The program does not answer."))
            self.restart()
        return reply

    def accepts(self, service: str, /, **data: object) -> bool:
        reply = self.ask(service, **data)
        return reply is not None and outcome_of(reply) is not False

    def insist(self, service: str, /, **data: object) -> bool:
        """Send a request that the program must accept; return whether it does.

        If the program fails on it, try other styles of request, and keep the one that works.
        """
        sender = self.line
        recorder = self._recorder
        original_manner = sender.manner
        deadline = recorder.patience(recorder.allowed(READY_SECONDS))
        while True:
            failure = self._attempt(service, data)
            if failure is None:
                return True
            evidence, details = failure
            if self._try_other_manners(service, data):
                if sender.manner != original_manner:
                    names = "own" if sender.manner.synonyms != original_manner.synonyms else ""
                    recorder.act("manner", evidence, service=service, names=names, **details)
                return True
            if len(evidence) == 1 or deadline.is_over:
                break
            recorder.pause(AGAIN_SECONDS)
        if is_lacking(details["said"]):
            raise StuckError(
                _("The program lacks something that it has in its container: {reason}", reason=details["said"])
            )
        recorder.act("unanswered" if len(evidence) == 1 else "rejected", evidence, service=service, **details)
        return False

    def disturb(self, service: str) -> None:
        """Send requests that make no sense, and record the first one without a reply. `service` needs some fields."""
        sender = self.line
        for raw in (sender.written("dancar", {}, sender.clock), sender.written(service, {}, sender.clock), GARBAGE):
            if self.ask_odd(raw) is None:
                self._recorder.act("no reply to nonsense", sender.latest, ended=self._why_ended())
                break
        self._recorder.act("disturbed")

    def ask_odd(self, raw: bytes) -> Content | None:
        """Send a request on which the assignment is silent. The rules for valid requests do not judge the reply."""
        if not self.is_alive:
            self.restart()
        since = self._recorder.now
        program = self.program
        assert program is not None
        seconds = self._recorder.at_least(ODD_SECONDS * 5) if self.line.is_fresh else ODD_SECONDS
        processor_limit = program.processor_seconds() + SPINNING * seconds
        reply = self.line.ask_raw(raw, seconds, lambda: program.processor_seconds() > processor_limit)
        if reply is None:
            self.kill()
        self._recorder.excuse(since)
        return reply

    def _attempt(self, service: str, data: dict[str, object]) -> tuple[tuple[Message, ...], dict[str, str]] | None:
        """Return None if the program accepts a request; else the messages, and what the program said."""
        if not self.is_alive:
            self.restart()
        since = self._recorder.now
        reply = self.line.ask(service, jump=JUMP, **data)
        if reply is not None and reply.fields and outcome_of(reply) is not False:
            return None
        exit_reason = self._why_ended()
        error_text = printable(reply.data or reply.fields, 200) if reply else last_error(self._screen())
        if reply is None:
            self.kill()
        self._recorder.excuse(since)
        return self.line.latest, {"said": error_text, "ended": exit_reason}

    def _try_other_manners(self, service: str, data: dict[str, object]) -> bool:
        sender = self.line
        original_manner = sender.manner
        for manner in original_manner.others():
            sender.manner = manner
            if self._attempt(service, data) is None:
                sender.manner = original_manner  # the program may simply have become ready
                fresh_data = {key: f"{value}b" if len(data) == 1 else value for key, value in data.items()}
                sender.manner = original_manner if self._attempt(service, fresh_data) is None else manner
                return True
        sender.manner = original_manner
        return False

    def _screen(self) -> str:
        return self.program.screen if self.program else ""

    def _why_ended(self) -> str:
        """Return why the program has exited, or an empty string if it is running or was killed."""
        return self.program.why_ended() if self.program else ""
