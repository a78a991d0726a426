"""Splits the frames of a client's message into two parts: the route for the reply, and the request."""

from __future__ import annotations

from coreto.wire.limits import FRAMES_PER_MESSAGE

DELIMITER = b""


class UnframedError(ValueError):
    """Raised if a message is not a request. `route`: the frames with the address for the reply."""

    def __init__(self, route: tuple[bytes, ...], rule: str) -> None:
        super().__init__(rule)
        self.route = route
        self.rule = rule


def split(frames: list[bytes]) -> tuple[tuple[bytes, ...], bytes]:
    """Return (route, body) of a request received on a ROUTER; raise `UnframedError` for any other message.

    A reply is `[*route, reply]`. The route includes the empty delimiter frame of a REQ. A DEALER may omit this frame.
    """
    if DELIMITER in frames[1:-1]:
        end = frames.index(DELIMITER, 1) + 1
        route = tuple(frames[:end])
    else:
        end = len(frames) - 1 if len(frames) > 1 else 1
        route = tuple(frames[:end])
    if len(frames) > FRAMES_PER_MESSAGE:
        raise UnframedError(_shortest_route(frames, end), "parts_many")
    if len(frames) != end + 1:
        raise UnframedError(route, "not_readable")
    return route, frames[end]


def _shortest_route(frames: list[bytes], end: int) -> tuple[bytes, ...]:
    return tuple(frames[:2]) if end >= 2 and frames[1] == DELIMITER else (frames[0],)
