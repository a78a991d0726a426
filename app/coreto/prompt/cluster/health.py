"""Checks whether the cluster works, for /status and `coreto status`."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Any

import msgspec

from coreto.client.cluster_state import SurveyedServer
from coreto.journal.event_sentences import write_span
from coreto.output.results import Column, Rows
from coreto.prompt.cluster.state import ROLE_LABELS, STATE_LABELS, ClusterView, VoterState, view_after_survey
from coreto.prompt.session import ChatSession
from coreto.texts import N_, _, plural

COPY_TIMEOUT = 5.0
"""A server that has not answered the coordinator for this many seconds counts as not copying the log."""
BEHIND_MAX = 2_000
"""A server that lacks more log entries than this is reported as a problem."""


class ServerHealth(msgspec.Struct, frozen=True):
    """The state of one voter."""

    name: str
    state: VoterState
    part: str
    """Its role: `coordinator` or `voter`."""
    behind: int | None = None
    """Log entries that the server's disk lacks, or None if no coordinator reports it."""
    silent: float | None = None
    """Seconds since the server last answered the coordinator."""


class Health(msgspec.Struct, frozen=True):
    """The result of a check of the cluster."""

    coordinator: str
    epoch: int | None
    servers: tuple[ServerHealth, ...]
    problems: tuple[str, ...]
    """Sentences, the worst first."""


def check_health(session: ChatSession) -> Health:
    """Check the cluster; raise a `ClientError` if no server answers."""
    view = session.latest_cluster_view()
    reports = session.chat.survey()
    health = health_of(view_after_survey(view, reports), reports)
    if view.has_lost_data and (advice := _fuller_copy_advice(session, view.cluster, reports)):
        return msgspec.structs.replace(health, problems=(*health.problems, advice))
    return health


def _fuller_copy_advice(session: ChatSession, cluster: str, reports: Iterable[SurveyedServer]) -> str:
    from coreto.launcher.offline.set_aside import fuller_copy_advice  # it loads the stores, which are rarely needed

    data = session.control.info().get("data") if session.control is not None else None
    last_index = max((report.status.get("last", 0) for report in reports), default=0)
    return fuller_copy_advice(Path(data), cluster, last_index) if data else ""


def health_of(view: ClusterView, surveyed: Iterable[SurveyedServer]) -> Health:
    reports = {report.name: report for report in surveyed}
    progress = _replication_progress(reports.get(view.coordinator))
    servers = tuple(_server_health(view, name, progress) for name in view.voters or ())
    learners = reports[view.coordinator].status.get("learners", ()) if view.coordinator in reports else ()
    server_problems = [_problem_of(server, learners) for server in servers]
    problems = tuple(problem for problem in (view.problem, *server_problems, *view.warnings) if problem)
    return Health(view.coordinator, view.epoch, servers, problems)


def health_table(health: Health) -> Rows:
    """Return a table with the verdict and one row for each voter."""
    columns = (
        Column("name", _("name")),
        Column("part", _("role")),
        Column("state", _("state")),
        Column("behind", _("missing entries")),
    )
    rows = tuple(
        (server.name, _(ROLE_LABELS[server.part]), _(STATE_LABELS[server.state]), server.behind)
        for server in health.servers
    )
    return Rows(verdict(health), columns, rows)


def verdict(health: Health) -> str:
    """Describe the problems, or say that there are none."""
    if health.problems:
        return " ".join(problem if problem.endswith(".") else f"{problem}." for problem in health.problems)
    total = len(health.servers)
    if lagging_names := [server.name for server in health.servers if server.behind]:
        template = N_(
            "{count} of {total} servers are working; the newest log entries are still being copied to {names}."
        )
        return _(template, count=total, total=total, names=", ".join(lagging_names))
    return plural(
        total,
        N_("The only server has the whole log."),
        N_("{count} of {total} servers have the whole log."),
        total=total,
    )


def _replication_progress(report: SurveyedServer | None) -> dict[str, tuple[int, float]]:
    """Return, for each server, how many log entries it lacks, and how many seconds ago it last answered the
    coordinator."""
    copies: Any = report.status.get("copies") if report else None
    return {str(name): (behind, silent) for name, behind, silent in copies or ()}


def _server_health(view: ClusterView, name: str, progress: dict[str, tuple[int, float]]) -> ServerHealth:
    if name == view.coordinator:
        return ServerHealth(name, view.state_of(name), "coordinator", 0, 0.0)
    behind, silent = progress.get(name, (None, None))
    return ServerHealth(name, view.state_of(name), "voter", behind, silent)


def _problem_of(server: ServerHealth, learners: Collection[str]) -> str:
    if server.name in learners:
        template = N_(
            "{name} came back with another data folder, or an empty one, and does not vote yet. That usually ends by "
            "itself within seconds; if it lasts, type /promote {name}"
        )
        return _(template, name=server.name)
    state = _(STATE_LABELS[server.state])
    if server.silent is not None and server.silent >= COPY_TIMEOUT:
        time = write_span(server.silent)
        if server.state == "alive":
            return _("{name} has copied nothing for {time}", name=server.name, time=time)
        return _("{name} has copied nothing for {time} ({state})", name=server.name, time=time, state=state)
    if server.state != "alive":
        return f"{server.name}: {state}"
    if server.behind is not None and server.behind > BEHIND_MAX:
        return _("{name} is {count} log entries behind", name=server.name, count=server.behind)
    return ""
