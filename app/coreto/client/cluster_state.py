"""Reads the state of the cluster, from one server or from all of them."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

import msgspec

from coreto.client.client import Client
from coreto.client.direct_requests import Answer
from coreto.client.reference_list import ListedServer, ServerAnswer, ask_each
from coreto.net.sockets import Context

TIMESTAMP_KEY = "timestamp"
"""The key of the sender's clock in every reply."""
SURVEY_MS = 3000
"""Maximum wait for the status of one server, in milliseconds."""
STATUS_ATTEMPTS_MAX = 3
"""Maximum servers to ask until one of them is in contact with the coordinator."""


class ClusterStatus(msgspec.Struct, frozen=True):
    """The state of the cluster as one server reports it."""

    status: dict[str, Any]
    servers: list[dict[str, Any]] | None
    """The reference's list of live servers, or None if the reference does not answer."""
    offset: float | None
    """Seconds by which the server's clock is ahead of this computer's clock, or None if the reply contains no time."""
    coordinator_contacts: dict[str, bool] = {}
    """For each voter that replied: whether it is in contact with the coordinator. For the coordinator itself, this is
    true."""
    entry_server: str = ""
    """The server at which the client entered because the broker failed, or an empty string."""
    has_proxy: bool = True


class SurveyedServer(msgspec.Struct, frozen=True):
    """The state of one server, or the reason why it did not reply."""

    name: str
    rank: int
    status: dict[str, Any] = {}
    offset: float | None = None
    round_trip: float | None = None
    """Seconds from the request to the reply."""
    received_at: float = 0.0
    """Time of the reply, in seconds of `time.perf_counter`."""
    error: str = ""


def best_status(client: Client) -> Answer:
    """Return the status of one server, preferably one that is in contact with the coordinator, or that knows why there
    can be none."""
    answers = []
    for _attempt in range(STATUS_ATTEMPTS_MAX):
        sent_at = time.perf_counter()
        status = client.status()
        answer = Answer(status, sent_at, received_at=time.perf_counter())
        is_cut_off = status.get("quorum") is False  # external servers do not send this field
        if not is_cut_off or status.get("has_lost_majority"):
            return answer
        answers.append(answer)
    return answers[0]


def survey(context: Context, servers: Sequence[ListedServer], timeout_ms: int = SURVEY_MS) -> list[SurveyedServer]:
    """Return the state of each of the given servers."""
    return [_surveyed_server(reply) for reply in ask_each(context, servers, "status", timeout_ms=timeout_ms)]


def _surveyed_server(reply: ServerAnswer) -> SurveyedServer:
    server = reply.server
    answer = reply.answer
    if answer is None:
        return SurveyedServer(server.name, server.rank, error=str(reply.error))
    offset = answer.clock_offset(TIMESTAMP_KEY)
    return SurveyedServer(server.name, server.rank, answer.data, offset, answer.round_trip, answer.received_at)
