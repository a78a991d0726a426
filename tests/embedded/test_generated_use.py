"""Generated sequences of what programs do to clients, subscriptions and a cluster: each reader gets the history."""

import asyncio
import gc
import secrets
from contextlib import suppress
from dataclasses import dataclass, field

import pytest
from hypothesis import Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule, run_state_machine_as_test

from coreto import Client
from coreto.client import ClosedError, Publication, Subscription, TimedOutError
from tests.embedded.programs import interrupted
from tests.support.repetitions import repetitions
from tests.support.waiting import STATE_SECONDS, wait_applied

pytestmark = pytest.mark.processes

KINDS = st.sampled_from(["channel", "user"])
STEPS = st.integers(1, 400)
WHICH = st.integers(0, 5)


@dataclass
class Reader:
    client: Client
    messages: Subscription
    kind: str
    starts: range
    """The messages after which it may begin. An interrupted write may be stored while it subscribes."""
    got: list[Publication] = field(default_factory=list)

    def read(self, seconds):
        self.got.append(self.messages.receive(seconds))

    async def read_for_ever(self):
        async for message in self.messages:
            self.got.append(message)


class Programs(RuleBasedStateMachine):
    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.writer, self.down = cluster, cluster.client(), ""
        self.names = {kind: kind + secrets.token_hex(4) for kind in ("channel", "user")}
        self.readers, self.interruptions = [], []
        self.writer.login(self.names["user"])
        self.writer.create_channel(self.names["channel"])

    def history(self, kind):
        self.writer.ask("users", level="linear")
        return self.writer.history(**{kind: self.names[kind]}, after=0, limit=500)

    def verify(self, reader):
        self.publish(reader.kind, 1)
        history = self.history(reader.kind)
        while not reader.got or reader.got[-1].seq < len(history):
            reader.read(STATE_SECONDS)
        assert reader.got in [history[start:] for start in reader.starts]
        assert len({row.message for row in history}) == len(history)

    @initialize(kind=KINDS)
    def begin(self, kind):
        self.subscribe(kind, None)

    @rule(kind=KINDS, count=st.integers(1, 8))
    def publish(self, kind, count):
        send = self.writer.publish if kind == "channel" else self.writer.message
        for _number in range(count):
            send(self.names["user"], self.names[kind], secrets.token_hex(5))

    @rule(kind=KINDS, back=st.none() | st.integers(0, 9))
    def subscribe(self, kind, back):
        # A new client that knows only the broker cannot find the servers while the broker is down.
        # Exempt by operations.md: "If lab-01 fails, phones and student programs stop working."
        client = self.cluster.client() if self.down == "broker" else Client(self.cluster.broker)
        stored = len(self.history(kind))
        after = None if back is None else max(0, stored - back)
        messages = client.subscribe(**{kind: self.names[kind]}, after=after)
        # Exempt by python.md: "if it had left already, it may still take effect"
        starts = range(stored, len(self.history(kind)) + 1) if after is None else range(after, after + 1)
        self.readers.append(Reader(client, messages, kind, starts))

    @rule(step=st.just(0) | STEPS)
    def read_or_be_interrupted(self, step):
        for reader in self.readers:
            # Exempt by python.md: "You can call it again."
            with suppress(TimedOutError):
                self.interruptions.append(interrupted(lambda reader=reader: reader.read(0.02), step))

    @rule(kind=KINDS)
    def poll(self, kind):
        self.publish(kind, 1)
        stored = len(self.history(kind))
        for reader in self.readers:
            if reader.kind == kind:
                with suppress(TimedOutError):
                    while True:
                        reader.read(0)
                assert reader.got[-1].seq >= stored

    @rule(kind=KINDS, turns=st.integers(0, 12))
    def wait_in_tasks_and_cancel_them(self, kind, turns):
        async def run():
            tasks = [asyncio.create_task(reader.read_for_ever()) for reader in self.readers]
            for turn in range(turns):
                if turn % 4 == 2:
                    self.publish(kind, 2)
                await asyncio.sleep(0.001 * (turn % 3))
            for task in tasks:
                task.cancel()
            outcomes = await asyncio.gather(*tasks, return_exceptions=True)
            assert all(isinstance(outcome, asyncio.CancelledError) for outcome in outcomes), outcomes

        asyncio.run(run())

    @rule(kind=KINDS)
    def await_a_message(self, kind):
        async def read_until(reader, seq):
            while not reader.got or reader.got[-1].seq < seq:
                reader.got.append(await asyncio.wait_for(anext(reader.messages), STATE_SECONDS))

        self.publish(kind, 1)
        stored = len(self.history(kind))
        for reader in self.readers:
            if reader.kind == kind:
                asyncio.run(read_until(reader, stored))

    @rule(kind=KINDS, step=st.integers(1, 150))
    def interrupt_a_write(self, kind, step):
        self.interruptions.append(interrupted(lambda: self.publish(kind, 1), step))

    @rule(which=WHICH, how=st.sampled_from(["messages", "client", "drop"]))
    def end_a_reader(self, which, how):
        reader = self.readers.pop(which % len(self.readers))
        self.verify(reader)
        if not self.readers:
            self.subscribe(reader.kind, None)
        if how == "drop":
            del reader
            gc.collect(1)
        else:
            getattr(reader, how).close()
            with pytest.raises(ClosedError):
                reader.read(None)

    @rule(role=st.sampled_from(["coordinator", "proxy", "broker", "s1"]))
    def kill(self, role):
        # One role is down at a time, because two could be a majority of the servers.
        # Exempt by lab.md: "A message is acknowledged once a majority of the *voters* has written it to disk."
        self.restart()
        self.down = (self.writer.election()["coordinator"] or "s3") if role == "coordinator" else role
        self.cluster.execute(f"kill {self.down}")

    def restart(self):
        if self.down:
            self.cluster.execute(f"restart {self.down}")
            wait_applied(self.cluster.servers.values())
        self.down = ""

    def teardown(self):
        try:
            for reader in self.readers:
                with reader.client:
                    self.verify(reader)
        finally:
            self.restart()
            self.writer.close()


@pytest.mark.filterwarnings("ignore::ResourceWarning")  # pyzmq's, for a socket that was being opened
def test_every_subscriber_receives_the_full_history_under_random_api_usage(local, monkeypatch, patient_polls):
    monkeypatch.setattr("coreto.core.client.fetch.HISTORY_ROWS_MAX", 3)
    monkeypatch.setattr("coreto.client.subscription_driver.HINTS_MAX", 6)
    limits = settings(max_examples=repetitions(3), stateful_step_count=25, phases=[Phase.generate])
    run_state_machine_as_test(lambda: Programs(local), settings=limits)
