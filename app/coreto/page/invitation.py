"""How phones reach the page: the address in the QR code, and a short one to type."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Iterator

import msgspec

from coreto.net.reach import INTERNET, is_address, is_loopback, own_host
from coreto.page.keys import CODE_CHARACTERS, Keys
from coreto.page.routes import Answer, Call, Content, Part, Route, StatusError
from coreto.texts import _

GUESSES_MAX, ALL_GUESSES_MAX = 30, 300
"""Maximum wrong codes in `GUESS_SECONDS`, from one computer and from all. At that rate, a guess takes years."""
GUESS_SECONDS = 60.0


class Share(msgspec.Struct):
    """A request to make the chat available to phones."""


class Invitation(Part):
    """Opens the page to other computers, and exchanges the short code for the key for chatting."""

    def __init__(self, keys: Keys, share: Callable[[str], object] | None) -> None:
        """`share` starts to listen on a local address, or raises `OSError`. It is None for a recorded journal."""
        self._keys = keys
        self._share = share
        self._guesses: deque[tuple[float, str]] = deque()
        """The time and the computer of each recent wrong code."""
        self.place = ""
        """Host and port for other computers; empty if they have no access."""

    @property
    def phone(self) -> str:
        """The address for phones, with the key for chatting; empty if other computers have no access."""
        return self.place and f"http://{self.place}/phone#k={self._keys.chat}"

    @property
    def typed(self) -> str:
        """The short address that leads to `phone`."""
        return self.place and f"{self.place}/{self._keys.code}"

    def routes(self) -> Iterator[Route]:
        yield Route("POST", "/share", "teach", self._open)
        yield Route("GET", f"/{{code:[A-Za-z0-9]{{{CODE_CHARACTERS}}}}}", None, self._exchange)

    async def _open(self, call: Call) -> Answer:
        call.body(Share)
        if self._share is None:
            raise StatusError(400)
        if not self.place:
            host = own_host(INTERNET)
            if is_loopback(host) or not is_address(host):
                return {"error": "no_network"}
            try:
                self._share(host)
            except OSError as error:
                return {"error": error.strerror or str(error), "host": host}
        return {"phone": self.phone, "typed": self.typed}

    async def _exchange(self, call: Call) -> Answer:
        now = time.monotonic()
        while self._guesses and self._guesses[0][0] < now - GUESS_SECONDS:
            self._guesses.popleft()
        own = sum(machine == call.remote for _time, machine in self._guesses)
        if own >= GUESSES_MAX or len(self._guesses) >= ALL_GUESSES_MAX:
            return Content(_("Too many wrong addresses: wait a minute, or scan the QR code.").encode(), status=429)
        if self._share is None or not self._keys.is_code(call.names["code"]):
            self._guesses.append((now, call.remote))
            return Content(
                _("This address is wrong or old: compare it with the one on the screen.").encode(), status=404
            )
        return Content(b"", status=303, location=f"phone#k={self._keys.chat}")
