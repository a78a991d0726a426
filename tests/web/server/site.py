"""The web interface's web server with a fake chat, and requests to it."""

import http.client
import json
from contextlib import closing
from email.message import Message
from typing import NamedTuple

from coreto.web.hosting.process_pipes import listen
from coreto.web.server.access_keys import KEY_HEADER, TAB_HEADER, Keys
from coreto.web.server.server import PageServer
from coreto.web.timeline.replay import RecordedFeed
from tests.support.journals import real

TAB = "0123456789abcdef"
SECONDS = 20
PROXY = "aula.example"


class FakePeople:
    """Answers every line with itself."""

    def __init__(self):
        self.lines = []

    async def run(self, tab, right, line, lang, number, machine):
        self.lines.append((right, line, machine))
        return {"done": line}

    def received(self, tab):
        return []

    def sync_tabs(self):
        pass

    def close(self):
        pass


class Answer(NamedTuple):
    """What a browser is sent."""

    status: int
    headers: Message
    body: bytes


class Site:
    """A page server, and a browser that may lie."""

    def __init__(self, feed=None, parts=()):
        self.keys = Keys()
        self.people = FakePeople()
        self.troubles: list[str] = []
        feed = feed or RecordedFeed(real("kill-3.jsonl"))
        self.server = PageServer(
            feed, self.keys, self.people, parts=parts, host_names=[PROXY], report_error=self.troubles.append
        )
        self.host = f"127.0.0.1:{self.server.start(listen('127.0.0.1', 0))}"

    def ask(self, path, *, right="teach", method="GET", body=None, machine="127.0.0.1", **changes):
        """Send what our own page would send, with some headers changed, or left out (None); return the answer."""
        headers = {"Host": self.host, "Origin": f"http://{self.host}", "Content-Type": "application/json"}
        headers |= {KEY_HEADER: self.keys.key(right), TAB_HEADER: TAB}
        headers |= {name.replace("_", "-"): value for name, value in changes.items()}
        connection = http.client.HTTPConnection(self.host, timeout=SECONDS, source_address=(machine, 0))
        connection.putrequest(method, path, skip_host=True, skip_accept_encoding=True)
        body = b"" if body is None else body if isinstance(body, bytes) else json.dumps(body).encode()
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            if value is not None:
                connection.putheader(name, value)
        connection.endheaders(body)
        with closing(connection), connection.getresponse() as response:
            return Answer(response.status, response.headers, response.read())
