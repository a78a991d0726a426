"""The thread that talks to NATS."""

import pytest
from nats.errors import Error, MaxPayloadError
from nats.js.errors import APIError

from coreto.core.consensus.stream import Bookmark
from coreto.net.worker import Worker
from coreto.roles.jetstream import api as nats_api
from coreto.roles.jetstream.stream import StreamLink
from tests.support.waiting import wait_until


class Reader(Worker):
    def open(self):
        self.stream = StreamLink(self, self._context, ["nats://127.0.0.1:1"], "cluster", Bookmark())

    def turn(self, ready, now):
        list(self.stream.messages())

    def close(self):
        self.stream._thread.join()
        self.stream.close()
        self.has_closed = True


@pytest.mark.parametrize("task", ["_stay_connected", "_monitor_stream"])
@pytest.mark.expects_crash("ZeroDivisionError")
def test_unexpected_error_in_a_task_ends_the_server(context, monkeypatch, task):
    async def fail(*_arguments):
        raise ZeroDivisionError

    monkeypatch.setattr(StreamLink, "_connect", lambda self: self._loop.create_future())
    monkeypatch.setattr(StreamLink, task, fail)
    reader, ended = Reader("s1", context), []
    reader.on_end = ended.append
    reader.begin()
    try:
        wait_until(lambda: ended, "the server ends")
    finally:
        reader.stop()
        reader.join()
    assert isinstance(reader.failure, ZeroDivisionError)
    assert reader.has_closed


@pytest.mark.parametrize(
    ("error", "said_separately", "reason"),
    [
        (TimeoutError(), Error("nats: permissions violation for publish"), "permissions violation for publish"),
        (APIError(err_code=10047, description="insufficient storage"), None, "insufficient storage"),
        (MaxPayloadError(), None, "maximum payload exceeded"),
    ],
)
def test_nats_refusal_is_reported_with_the_original_error(error, said_separately, reason):
    errors = nats_api.LatestError()
    errors.latest = said_separately
    sentence = nats_api.explain_failed_request("coreto-c1", error, errors)
    assert (sentence.code, sentence.fields) == ("stream_refused", {"reason": reason})
