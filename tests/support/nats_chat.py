"""A cluster whose log is in NATS, with a client and the notices for its user."""

from contextlib import contextmanager

import msgspec
import pytest

from coreto.client.client import Client
from coreto.launcher.admin.control_client import ControlClient
from coreto.texts import ExplainedError
from tests.support.running import plan, running
from tests.support.waiting import wait_applied, wait_until

SECONDS = 60.0


class Chat:
    """A running cluster, with what it has told the user."""

    def __init__(self, cluster, client, notices):
        self.cluster, self.client, self.notices = cluster, client, notices
        self.control = ControlClient(cluster.folder.control)

    def write(self, *texts):
        self.client.login("ana")
        if "geral" not in self.client.channels():
            self.client.create_channel("geral")
        for text in texts:
            self.client.publish("ana", "geral", text)

    def history(self):
        return [row.message for row in self.client.history(channel="geral")]

    def wait_told(self, words):
        wait_until(lambda: words in " ".join(self.notices), f"the user reads '{words}'", SECONDS)

    def wait_stored(self, *names):
        wait_applied((row["address"] for row in self.cluster.info()["servers"] if row["name"] in names), SECONDS)


@contextmanager
def chat(data, *log, servers=3):
    notices = list[str]()
    wanted = msgspec.structs.replace(plan(data=data, servers=servers, say=notices.append), log=log)
    with running(wanted) as cluster, Client(cluster.broker, context=cluster.context) as client:
        yield Chat(cluster, client, notices)


def refusal(data, *log, servers=3):
    with pytest.raises(ExplainedError) as caught, chat(data, *log, servers=servers):
        pass
    return str(caught.value)
