"""Synchronizes a user's joined conversations and read positions between all prompts of that user, through the servers.

Theory of operation. Each prompt regularly sends its own changes (request `place`), and asks for the changes made at the
other prompts (request `places`). The servers never move a read position backwards. A request that fails is sent again
the next time.
"""

from __future__ import annotations

import time

from coreto.client.conversations import PlacesState
from coreto.client.errors import ClientError, RefusedError
from coreto.prompt.chat.unread_counts import Places
from coreto.prompt.interfaces import PlaceKeeper

SHARE_SECONDS = 3.0
"""Seconds between two synchronizations."""
READING_SECONDS = 600.0
"""Messages on the screen count as read for this many seconds after the user's last action."""


class Sharing:
    """Synchronizes the joined conversations and read positions of one prompt with those on the servers."""

    def __init__(self, places: Places) -> None:
        self._places = places
        self._user = ""
        """The user whose conversations are synchronized; empty if there is none."""
        self._joined: tuple[str, ...] = ()
        """The joined conversations after the last synchronization, the most recent first."""
        self._index = 0
        """Log index up to which this prompt knows the changes at the user's other prompts."""
        self._acted = float("-inf")
        """When the user last did something, apart from the login."""
        self.name_refusal = ""
        """Why the servers no longer accept the user's name at this prompt, if they do not."""

    @property
    def is_on(self) -> bool:
        """Whether this prompt synchronizes a user's conversations with the servers."""
        return self._user != ""

    def begin(self, user: str, state: PlacesState) -> None:
        """Start synchronizing. `state`: the user's conversations, as stored on the servers."""
        self._user, self._index, self._acted = user, state.index, float("-inf")
        self._joined = tuple(place.place for place in state.places if place.joined)
        for place in state.places:
            self._places.update(place, state.index)

    def end(self) -> None:
        """Stop synchronizing."""
        self._user = ""

    def rename(self, channel: str, name: str) -> None:
        """Record that the servers know a joined channel by another name now, or by none if `name` is empty."""
        self._joined = tuple(filter(None, (name if place == channel else place for place in self._joined)))

    def act(self) -> None:
        """Record that the user is active at this prompt."""
        self._acted = time.monotonic()

    def synchronize(self, servers: PlaceKeeper, here: str, joined: tuple[str, ...], ignored: tuple[str, ...]) -> None:
        """Send this prompt's changes, and apply the changes made at other prompts. `here`: the open conversation."""
        user = self._user
        if not user:
            return
        try:
            self._send(servers, user, here if time.monotonic() < self._acted + READING_SECONDS else "", joined)
            state = servers.places(user, after=self._index, ignored=ignored)
        except ClientError as error:
            if error.rule in ("name_protected", "name_freed") and user == self._user:
                self.name_refusal = str(error)
            return
        self.name_refusal = ""
        if user != self._user:
            return  # logged out meanwhile
        fits = [self._places.update(place, state.index) for place in state.places]
        if all(fits):
            self._index = state.index

    def _send(self, servers: PlaceKeeper, user: str, here: str, joined: tuple[str, ...]) -> None:
        read = self._places.unstored(here)
        moved = {place: False for place in self._joined if place not in joined}
        moved |= {
            place: True for place in reversed(joined) if place not in self._joined or self._was_opened(place, joined)
        }
        for place in dict.fromkeys([*read, *moved]):
            try:
                servers.mark_place(user, place, read=read.get(place, 0), joined=moved.get(place))
            except RefusedError as refusal:
                if not refusal.rule.endswith("_unknown"):  # the conversation was removed
                    raise
        self._places.store(read)
        self._joined = joined

    def _was_opened(self, place: str, joined: tuple[str, ...]) -> bool:
        """Whether the user has switched to this conversation since the last synchronization."""
        return place == joined[0] != self._joined[0]
