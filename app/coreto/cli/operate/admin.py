"""`coreto admin`: shows the state of servers and controls them, with requests sent directly to each server.

If a server does not answer, the command prints the reason and fails.
"""

from __future__ import annotations

import argparse
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from coreto.cli.launch.role_options import there
from coreto.cli.operate.find_cluster import live_servers
from coreto.cli.printing import show
from coreto.cli.statuses import FAILED
from coreto.client.clocks import clock_row, set_clock_of
from coreto.client.direct_requests import Answer, ask_direct, publish_direct
from coreto.client.reference_list import ListedServer, ServerAnswer, ask_each, find
from coreto.launcher.config import addresses as ports
from coreto.net.security import ClusterKey
from coreto.net.sockets import Context, end_context, make_context
from coreto.output.results import Column, Done, Facts, Rows
from coreto.prompt.cluster.tables import clock_table, clock_was_set, status_facts
from coreto.texts import N_, _
from coreto.wire.publication import write_announcement
from coreto.wire.timestamps import TimestampKind


def run_admin(options: argparse.Namespace) -> int:
    doing: dict[str, Callable[[Admin], int]] = {
        "list": list_servers,
        "show": show_one,
        "poll-clock": poll_clock,
        "election": hold_election,
        "set-clock": set_clock,
        "announce": announce,
    }
    context = make_context()
    try:
        return doing[options.action](Admin(context, options))
    finally:
        end_context(context)


REFERENCE = "reference"
"""`coreto admin show reference` shows the reference instead of a server."""


class Admin:
    """The ZeroMQ context, the addresses, and the output format of one command."""

    def __init__(self, context: Context, options: argparse.Namespace) -> None:
        self.context = context
        self.options = options
        self.reference = there(options, options.reference, ports.REFERENCE)
        self.proxy = there(options, options.proxy, ports.XSUB)
        self.key: ClusterKey | None = options.join
        self.as_json = bool(options.json)
        self._timestamp: TimestampKind = options.timestamp

    def listed(self) -> list[ListedServer]:
        """Return the live servers in order of rank; raise a `ClientError` if none can be found."""
        return live_servers(self.context, self.options, self._timestamp)

    def find(self, wanted: str) -> ListedServer:
        """Look up a server by name or rank; raise `RefusedError` if the reference does not list it."""
        return find(self.listed(), wanted)

    def chosen(self) -> list[ListedServer]:
        """Return the server given by --server, else all servers that the reference lists."""
        return [self.find(self.options.server)] if self.options.server else self.listed()

    def ask_reference(self, service: str) -> Answer:
        return ask_direct(self.context, self.reference, service, timestamp=self._timestamp)

    def ask(self, server: ListedServer, service: str, **data: Any) -> Answer:  # noqa: ANN401 -- the fields of any service
        """Send a request directly to one server; raise a `ClientError` if it fails."""
        return ask_direct(self.context, server.address, service, timestamp=self._timestamp, **data)

    def ask_each(self, servers: Sequence[ListedServer], service: str) -> list[ServerAnswer]:
        """Send a request to several servers at the same time; return the reply or the error of each."""
        return ask_each(self.context, servers, service, self._timestamp)


def status_of(told: Sequence[ServerAnswer]) -> int:
    """Return the exit status of the command: 0 if every server answered, else the status for the first failure."""
    return next((item.error.status for item in told if item.error is not None), 0)


AGREE_SECONDS = 8.0
"""Maximum wait for the servers to agree on a coordinator."""
LOOK_AGAIN_SECONDS = 0.2

HEADINGS = {
    "name": N_("name"),
    "rank": N_("rank"),
    "address": N_("address"),
    "coordinator": N_("coordinator"),
    "answer": N_("answer"),
    "epoch": N_("epoch"),
    "error": N_("problem"),
}

Established = tuple[str, int]
"""Name of a coordinator, and its epoch."""


def list_servers(admin: Admin) -> int:
    keys = ("name", "rank", "address", "coordinator")
    rows = [{key: getattr(target, key) for key in keys} for target in admin.listed()]
    _table(admin, _("Live servers: {count}", count=len(rows)), "servers", rows)
    return 0


def show_one(admin: Admin) -> int:
    wanted = admin.options.server
    if wanted == REFERENCE:
        data = admin.ask_reference("status").data
        extra: dict[str, Any] = {"name": REFERENCE, "address": admin.reference}
    else:
        target = admin.find(wanted)
        data = admin.ask(target, "status").data
        extra = {"name": target.name, "rank": target.rank, "address": target.address}
    shown = {**extra, **{key: value for key, value in data.items() if key not in ("timestamp", "clock")}}
    show(Facts(_("Status of {name}", name=extra["name"]), status_facts(shown)), shown, as_json=admin.as_json)
    return 0


def poll_clock(admin: Admin) -> int:
    """Print the offset of each server's clock, and what the server reports about the latest clock synchronization."""
    told = admin.ask_each(admin.chosen(), "clock")
    rows = [clock_row(item) for item in told]
    show(clock_table(rows), {"clocks": rows}, as_json=admin.as_json)
    return status_of(told)


def hold_election(admin: Admin) -> int:
    """Request an election; print each server's reply, and whether the coordinator or its epoch has changed."""
    targets = admin.chosen()
    before = _agreed(admin.ask_each(targets, "status"))
    told = admin.ask_each(targets, "election")
    after = _wait_agreed(admin, targets)
    rows = [
        {
            "name": item.server.name,
            "rank": item.server.rank,
            "answer": item.get("election"),
            "coordinator": item.get("coordinator"),
            "epoch": item.get("epoch"),
            "error": str(item.error) if item.error else None,
        }
        for item in told
    ]
    verdict = _verdict(before, after)
    more = {"changed": before != after, "coordinator": after[0] if after else None, "verdict": verdict}
    _table(admin, _("Replies to the election request"), "answers", rows, more=more)
    if not admin.as_json:
        show(Done(verdict), {}, as_json=False)
    return status_of(told) or (0 if after else FAILED)


def set_clock(admin: Admin) -> int:
    """Set the application clock of one server."""
    options = admin.options
    target, reads = set_clock_of(
        admin.context, admin.listed(), options.server, options.time, admin.key, options.timestamp
    )
    done = clock_was_set(target.name, reads)
    show(done, {"name": target.name, "rank": target.rank, "time": reads}, as_json=admin.as_json)
    return 0


def announce(admin: Admin) -> int:
    """Publish a coordinator's name on the topic `servers`."""
    target = admin.find(admin.options.coordinator)
    frames = write_announcement(target.name, target.rank, 0, 1, time.time())
    heard = publish_direct(admin.context, admin.proxy, frames, key=admin.key)
    note = _(
        "This is not an election: Coreto's servers keep the coordinator that a majority elected, and show {name} "
        "only as the announced coordinator. Servers and clients from other groups that believe announcements will "
        "follow {name}.",
        name=target.name,
    )
    done = _("Announced {name} as coordinator to all subscribers.", name=target.name)
    if not heard:
        done = _(
            "Announced {name} as coordinator, but no program receives announcements at the moment.", name=target.name
        )
    data = {"announced": target.name, "rank": target.rank, "heard": heard, "note": note}
    show(Done(f"{done}\n{note}"), data, as_json=admin.as_json)
    return 0


# Elections.


def _agreed(told: Sequence[ServerAnswer]) -> Established | None:
    answers = [item for item in told if item.answer is not None and item.get("epoch") is not None]
    views = {(str(item.get("coordinator") or ""), int(item.get("epoch"))) for item in answers}
    view = views.pop() if len(views) == 1 else None
    return view if view is not None and view[0] else None


def _wait_agreed(admin: Admin, targets: Sequence[ListedServer]) -> Established | None:
    deadline = time.monotonic() + AGREE_SECONDS
    while True:
        view = _agreed(admin.ask_each(targets, "status"))
        if view is not None or time.monotonic() > deadline:
            return view
        threading.Event().wait(LOOK_AGAIN_SECONDS)


def _verdict(before: Established | None, after: Established | None) -> str:
    if after is None:
        return _("The servers do not agree on a coordinator: is a majority of them running?")
    name, epoch = after
    if before == after:
        return _("Nothing changed: {name} is still the coordinator, in epoch {epoch}.", name=name, epoch=epoch)
    if before is None:
        return _("{name} is the coordinator now, in epoch {epoch}; there was none before.", name=name, epoch=epoch)
    return _(
        "{name} is the coordinator now, in epoch {epoch}; the previous coordinator was {old}, in epoch {old_epoch}.",
        name=name,
        epoch=epoch,
        old=before[0],
        old_epoch=before[1],
    )


# Tables.


def _table(
    admin: Admin,
    title: str,
    json_key: str,
    rows: Sequence[Mapping[str, Any]],
    *,
    more: Mapping[str, Any] | None = None,
) -> None:
    keys = [key for key in HEADINGS if any(row.get(key) is not None for row in rows)]
    columns = tuple(Column(key, _(HEADINGS[key])) for key in keys)
    cells = tuple(tuple(row.get(key) for key in keys) for row in rows)
    show(Rows(title, columns, cells), {json_key: list(rows), **(more or {})}, as_json=admin.as_json)
