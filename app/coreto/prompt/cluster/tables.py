"""Tables of servers, members and clocks."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from coreto.client.cluster_state import SurveyedServer
from coreto.client.membership import Members, may_fail
from coreto.client.refusals import conflict_of
from coreto.net.own_address import host_of
from coreto.output.dates import time_of_day, write_offset
from coreto.output.results import Column, Done, Fact, Rows
from coreto.prompt.cluster.state import ABSENT, PARTS, STANDINGS, ClusterView, Standing
from coreto.texts import N_, _
from coreto.texts.quantities import write_shift
from coreto.wire.request_readers import read_address

STATUS_LABELS = {
    "server": N_("answered by"),
    "role": N_("role"),
    "coordinator": N_("coordinator"),
    "announced": N_("announced"),
    "conflict": N_("conflict"),
    "epoch": N_("epoch"),
    "quorum": N_("in contact with the coordinator"),
    "no_quorum": N_("refuses writes"),
    "commit": N_("committed up to entry"),
    "applied": N_("applied up to entry"),
    "voters": N_("voters"),
    "learners": N_("learners"),
    "lag": N_("lag"),
    "uptime": N_("uptime (s)"),
    "time": N_("clock (s since 1970)"),
    "clock_offset": N_("clock difference from the others (s)"),
    "clock_drift": N_("clock drift (ppm)"),
    "clock_round_trip": N_("round trip of the clock request (s)"),
    "clock_error": N_("clock error bound (s)"),
    "clock_adjustment": N_("last clock adjustment (s)"),
    "clock_how": N_("how the clock was corrected"),
    "clock_age": N_("time since the clocks were compared (s)"),
    "lamport": N_("Lamport clock"),
}
"""Labels for the values of a status, in display order."""

MEMBER_HEADINGS = {
    "name": N_("name"),
    "part": N_("role"),
    "rank": N_("rank"),
    "address": N_("address"),
    "error": N_("problem"),
}

NOTHING_SEEN = ClusterView()

SERVER_HEADINGS = {
    "name": N_("name"),
    "rank": N_("rank"),
    "part": N_("role"),
    "epoch": N_("epoch"),
    "last": N_("log"),
    "commit": N_("stored"),
    "lag": N_("behind"),
    "rate": N_("/s"),
    "offset_ms": N_("clock"),
    "lamport": N_("Lamport"),
    "error": N_("problem"),
}

_DETAILS = ("part", "epoch", "last", "lag")
"""The columns of /servers that come from the servers themselves."""

CLOCK_HEADINGS = {
    "name": N_("name"),
    "rank": N_("rank"),
    "time": N_("time"),
    "offset": N_("difference"),
    "round_trip": N_("round trip"),
    "cluster_offset": N_("offset"),
    "drift": N_("drift"),
    "cluster_round_trip": N_("round trip to the coordinator"),
    "error_bound": N_("error bound"),
    "adjustment": N_("last adjustment"),
    "age": N_("compared"),
    "lamport": N_("Lamport"),
    "error": N_("problem"),
}


# The status of a server.


def status_facts(told: Mapping[str, Any]) -> tuple[Fact, ...]:
    """Return the status of a server as named values. Values about the whole cluster are left out."""
    unknown = (
        "copies",
        "silences",
        "older_forms",
        "moderation",
        *(() if told.get("role") == "coordinator" else ("learners",)),
    )
    told = {**told, "conflict": conflict_of(told)} if "conflict" in told else told
    return tuple(Fact(key, _label(key), value) for key, value in told.items() if key not in unknown)


def _label(key: str) -> str:
    return _(STATUS_LABELS[key]) if key in STATUS_LABELS else key


# All servers.


def servers_table(listed: Sequence[Mapping[str, Any]], reports: Sequence[SurveyedServer], view: ClusterView) -> Rows:
    """Return the table of /servers: each server that the reference lists or that votes, with its state and its log."""
    entries = {str(server.get("name")): server for server in listed}
    details = {row["name"]: row for row in server_rows((), reports, view)}
    names = dict.fromkeys((*entries, *(view.voters or ())))
    columns = (
        Column("name", _("name")),
        Column("state", _("state")),
        *(Column(key, _(SERVER_HEADINGS[key])) for key in ("rank", *_DETAILS)),
        Column("address", _("address")),
        Column("coordinator", _("coordinator"), is_shown=not any(row.get("part") for row in details.values())),
    )
    rows = tuple(
        (
            name,
            _(STANDINGS[view.standing(name)]),
            entries.get(name, {}).get("rank"),
            *(_shown(key, details.get(name, {}).get(key)) for key in _DETAILS),
            read_address(entries.get(name, {})) or None,
            entries.get(name, {}).get("coordinator", False),
        )
        for name in names
    )
    alive = sum(name in entries and view.standing(name) == "alive" for name in names)
    title = _("Servers: {alive} of {total} alive", alive=alive, total=len(rows))
    return Rows(title, columns, rows, " ".join(view.warnings))


def server_table(rows: Sequence[Mapping[str, object]]) -> Rows:
    """Return the rows of `server_rows` as a table."""
    keys = [key for key in SERVER_HEADINGS if key == "name" or any(row.get(key) not in (None, "") for row in rows)]
    columns = tuple(Column(key, _(SERVER_HEADINGS[key])) for key in keys)
    title = _("Servers: {count} (behind: log entries; /s: log entries per second; clock: ms)", count=len(rows))
    return Rows(title, columns, tuple(tuple(_shown(key, row.get(key)) for key in keys) for row in rows))


def server_rows(
    before: Sequence[SurveyedServer], now: Sequence[SurveyedServer], view: ClusterView = NOTHING_SEEN
) -> list[dict[str, object]]:
    """Return a row for each server in the survey `now`. The field `rate` is the number of log entries that the server
    committed per second between the surveys `before` and `now`.

    A server that did not answer also gets a row, with its state from `view`.
    """
    earlier = {report.name: report for report in before}
    newest = max((_number(report, "last") for report in now), default=0)
    parts = _parts(now)
    rows = [_row(report, earlier.get(report.name), newest, parts) for report in now]
    listed = {report.name for report in now}
    missing = [name for name in parts if name not in listed]
    rows += [{"name": name, "part": parts[name], "error": _absence(view.standing(name))} for name in missing]
    return rows


def _absence(standing: Standing) -> str:
    return _(STANDINGS[standing]) if standing in ("killed", "paused") else _(ABSENT)


def _parts(reports: Sequence[SurveyedServer]) -> dict[str, str]:
    """Return `voter` or `learner` for each server. The voters are those in the report with the newest epoch."""
    told = [report.status for report in reports if isinstance(report.status.get("voters"), list)]
    newest = max(told, key=lambda status: (int(status.get("epoch") or 0), int(status.get("commit") or 0)), default={})
    learning = [report.name for report in reports if report.status.get("role") == "learner"]
    fed = [name for status in told for name in status.get("learners") or ()]
    learners = {str(name): "learner" for name in (*learning, *fed)}
    return {**learners, **{str(name): "voter" for name in newest.get("voters", [])}}


def _row(
    report: SurveyedServer, before: SurveyedServer | None, newest: int, parts: Mapping[str, str]
) -> dict[str, object]:
    row: dict[str, object] = {
        "name": report.name,
        "rank": report.rank,
        "part": _part(report, parts),
        "error": report.error,
    }
    if report.error or "last" not in report.status:
        return row
    return row | {
        "epoch": report.status.get("epoch"),
        "last": _number(report, "last"),
        "commit": _number(report, "commit"),
        "lag": newest - _number(report, "applied"),
        "rate": _rate(before, report),
        "offset_ms": None if report.offset is None else round(report.offset * 1000),
        "lamport": _number(report, "clock"),
    }


def _part(report: SurveyedServer, parts: Mapping[str, str]) -> str | None:
    role = str(report.status.get("role"))
    return role if role in ("coordinator", "candidate") else parts.get(report.name, "foreign" if parts else None)


def _rate(before: SurveyedServer | None, now: SurveyedServer) -> int | None:
    if before is None or before.error or now.received_at <= before.received_at:
        return None
    return max(0, round((_number(now, "commit") - _number(before, "commit")) / (now.received_at - before.received_at)))


def _number(report: SurveyedServer, key: str) -> int:
    value = report.status.get(key)
    return value if isinstance(value, int) else 0


def _shown(key: str, value: object) -> object:
    return _(PARTS[value]) if key == "part" and isinstance(value, str) else value


# Members.


def members_table(told: Members) -> Rows:
    rows = member_rows(told)
    keys = [key for key in MEMBER_HEADINGS if any(row[key] is not None for row in rows)]
    columns = tuple(Column(key, _(MEMBER_HEADINGS[key])) for key in keys)
    cells = tuple(tuple(_(PARTS[str(row[key])]) if key == "part" else row[key] for key in keys) for row in rows)
    counts = {"voters": len(told.voters), "learners": len(told.learners)}
    return Rows(_("Members of the cluster: voters {voters}, learners {learners}", **counts), columns, cells)


def member_rows(told: Members) -> list[dict[str, str | int | None]]:
    """Return a row for each member, and for each external server in the reference's list."""
    return list(_member_rows(told))


def promoted(name: str, told: Members, *, knows_risk: bool = False) -> Done:
    """Return the confirmation that a server is now a voter. If `knows_risk` is true, omit the warning about failures
    (`risk_of`)."""
    sentence = _("{name} is a voter now. Voters: {voters}.", name=name, voters=", ".join(told.voters))
    return Done(sentence if knows_risk else _with_risk(sentence, told))


def removed(name: str, told: Members) -> Done:
    """Return the confirmation that a server is no longer a voter."""
    copies = N_("{name} no longer votes. It still copies the log, and can be promoted again. Voters: {voters}.")
    may_rest = N_("{name} no longer votes, and can be promoted again. Voters: {voters}.")
    is_lab = len({host_of(server.address) for server in told.listed}) > 1
    sentence = _(may_rest if is_lab else copies, name=name, voters=", ".join(told.voters))
    return Done(_with_risk(sentence, told))


def risk_of(voters: Sequence[str], told: Members) -> str:
    """Explain how many computers can fail without preventing users from writing. Return an empty string if all voters
    are on one computer."""
    machines = told.machines(voters)
    if len(machines) == 1:
        return ""
    if count := may_fail(machines):
        return _(
            "With {total} voters on {machines} machines, everybody can write as long as this machine is on. Other "
            "machines that may be off at the same time: {count}.",
            total=len(voters), machines=len(machines), count=count,
        )  # fmt: skip
    needed = [host for host, there in machines.items() if 2 * (len(voters) - len(there)) <= len(voters)]
    return _(
        "With {total} voters, nobody can write while one of these machines is off or disconnected: {places}.",
        total=len(voters), places="; ".join(f"{host} ({', '.join(machines[host])})" for host in needed),
    )  # fmt: skip


def _with_risk(sentence: str, told: Members) -> str:
    return (
        sentence
        if may_fail(told.machines(told.voters))
        else " ".join(filter(None, [sentence, risk_of(told.voters, told)]))
    )


def _member_rows(told: Members) -> Iterator[dict[str, str | int | None]]:
    listed = {server.name: server for server in told.listed}
    voters = [(name, "coordinator" if name == told.coordinator else "voter") for name in told.voters]
    learners = [(name, "learner") for name in told.learners]  # a new replica may have the name of a voter
    foreign = [(name, "foreign") for name in listed if name not in told.names]
    for name, part in (*voters, *learners, *foreign):
        server = listed.get(name)
        yield {
            "name": name,
            "part": part,
            "rank": server.rank if server else None,
            "address": server.address if server else None,
            "error": None if server else _(ABSENT),
        }


# Clocks.


def _milliseconds(value: float) -> str:
    return f"{value * 1000:.1f} ms"


def _drift(value: float) -> str:
    return f"{round(value) + 0:+d} ppm"


def _ago(value: float) -> str:
    return _("{seconds} s ago", seconds=f"{value:.1f}")


CLOCK_FORMATS: Mapping[str, Callable[[Any], str]] = {
    "time": time_of_day,
    "offset": write_offset,
    "round_trip": _milliseconds,
    "cluster_offset": write_shift,
    "drift": _drift,
    "cluster_round_trip": _milliseconds,
    "error_bound": _milliseconds,
    "adjustment": write_shift,
    "age": _ago,
}


def clock_table(rows: Sequence[Mapping[str, Any]], wanted: Iterable[str] = CLOCK_HEADINGS) -> Rows:
    """Return clocks as a table with the `wanted` columns; omit empty columns."""
    keys = [key for key in wanted if any(row.get(key) is not None for row in rows)]
    columns = tuple(Column(key, _(CLOCK_HEADINGS[key])) for key in keys)
    cells = tuple(tuple(_cell(key, row.get(key)) for key in keys) for row in rows)
    title = _("Clocks: difference from this machine, and the coordinator's last measurement")
    return Rows(title, columns, cells)


def clock_was_set(name: str, reads: float) -> Done:
    """Return the confirmation that a clock was set."""
    sentence = _(
        "The clock of {name} now reads {time}. This changes only the times it shows and stores; the coordinator "
        "corrects it at the next comparison.",
        name=name,
        time=time_of_day(reads),
    )
    return Done(sentence)


def _cell(key: str, value: object) -> object:
    write = CLOCK_FORMATS.get(key)
    return value if value is None or write is None else write(value)
