"""A fake server for tests of the broker."""

import time
from types import TracebackType
from typing import Self, TypeVar

import msgpack
import zmq

from coreto.net.sockets import connected_socket
from coreto.wire.broker_messages import (
    PROBE,
    AnswerItem,
    Answers,
    Ready,
    RegisterSession,
    SessionRegistered,
    Work,
    WorkItem,
)
from coreto.wire.broker_messages import read_backend as read
from coreto.wire.broker_messages import write_backend as write
from coreto.wire.log import Epoch
from tests.support.plain import Context

ANSWER_SECONDS = 5.0
HEARTBEAT_MS = 100

Message = TypeVar("Message", Work, RegisterSession)


class FakeServer:
    """A DEALER that speaks `wire.broker_messages`; it sends heartbeats while it waits."""

    def __init__(self, context: Context, address: str, name: str, *, coordinates: int = 0) -> None:
        self._socket = connected_socket(context, zmq.DEALER, address, queue_until_connected=True)
        self._name = name
        self._epoch = coordinates
        self.broker = ""
        """The name of the broker that sent work last; answers contain it."""
        self.waiting: list[Work | RegisterSession] = []
        """Messages that arrived while the test waited for a different one."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: object, trace: TracebackType | None) -> None:
        self.close()

    def ready(self, incarnation: int = 1) -> None:
        """Send a heartbeat."""
        role = "coordinator" if self._epoch else "follower"
        state = {"role": role, "epoch": Epoch(self._epoch, self._name), "commit": 0, "applied": 0}
        identity = {"name": self._name, "replica": f"id-{self._name}", "cluster": "cluster", "incarnation": incarnation}
        self.send_raw(write(Ready(**identity, **state)))  # type: ignore[arg-type]  # the keys are known

    def open(self, start: int) -> RegisterSession:
        """Wait until the broker asks for its start, and answer."""
        registration = self.receive(RegisterSession)
        self.send_raw(write(SessionRegistered(nonce=registration.nonce, session_id=start)))
        return registration

    def work(self, count: int = 1) -> list[WorkItem]:
        """Receive this many requests."""
        items: list[WorkItem] = []
        while len(items) < count:
            work = self.receive(Work)
            self.broker = work.broker
            items += work.items
        return items

    def has_work(self) -> bool:
        """Whether a request arrives soon."""
        self._receive_waiting(HEARTBEAT_MS)
        return any(isinstance(message, Work) for message in self.waiting)

    def answer(self, item: WorkItem, code: str = "ok", index: int = 0, **data: object) -> None:
        """Answer a request."""
        body = msgpack.packb({"service": "answer", "data": data})
        self.send_raw(
            write(Answers(broker=self.broker, items=(AnswerItem(item.number, code, index, body, item.copy),)))
        )

    def receive(self, kind: type[Message]) -> Message:
        """Return the next message of a type; fail if none arrives."""
        deadline = time.monotonic() + ANSWER_SECONDS
        while True:
            for message in self.waiting:
                if isinstance(message, kind):
                    self.waiting.remove(message)
                    return message
            assert time.monotonic() < deadline, f"{self._name} got no {kind.__name__}"
            self.ready()
            self._receive_waiting(HEARTBEAT_MS)

    def send_raw(self, *frames: bytes) -> None:
        """Send any frames."""
        self._socket.send_multipart(frames)

    def close(self) -> None:
        """Close the connection."""
        self._socket.close()

    def _receive_waiting(self, milliseconds: int) -> None:
        while self._socket.poll(milliseconds):
            raw = self._socket.recv()
            message = read(raw) if raw != PROBE else None
            if isinstance(message, Work | RegisterSession):
                self.waiting.append(message)
            milliseconds = 0
