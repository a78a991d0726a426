"""Describes whether the cluster works, for /status and `coreto status`."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any

import msgspec

from coreto.core.health.state import BEHIND_MAX as BEHIND_MAX  # noqa: PLC0414 -- part of this module's interface
from coreto.core.health.state import ClusterState, Voter, VoterState
from coreto.journal.event_sentences import write_span
from coreto.output.results import Column, Rows
from coreto.prompt.cluster.state import (
    ROLE_LABELS,
    STATE_LABELS,
    ClusterView,
    describe_announcement,
    stop_text,
    view_of,
)
from coreto.prompt.cluster.summary import summary_of
from coreto.prompt.session import ChatSession
from coreto.texts import N_, _, plural

COPY_TIMEOUT = 5.0
"""After this many seconds without an answer to the coordinator, a server's silence is given with its length."""


class ServerHealth(msgspec.Struct, frozen=True):
    """The state of one server."""

    name: str
    state: VoterState
    part: str
    """Its role: `coordinator`, `voter` or `learner`."""
    behind: int | None = None
    """Log entries that the server's disk lacks, or None if that is unknown."""
    silent: float | None = None
    """Seconds since the server last answered the coordinator."""


class Health(msgspec.Struct, frozen=True):
    """The result of a check of the cluster."""

    coordinator: str
    epoch: int | None
    servers: tuple[ServerHealth, ...]
    """The voters."""
    problems: tuple[str, ...]
    """Sentences, the worst first."""
    learners: tuple[ServerHealth, ...] = ()
    """No write waits for a learner, so one that has stopped is no problem."""
    verdict: str = ""
    """Whether the chat works, and why; then what else is wrong, unless the table of servers shows it."""


def check_health(session: ChatSession) -> Health:
    """Check the cluster now; raise a `ClientError` if nothing of it answers."""
    view = session.check_cluster()
    session.watcher.require_answer()
    health = health_of(view)
    if view.state.service == "lost_data" and (advice := _fuller_copy_advice(session, view.cluster)):
        return msgspec.structs.replace(
            health, problems=(*health.problems, advice), verdict=f"{health.verdict} {advice}"
        )
    return health


def _fuller_copy_advice(session: ChatSession, cluster: str) -> str:
    from coreto.launcher.offline.set_aside import fuller_copy_advice  # it loads the stores, which are rarely needed

    data = session.control.info().get("data") if session.control is not None else None
    observations = session.watcher.result.observations.statuses.values()
    last_index = max((observation.status.last or 0 for observation in observations), default=0)
    return fuller_copy_advice(Path(data), cluster, last_index) if data else ""


def health_of(view: ClusterView) -> Health:
    voters = view.state.voters
    roles = {view.coordinator: "coordinator"}
    servers = tuple(
        ServerHealth(name, voter.state, roles.get(name, "voter"), voter.behind, voter.silent)
        for name, voter in voters.items()
    )
    learners = tuple(
        ServerHealth(name, state, "learner", _missing_entries(view.state, name))
        for name, state in view.state.learners.items()
    )
    # While no server answers, the first sentence says it all.
    voter_names = () if view.is_unreachable else tuple(voters)
    details = {name: stop_text(view.state, name) or _detail_of(name, view.state) for name in voter_names}
    voter_problems = [details[name] or _state_of(name, voters[name]) for name in voter_names]
    is_external = view.state.service == "external"
    unknown = _("These servers are not Coreto's, and do not report whether a majority works") if is_external else ""
    remarks = (*view.other_problems, unknown, _silent_majority_text(view), *view.warnings)
    problems = tuple(filter(None, (view.problem, *voter_problems, *remarks)))
    sentences = [*_introduction(view), *details.values(), *remarks] if problems else []
    sentences = sentences or [summary_of(view.state), _describe_logs(servers)]
    verdict_text = " ".join(_as_sentence(text, view.servers) for text in sentences if text)
    return Health(view.coordinator, view.epoch, servers, problems, learners, verdict_text)


def remarks_on(state: ClusterState) -> str:
    """Describe the problems that no picture of the cluster shows, for the page."""
    view = view_of(state)
    is_unexplained = state.service == "lost_data" or state.stream_failure is not None
    unusual_names = [name for name, voter in state.voters.items() if voter.is_rejoining or voter.is_far_behind]
    sentences = [
        view.problem if is_unexplained else "",
        describe_announcement(state, has_supervisor=False),
        *(stop_text(state, name) for name in state.stops),
        *(_detail_of(name, state) for name in unusual_names),
        *view.machine_warnings,
    ]
    names = (*view.servers, *state.stops)  # a learner that has stopped is no longer among the servers
    return " ".join(_as_sentence(text, names) for text in sentences if text)


def _introduction(view: ClusterView) -> tuple[str, ...]:
    """Return the summary, and the worst problem unless that is the summary's subject."""
    summary = summary_of(view.state)
    if view.state.writes == "stored":
        return summary, view.problem
    if summary:
        return (summary,)
    return _("The chat has stopped.") if view.state.writes == "refused" else "", view.problem


def _as_sentence(text: str, names: Collection[str]) -> str:
    """Add a full stop and a capital letter. A name keeps its small one."""
    begins_with_name = text.partition(" ")[0].rstrip(":,") in names
    sentence = text if begins_with_name else text[0].upper() + text[1:]
    return sentence if sentence.endswith(".") else f"{sentence}."


def _missing_entries(state: ClusterState, name: str) -> int | None:
    status = state.statuses.get(name)
    if status is None or status.last is None or state.last is None:
        return None
    return max(0, state.last - status.last)


def _silent_majority_text(view: ClusterView) -> str:
    if not (names := view.state.silent_majority):
        return ""
    return _("If only the network has failed, {names} may be storing messages without the rest", names=", ".join(names))


def health_data(health: Health) -> dict[str, Any]:
    """Return the JSON of `coreto status`. There, `down` is also the state of a server that does not answer."""
    data: dict[str, Any] = msgspec.to_builtins(health)
    for server in (*data["servers"], *data["learners"]):
        if server["state"] == "unresponsive":
            server["state"] = "down"
    return data


def health_table(health: Health) -> Rows:
    """Return a table with the verdict and one row for each server."""
    columns = (
        Column("name", _("name")),
        Column("part", _("role")),
        Column("state", _("state")),
        Column("behind", _("missing entries")),
    )
    rows = tuple(
        (server.name, _(ROLE_LABELS[server.part]), _(STATE_LABELS[server.state]), server.behind)
        for server in (*health.servers, *health.learners)
    )
    return Rows(verdict(health), columns, rows)


def verdict(health: Health) -> str:
    """Say whether the chat works, and describe the problems."""
    return (
        health.verdict
        or " ".join(_as_sentence(problem, ()) for problem in health.problems)
        or _describe_logs(health.servers)
    )


def _describe_logs(servers: Sequence[ServerHealth]) -> str:
    if unknown_names := [server.name for server in servers if server.behind is None]:
        return _("It is not known yet whether {names} lacks log entries.", names=", ".join(unknown_names))
    if lagging_names := [server.name for server in servers if server.behind]:
        return _("The newest log entries are still being copied to {names}.", names=", ".join(lagging_names))
    return plural(len(servers), N_("It has the whole log."), N_("All {count} have the whole log."))


def _state_of(name: str, voter: Voter) -> str:
    return "" if voter.state == "alive" else f"{name}: {_(STATE_LABELS[voter.state])}"


def _detail_of(name: str, cluster: ClusterState) -> str:
    """Describe a voter's problem, if there is more to say than its state."""
    voter = cluster.voters[name]
    if voter.is_rejoining and not cluster.coordinator:
        return _("{name} came back with a blank disk, and votes again only once a coordinator admits it", name=name)
    if voter.is_rejoining:
        template = N_(
            "{name} came back with another data folder, or an empty one, and does not vote yet. That usually ends by "
            "itself within seconds; if it lasts, type /promote {name}"
        )
        return _(template, name=name)
    if voter.state == "alive":
        return _("{name} is {count} log entries behind", name=name, count=voter.behind) if voter.is_far_behind else ""
    if voter.has_replied and voter.silent is not None and voter.silent >= COPY_TIMEOUT:
        state = _(STATE_LABELS[voter.state])
        return _(
            "{name} has confirmed no copy for {time} ({state})", name=name, time=write_span(voter.silent), state=state
        )
    return ""
