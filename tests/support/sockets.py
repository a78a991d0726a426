"""Contexts that must end in time, threads that must stop, and free addresses."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from coreto.net.sockets import Context, make_context
from coreto.net.threads import ThreadError
from coreto.net.worker import Worker
from coreto.texts import ExplainedError
from tests.support.ports import free_port

END_SECONDS = 30.0

Anything = TypeVar("Anything")
AnyWorker = TypeVar("AnyWorker", bound=Worker)


def within[Anything](seconds: float, action: Callable[[], Anything], what: str) -> Anything:
    """Return the result of `action`; fail with `what` if it takes too long, and raise its errors."""
    results: list[Anything] = []
    errors: list[BaseException] = []

    def run() -> None:
        try:
            results.append(action())
        except BaseException as error:
            errors.append(error)

    thread = threading.Thread(target=run, name=f"within {what}", daemon=True)
    thread.start()
    thread.join(seconds)
    assert not thread.is_alive(), f"{what}: not within {seconds} s"
    if errors:
        raise errors[0]
    return results[0]


@contextmanager
def ending_context() -> Iterator[Context]:
    """A ZeroMQ context; a remaining thread or socket is a failure."""
    earlier_threads = set(threading.enumerate())
    context = make_context()
    try:
        yield context
    except BaseException:
        context.destroy(linger=0)  # report the failure itself, not its remains in a later test
        raise
    remaining_threads = role_threads() - earlier_threads
    within(END_SECONDS, context.term, "the end of the context (a socket is left)")
    assert not remaining_threads


@contextmanager
def stopping_workers() -> Iterator[Callable[[AnyWorker], AnyWorker]]:
    """Starts workers; each of them must stop on request."""
    workers: list[Worker] = []

    def start(worker: AnyWorker) -> AnyWorker:
        workers.append(worker)
        worker.on_failure = _escalate_unexpected
        worker.start()
        return worker

    yield start
    for worker in reversed(workers):
        worker.stop()
    assert [worker.name for worker in workers if not worker.join()] == []


def _escalate_unexpected(failure: ThreadError) -> None:
    """A test that provokes a halt or a refusal reads `failure` itself."""
    if not isinstance(failure.__cause__, ExplainedError):
        raise failure


def role_threads() -> set[threading.Thread]:
    """Return the running threads of roles and clients."""
    return {thread for thread in threading.enumerate() if thread.name.startswith("coreto-")}


def free_address() -> str:
    """Return a TCP address on loopback that is free at this moment."""
    return f"tcp://127.0.0.1:{free_port()}"
