"""Sends requests to a student's server or reference, and deals with its failures.

A program that exits or hangs is started again, so that the other rules can still be tested. One that refuses a valid
request may only want another *style*: JSON, another type of timestamp, or other names for the fields. The outcome is
recorded as named *actions*, which the rules judge:

    unanswered, rejected    a valid request got no reply; or a refusal
    manner                  it was accepted only in another style
    no reply to nonsense    an invalid request got no reply
    disturbed               the invalid requests have been sent

The evidence of an action is `(request,)` if no reply came, and else `(request, reply)`.
"""

from __future__ import annotations

from collections.abc import Callable

from coreto.texts import _
from coreto.tools.check.dialects import outcome_of
from coreto.tools.check.program_record import DecodedFrame, ProgramMessage
from coreto.tools.check.programs.program import Program, is_environment_error, last_error
from coreto.tools.check.programs.recorder import CheckRecorder, StuckError
from coreto.tools.check.programs.request_sender import RequestSender
from coreto.tools.check.programs.steps import CLOCK_JUMP, GARBAGE
from coreto.wire.names import printable

READY_SECONDS = 15.0
"""A program that has just started may refuse requests for this time, for example until it has a coordinator."""
RETRY_SECONDS = 1.0
INVALID_REQUEST_SECONDS = 3.0
"""Maximum wait for the reply to a request that makes no sense."""
BUSY_LOOP_FACTOR = 2
"""That wait also ends when the program has used this multiple of it in processor time. A loop that fails on a stuck
socket for ever always waits for a processor on a busy computer, so its deadline would be extended again and again."""
UNANSWERED_MAX = 3
"""The check ends after this many valid requests without a reply."""


class ProgramCaller:
    """Asks one program. If the program exits or hangs, that is recorded, and the program is started again."""

    def __init__(self, sender: RequestSender, recorder: CheckRecorder, start: Callable[[], Program]) -> None:
        """`start` starts the program and returns it when it is ready, or raises `StuckError`."""
        self.sender = sender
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
        self.sender.is_fresh = True

    def ask(self, service: str, /, **data: object) -> DecodedFrame | None:
        """Send a request that the assignment defines; return the reply, or None if there is none."""
        if not self.is_alive:
            self.restart()
        reply = self.sender.ask(service, jump=CLOCK_JUMP, **data)
        if reply is None:
            self._recorder.record_action(
                "unanswered", self.sender.last_exchange, service=service, ended=self._exit_reason()
            )
            if len(self._recorder.snapshot().actions("unanswered")) >= UNANSWERED_MAX:
                raise StuckError(_("The program does not answer."))
            self.restart()
        return reply

    def accepts(self, service: str, /, **data: object) -> bool:
        reply = self.ask(service, **data)
        return reply is not None and outcome_of(reply) is not False

    def ask_until_accepted(self, service: str, /, **data: object) -> bool:
        """Send a request that the program must accept; return whether it does.

        If the program fails on it, try other styles of request, and keep the one that works.
        """
        sender = self.sender
        recorder = self._recorder
        original_style = sender.style
        deadline = recorder.deadline(recorder.scaled_timeout(READY_SECONDS))
        while True:
            failure = self._attempt(service, data)
            if failure is None:
                return True
            evidence, details = failure
            if self._try_other_styles(service, data):
                if sender.style != original_style:
                    names = "own" if sender.style.synonyms != original_style.synonyms else ""
                    recorder.record_action("manner", evidence, service=service, names=names, **details)
                return True
            if len(evidence) == 1 or deadline.is_over:
                break
            recorder.pause(RETRY_SECONDS)
        if is_environment_error(details["said"]):
            raise StuckError(
                _("The program lacks something that it has in its container: {reason}", reason=details["said"])
            )
        recorder.record_action("unanswered" if len(evidence) == 1 else "rejected", evidence, service=service, **details)
        return False

    def send_invalid_requests(self, service: str) -> None:
        """Send requests that make no sense, and record the first one without a reply. `service` needs some fields."""
        sender = self.sender
        for raw in (
            sender.encode_request("dancar", {}, sender.clock),
            sender.encode_request(service, {}, sender.clock),
            GARBAGE,
        ):
            if self.ask_unspecified(raw) is None:
                self._recorder.record_action("no reply to nonsense", sender.last_exchange, ended=self._exit_reason())
                break
        self._recorder.record_action("disturbed")

    def ask_unspecified(self, raw: bytes) -> DecodedFrame | None:
        """Send a request on which the assignment is silent. The rules for valid requests do not judge the reply."""
        if not self.is_alive:
            self.restart()
        since = self._recorder.now
        program = self.program
        assert program is not None
        seconds = (
            self._recorder.extended_timeout(INVALID_REQUEST_SECONDS * 5)
            if self.sender.is_fresh
            else INVALID_REQUEST_SECONDS
        )
        processor_limit = program.processor_seconds() + BUSY_LOOP_FACTOR * seconds
        reply = self.sender.ask_raw(raw, seconds, lambda: program.processor_seconds() > processor_limit)
        if reply is None:
            self.kill()
        self._recorder.mark_excused(since)
        return reply

    def _attempt(
        self, service: str, data: dict[str, object]
    ) -> tuple[tuple[ProgramMessage, ...], dict[str, str]] | None:
        """Return None if the program accepts a request; else the messages, and what the program said."""
        if not self.is_alive:
            self.restart()
        since = self._recorder.now
        reply = self.sender.ask(service, jump=CLOCK_JUMP, **data)
        if reply is not None and reply.fields and outcome_of(reply) is not False:
            return None
        exit_reason = self._exit_reason()
        error_text = printable(reply.data or reply.fields, 200) if reply else last_error(self._screen())
        if reply is None:
            self.kill()
        self._recorder.mark_excused(since)
        return self.sender.last_exchange, {"said": error_text, "ended": exit_reason}

    def _try_other_styles(self, service: str, data: dict[str, object]) -> bool:
        """Return whether the program accepts a request in any other style; keep that style only if it is needed."""
        sender = self.sender
        original_style = sender.style
        for style in original_style.alternatives():
            sender.style = style
            if self._attempt(service, data) is None:
                sender.style = original_style  # the program may simply have become ready
                # A name that was just accepted may be refused as taken, so the second try has a new one.
                fresh_data = {key: f"{value}b" if len(data) == 1 else value for key, value in data.items()}
                sender.style = original_style if self._attempt(service, fresh_data) is None else style
                return True
        sender.style = original_style
        return False

    def _screen(self) -> str:
        return self.program.screen if self.program else ""

    def _exit_reason(self) -> str:
        """Return why the program has exited, or an empty string if it is running or was killed."""
        return self.program.exit_reason() if self.program else ""
