"""A whole cluster in this process."""

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from coreto.journal.sink import nowhere
from coreto.launcher.addresses import Addresses, Transport
from coreto.launcher.cluster import Cluster, Plan
from tests.support.ports import free_base_port
from tests.support.program import END_SECONDS
from tests.support.sockets import within

START_SECONDS = 60.0
FILES = Path("/proc/self/fd")


def plan(
    transport: Transport = "both",
    *,
    servers: int = 3,
    data: Path | None = None,
    base_port: int = 0,
    say: Callable[[str], None] = lambda sentence: None,
) -> Plan:
    """The plan of a cluster: by default three servers with temporary data, on free ports."""
    addresses = Addresses(transport, "127.0.0.1", base_port or free_base_port())
    return Plan(addresses=addresses, servers=servers, data=data, language="en", say=say, sink=nowhere)


@contextmanager
def running(wanted: Plan) -> Iterator[Cluster]:
    """A ready cluster; it must start and stop in time."""
    cluster = Cluster(wanted)
    try:
        assert cluster.take_folder()
        within(START_SECONDS, cluster.start, "the start of the cluster")
        yield cluster
    finally:
        within(END_SECONDS, cluster.stop, "the stop of the cluster")


def held() -> tuple[int, Counter[str]]:
    """Return the threads of this process, and its open files by type."""
    kinds: Counter[str] = Counter()
    for handle in list(FILES.iterdir()) if FILES.exists() else []:
        try:
            kinds[handle.readlink().name.partition(":")[0]] += 1
        except OSError:  # the handle that was used for this list
            continue
    return threading.active_count(), kinds


def holds_no_more_than(before: tuple[int, Counter[str]]) -> bool:
    """Less is possible too: a thread of an earlier test may still have been ending when `before` was taken."""
    threads, files = held()
    return threads <= before[0] and not files - before[1]
