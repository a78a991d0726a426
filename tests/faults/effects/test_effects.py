"""Every command that changes a cluster does what it says, until its cure. The rows are in `table.py`."""

import itertools
import typing

import pytest

from coreto.commands.handlers import COMMANDS
from coreto.faults.links import LINK_FAULTS
from coreto.faults.roles import ROLE_FAULTS
from coreto.launcher.config.role_config import RoleConfig
from tests.faults.effects.observed_cluster import COORDINATOR, FOLLOWER, JOINED, SERVERS, observed_cluster
from tests.faults.effects.table import LINKS, ROLES, TABLE, TARGETS
from tests.support.tools import needs
from tests.support.variants import marked
from tests.support.waiting import wait_until

READING_COMMANDS = {
    *("servers", "top", "status", "members", "clocks", "election", "log", "why", "trace", "diagram", "faults"),
    *("learn", "page"),
}
"""The commands for the cluster that only show something."""
NETWORK_COMMANDS = {"invite"}
"""Their effect is seen from another machine, in `tests/networks`."""
SERVER_ROWS = [row for row in TABLE if not row.targets or set(row.targets) & set(JOINED)]
"""The rows in which a server takes part. Joined servers add nothing to the others."""
FIRST_ROWS = {row.command: row for row in reversed(TABLE)}
ROWS_ON_PROCESSES = [row for command, row in FIRST_ROWS.items() if command not in ("bots", "class", "promote")]
"""A setup changes how a command reaches a role, and not what it does there. So CI runs one row of each command on
processes. Bots and the class are no roles, and the row of /remove promotes too."""
ROWS_ON_THREADS = [row for row in TABLE if row not in ROWS_ON_PROCESSES or row.command in ("heal", "remove")]
"""With these, CI runs every row, and every command on threads."""


def rows_with_ci_for(rows_in_ci, reason):
    further = pytest.mark.nightly(reason)
    return [pytest.param(row, marks=() if row in rows_in_ci else further) for row in TABLE]


def name_of(row):
    return " ".join(filter(None, (row.command, *row.targets, row.variant)))


@pytest.fixture(scope="module")
def shared_cluster(request, context, tmp_path_factory):
    with observed_cluster(request.param, context, tmp_path_factory.mktemp(request.param)) as cluster:
        yield cluster


@pytest.fixture
def observed(shared_cluster):
    earlier_crashes = shared_cluster.crash_reports()
    yield shared_cluster
    shared_cluster.reset()
    assert shared_cluster.crash_reports() == earlier_crashes


@pytest.mark.parametrize("row", rows_with_ci_for(ROWS_ON_THREADS, "CI runs this row on processes"), ids=name_of)
@pytest.mark.parametrize("shared_cluster", ["threads"], indirect=True)
def test_fault_command_takes_effect_until_it_is_healed(observed, row):
    row.check(observed, *row.targets)


@pytest.mark.parametrize("shared_cluster", ["threads"], indirect=True)
def test_fault_commands_refuse_unsupported_roles_and_links(observed):
    running_roles = observed.attempt("/pause nobody")["error"].partition("choose from ")[2].rstrip(".").split(", ")
    assert set(running_roles) == {*ROLES, *SERVERS}
    covered = {(row.command, frozenset(row.targets)) for row in TABLE}
    for fault, role in itertools.product(ROLE_FAULTS, ROLES):
        if (fault.command(), frozenset([role])) not in covered:
            _command, _role, *arguments = fault.example.split()
            line = " ".join([fault.command(), role, *arguments])
            assert observed.attempt(line).get("code") == "no_server", line
    for fault, link in itertools.product(LINK_FAULTS, LINKS):
        assert (fault.command(), frozenset(link)) in covered
    kinds_of_links = {frozenset(FOLLOWER if name == COORDINATOR else name for name in link) for link in LINKS}
    for first, second in itertools.combinations({*ROLES, "clients"} - {COORDINATOR}, 2):
        if frozenset([first, second]) not in kinds_of_links:
            assert observed.attempt(f"/partition {first} | {second}").get("code") == "no_link", (first, second)


@pytest.mark.parametrize("row", rows_with_ci_for(ROWS_ON_PROCESSES, "CI runs this row on threads"), ids=name_of)
@pytest.mark.parametrize("shared_cluster", ["processes"], indirect=True)
def test_fault_command_takes_effect_on_a_role_in_another_process(observed, row):
    row.check(observed, *row.targets)


@pytest.mark.parametrize(
    "row",
    marked(
        SERVER_ROWS,
        pytest.mark.nightly("CI runs this row elsewhere, and a fault of a role, a link and a clock in this setup"),
        but=["pause s2", "partition s3 s2", "skew s2"],
        name=name_of,
    ),
    ids=name_of,
)
@pytest.mark.parametrize("shared_cluster", ["joined"], indirect=True)
def test_fault_command_takes_effect_on_a_joined_server(observed, row):
    row.check(observed, *row.targets)


@needs("nats-server")
def test_nats_fault_commands_take_effect_until_they_are_healed(context, tmp_path):
    with observed_cluster("nats", context, tmp_path) as cluster:
        for command, cure, keeps_its_port in (("pause", "resume", True), ("kill", "restart", False)):
            cluster.run(f"/{command} n1")
            wait_until(lambda: not cluster.greets("n1"), f"silence after /{command}")
            assert cluster.accepts_connections("n1") == keeps_its_port
            cluster.run(f"/{cure} n1")
            wait_until(lambda: cluster.greets("n1"), f"a greeting after /{cure}")
        assert not cluster.crash_reports()


# Nothing escapes the table.


def test_every_command_that_changes_the_cluster_has_a_test_case():
    commands = {command.name for command in COMMANDS if command.group in ("lab", "cluster", "teach")}
    assert commands - READING_COMMANDS - NETWORK_COMMANDS == {row.command for row in ROWS_ON_THREADS}


def test_fault_effect_tests_cover_every_kind_of_role():
    assert set(TARGETS) == set(typing.get_args(RoleConfig))
