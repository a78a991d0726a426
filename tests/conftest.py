"""Fixtures of the tests that run the program."""

import gc
import io
import itertools
import os
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from contextlib import ExitStack, nullcontext
from pathlib import Path

import hypothesis
import pytest
import zmq

from coreto.texts import activate
from tests.support.browser import chromium
from tests.support.cluster import RUNNING, Cluster
from tests.support.costs import CostMeter, CostTable
from tests.support.crash_guard import CrashGuard
from tests.support.delays import SeededDelays
from tests.support.engine import require_engine
from tests.support.failures import FailurePrinter
from tests.support.groups import group_of, mark_groups, only_computing
from tests.support.own_network import enter_own_network
from tests.support.plain import Context, PlainClient
from tests.support.ports import use_every_port
from tests.support.raw import RawClient
from tests.support.sockets import END_SECONDS, within
from tests.support.stages import Stage
from tests.support.subscriber import Subscriber
from tests.support.tiers import MARKED_TIERS, describe, is_named, selects, selects_file, tier_of
from tests.support.tools import MISSING, missing, require

hypothesis.settings.register_profile(
    "any machine", deadline=None, derandomize=True, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.load_profile("any machine")
# Children inherit a signal that `nohup` or a shell's `&` ignores, but no handler. Tests send them these signals.
for number in filter(None, (signal.SIGINT, getattr(signal, "SIGHUP", None))):
    if signal.getsignal(number) == signal.SIG_IGN:
        signal.signal(number, lambda _number, _frame: None)

# Files that another system cannot even import.
collect_ignore = []
if sys.platform != "linux":  # no network namespaces, no /proc
    collect_ignore += ["networks", "packaging/test_programs.py", "packaging/test_windows.py", "faults/test_leaks.py"]
    collect_ignore += ["cli/teaching/test_simulate_stopped.py", "walks"]
if sys.platform == "win32":  # no SIGHUP, no pseudo terminals, no limit on open files
    collect_ignore += ["launcher/program/test_signals.py", "packaging/test_launchers.py", "net/test_files.py"]

NEWEST_NATS = Path(__file__).parents[1] / ".cache/nats-newest/usr/sbin"
STOP_SIGNALS = [getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK") if hasattr(signal, name)]
COLLECT_AFTER = 20_000
"""New objects between two runs of the garbage collector. The default of 700 slows simulations down."""


def pytest_addoption(parser: pytest.Parser) -> None:
    for tier in ("default", "changed", *MARKED_TIERS):
        about = f"select the {tier} tests"
        parser.addoption(f"--{tier}", dest="tier", action="store_const", const=tier, help=about)
    parser.addoption("--stage", metavar="GROUP:PLAN", help="for tests/support/stages.py")
    parser.addoption("--costs", metavar="FILE", help="append what each test costs to this CSV file")
    parser.addoption("--delays", metavar="SEED", help="delay threads by this seed; see scripts/races")
    parser.addoption("--regenerate", action="store_true", help="rewrite app/coreto/simulator/scripts/builtin")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(CostMeter())
    config.pluginmanager.register(CrashGuard(config))
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(CostTable(config.getoption("costs")))
    if stage := config.getoption("stage"):
        config.pluginmanager.register(Stage(stage))
        if not hasattr(config, "workerinput"):
            config.pluginmanager.register(FailurePrinter(config))
    if seed := config.getoption("delays"):
        config.pluginmanager.register(SeededDelays(seed))


def pytest_report_header(config: pytest.Config) -> list[str]:
    return [] if config.getoption("stage") else describe(tier_of(config))


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    return (collection_path.match("test_*.py") and not selects_file(tier_of(config), collection_path)) or None


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the garbage collector away from the collected tests, which are many objects and live to the end."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(COLLECT_AFTER)
        gc.enable()


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Run each test that needs NATS with the oldest version that Coreto supports, and nightly with the newest."""
    if any("nats-server" in mark.args for mark in metafunc.definition.iter_markers("needs")):
        newest = pytest.param(NEWEST_NATS, marks=pytest.mark.nightly("CI runs it with NATS 2.10"))
        metafunc.parametrize("_nats_version", [None, newest], ids=["nats", "newest nats"], indirect=True)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep the tests of the tier and those that are named, and give each the marker of its group."""
    tier = tier_of(config)
    selected = {item for item in items if selects(tier, item) or is_named(item)}
    config.hook.pytest_deselected(items=[item for item in items if item not in selected])
    items[:] = [item for item in items if item in selected]
    mark_groups(items)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Leave the machine's network. A test that installs packages returns to it with `machine_network`."""
    if any(group_of(item) != "compute" for item in session.items) and enter_own_network():
        use_every_port()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None]:
    with only_computing() if group_of(item) == "compute" else nullcontext():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    with only_computing() if group_of(item) == "compute" else nullcontext():
        return (yield)


@pytest.hookimpl(specname="pytest_runtest_setup")
def pytest_require_programs(item: pytest.Item) -> None:
    for mark in item.iter_markers("needs"):
        for tool in mark.args:
            require(tool)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print what the tests recorded, and the programs that were missing."""
    for report in terminalreporter.getreports("passed") + terminalreporter.getreports("failed"):
        for name, value in report.user_properties:
            terminalreporter.write_line(f"{name}: {value}")
    reasons = Counter(
        str(report.longrepr[-1]).partition(MISSING)[2] for report in terminalreporter.getreports("skipped")
    )
    for tool, count in sorted(reasons.items()):
        if tool:
            terminalreporter.write_line(f"{count} skipped, because this is {MISSING}{tool}", yellow=True)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Print the output of all running clusters when a test fails."""
    report = yield
    if report.failed:
        for cluster in RUNNING:
            report.sections.append((f"stderr of the cluster at {cluster.base_port}", cluster.errors()))
    return report


@pytest.fixture(autouse=True)
def _signal_handlers() -> Iterator[None]:
    """Fail a test that leaves a signal handler behind, and spare the later tests."""
    before = {number: signal.getsignal(number) for number in STOP_SIGNALS}
    yield
    left = [number for number in STOP_SIGNALS if signal.getsignal(number) != before[number]]
    for number in left:
        signal.signal(number, before[number])
    assert not left, "the test has left these signal handlers behind"


@pytest.fixture(autouse=True)
def _english_again() -> Iterator[None]:
    """A command that runs in this process sets its language, which the later tests would inherit."""
    yield
    activate("en")


@pytest.fixture(autouse=True)
def _nats_version(request: pytest.FixtureRequest) -> None:
    """Put the folder of the chosen nats-server first on the path."""
    if folder := getattr(request, "param", None):
        if not folder.exists():
            missing("the newest nats-server (scripts/install-nats)")
        request.getfixturevalue("monkeypatch").setenv("PATH", str(folder), prepend=os.pathsep)


@pytest.fixture
def port_stays_busy(monkeypatch: pytest.MonkeyPatch) -> None:
    """Do not wait for a port that this process has bound, as a restart would."""
    monkeypatch.setattr("coreto.net.sockets.REBIND_SECONDS", 0.0)


@pytest.fixture(scope="session")
def context() -> Iterator[Context]:
    """One ZeroMQ context for all clients."""
    made: Context = zmq.Context()
    yield made
    within(END_SECONDS, lambda: made.destroy(linger=0), "the end of the context of all clients (a socket is left)")


@pytest.fixture(scope="module")
def browser():
    """Chromium, for one file only: while Playwright runs, its event loop keeps other tests from starting one."""
    with chromium() as started:
        yield started


@pytest.fixture(scope="session")
def engine():
    """A real Docker engine."""
    return require_engine()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A running cluster for the whole file; it must also stop normally."""
    with Cluster(tmp_path_factory.mktemp("cluster")) as running:
        yield running
        assert running.end() == 0
    assert "Traceback" not in running.errors()


@pytest.fixture
def new_cluster(tmp_path: Path) -> Iterator[Callable[..., Cluster]]:
    """Creates clusters that are not started, and stops those that still run after the test."""
    with ExitStack() as stack:

        def make(*arguments: str | Path, base_port: int = 0) -> Cluster:
            made = Cluster(tmp_path, *arguments, base_port=base_port)
            stack.callback(made.close)
            return made

        yield make


@pytest.fixture
def connect(context: Context) -> Iterator[Callable[[str], PlainClient]]:
    """Connects plain clients and closes them."""
    with ExitStack() as stack:
        yield lambda address: stack.enter_context(PlainClient(context, address))


@pytest.fixture
def client(cluster: Cluster, connect: Callable[[str], PlainClient]) -> PlainClient:
    """A plain client of the broker."""
    return connect(cluster.broker)


@pytest.fixture
def raw(cluster: Cluster, context: Context) -> Iterator[RawClient]:
    """A client of the broker that sends any frames."""
    with RawClient(context, cluster.broker) as made:
        yield made


@pytest.fixture
def subscribe(cluster: Cluster, context: Context, client: PlainClient) -> Iterator[Callable[..., Subscriber]]:
    """Creates subscribers that receive everything from now on."""
    with ExitStack() as stack:

        def make(*topics: str) -> Subscriber:
            made = stack.enter_context(Subscriber(context, cluster.proxy, *topics))
            return made.tune_in(client)

        yield make


@pytest.fixture
def run_cli(capsys, monkeypatch):
    """Runs a command in this process, which is faster than a new interpreter. Its input is empty."""
    from coreto.cli import main

    monkeypatch.setattr(sys, "stdin", io.StringIO())  # reading pytest's stand-in would crash the command

    def run_cli(*words):
        try:
            status = main([*map(str, words), "--lang", "en"])
        except SystemExit as end:
            status = end.code
        printed = capsys.readouterr()
        return subprocess.CompletedProcess(words, status, printed.out, printed.err)

    return run_cli


_numbers = itertools.count(1)


@pytest.fixture
def unique_name() -> Callable[[str], str]:
    """Creates names that no other test uses."""
    return lambda prefix: f"{prefix}-{next(_numbers)}"
