"""A whole cluster in this process."""

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from coreto.journal.sink import Sink, nowhere
from coreto.launcher.cluster import Cluster, ClusterOutputs, ClusterPage
from coreto.launcher.config.addresses import Addresses, Transport
from coreto.launcher.config.description import ClusterDescription
from tests.support.ports import free_base_port
from tests.support.program import END_SECONDS
from tests.support.sockets import within
from tests.support.waiting import wait_until

START_SECONDS = 60.0
FILES = Path("/proc/self/fd")
THREADS = Path("/proc/self/task")


class Plan(ClusterDescription, frozen=True, kw_only=True):
    """A description together with its outputs."""

    say: Callable[[str], None]
    sink: Sink = nowhere
    page: ClusterPage | None = None


def cluster_of(cluster_plan: Plan) -> Cluster:
    return Cluster(cluster_plan, ClusterOutputs(cluster_plan.say, cluster_plan.sink, cluster_plan.page))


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
    return Plan(addresses=addresses, servers=servers, data=data, language="en", say=say)


def start_within(seconds: float, cluster: Cluster) -> None:
    """Start a cluster in a thread, and wait until the system has ended that thread, which is later than `join`.

    At that moment Linux sends SIGCONT to the thread's children (see `_resume_when_parent_exits`), which ends a pause.
    """

    def start() -> Path:
        cluster.start()
        return THREADS / str(threading.get_native_id())

    thread_folder = within(seconds, start, "the start of the cluster")
    wait_until(lambda: not thread_folder.exists(), "the end of the thread that started the cluster")


@contextmanager
def running(cluster_plan: Plan) -> Iterator[Cluster]:
    """A ready cluster; it must start and stop in time."""
    cluster = cluster_of(cluster_plan)
    try:
        assert cluster.take_folder()
        start_within(START_SECONDS, cluster)
        yield cluster
    finally:
        within(END_SECONDS, cluster.stop, "the stop of the cluster")


def held() -> tuple[int, Counter[str]]:
    """Return the number of threads of this process, and of its open files by type."""
    return threading.active_count(), Counter(target.name.partition(":")[0] for _handle, target in _open_files())


def holdings() -> set[object]:
    """Return each thread and each open file of this process. Unlike a count, a new one is not hidden by the end of
    one that an earlier test left."""
    return {*threading.enumerate(), *_open_files()}


def _open_files() -> Iterator[tuple[str, Path]]:
    if not FILES.exists():
        return
    for handle in list(FILES.iterdir()):
        with suppress(OSError):  # the handle that was used for this list
            yield handle.name, handle.readlink()
