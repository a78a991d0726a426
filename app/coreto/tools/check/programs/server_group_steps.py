"""The steps for checking what several copies of a student's server do together: clocks, election and replication.

The checker plays the broker, so it can write to one copy and read from another. It also plays the reference.
`rules/group_rules.py` judges the actions that the steps record:

    several, copy, alone    several copies are wanted; one has started; only the first can run
    spread                  after a write to copy 1: what another copy is `missing`, if anything
    missed                  the same for a copy that was down during the write
    shares files            the copies have the same data once they share one folder
    time exchanged          `how` the copies asked each other for the time
    clock                   how far a clock was off `before` and `after` they had time to correct it
    election                the announcements after the coordinator was killed

An action's `doubt` is a reason why the checker itself may have caused a failure. The rule then gives no verdict.

`ServerGroup` starts, stops and asks the copies, also for `server_steps`. `GroupSteps` has the steps.
"""

from __future__ import annotations

import contextlib
import os
import time
import zlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path

from coreto.client.direct_requests import ask_direct
from coreto.client.errors import ClientError
from coreto.net.sockets import Context
from coreto.texts import _
from coreto.tools.check.dialects import coordinator_in, listed_names
from coreto.tools.check.program_record import ProgramMessage, ProgramRecord, topic_of
from coreto.tools.check.programs.network import refused_connections
from coreto.tools.check.programs.recorder import CheckRecorder, StuckError
from coreto.tools.check.programs.report import CheckJob
from coreto.tools.check.programs.server_calls import ProgramCaller
from coreto.tools.check.programs.server_copies import ServerCopies
from coreto.tools.check.programs.stand_ins import PacketSniffer, StandInBroker, StandInReference
from coreto.tools.check.rules.group_rules import CLOCK_TOLERANCE_SECONDS
from coreto.wire.publication import SERVERS_TOPIC

NAME_SECONDS = 2.0
"""Maximum wait until a copy has asked for its rank, before the next one starts."""
ASK_AGAIN_SECONDS = 0.25
"""Polling interval for requests to a copy."""
REPLICATION_SECONDS = 35.0
"""Maximum wait until all copies have what was sent to one of them. Some servers exchange their data every 30 s."""
CLOCK_SECONDS = 25.0
"""Maximum wait for a message about the time. The copies may have to elect a coordinator first."""
ELECTION_SECONDS = 45.0
"""Maximum wait for a new coordinator. Many servers notice a dead one only after 20 to 35 s."""
NOTICE_SECONDS = 5.0
"""Minimum uptime before a copy is killed, so the others notice that it started. Otherwise one of them might still
consider itself the coordinator, and have nothing new to announce after the kill."""
SETTLE_SECONDS = 1.5
"""The election is over if no other name is announced for this time."""
SETTLE_ROUNDS = 6
"""Maximum number of such waits."""
CLOCK_ERROR_SECONDS = 5.0
"""Seconds by which the checker sets a server's clock ahead."""
FILE_BYTES_MAX = 50_000_000
FILES_MAX = 5000
"""Limits on the size and number of files searched for messages."""


class ServerGroup:
    """The copies of a server, and the user and channel names that the checker uses with them."""

    def __init__(
        self,
        context: Context,
        copies: ServerCopies,
        broker: StandInBroker,
        reference: StandInReference,
        recorder: CheckRecorder,
        seed: int,
    ) -> None:
        self.context = context
        self.copies = copies
        self.reference = reference
        network = copies.network
        self.sniffer = PacketSniffer(
            lambda packet: bool(network and network.is_with_reference(packet, reference.ports))
        )
        self.callers = {
            number: ProgramCaller(sender, recorder, partial(copies.start, number))
            for number, sender in broker.senders.items()
        }
        suffix = 7300 + seed % 100  # unusual names, because submissions include the group's own test data
        self.user = f"ana{suffix}"
        self.other = f"bia{suffix}"
        self.channel = f"geral{suffix}"
        self._recorder = recorder
        self._names: dict[int, str] = {}
        self._token_count = 0
        if network is not None:
            network.watchers.append(self.sniffer.on_packet)

    def start_all(self) -> None:
        """Start the copies in sequence. If a later one fails, continue with only the first."""
        recorder = self._recorder
        network = self.copies.network
        if len(self.callers) > 1:
            recorder.record_action("several")
        for number, caller in list(self.callers.items()):
            try:
                self._start(number)
            except StuckError as error:
                if number == 1:
                    raise
                recorder.mark_excused(0.0)
                recorder.record_action(
                    "alone", why=_("A second copy of the server cannot run here. {reason}", reason=error)
                )
                for other in list(self.callers)[1:]:
                    self.stop(other)
                    del self.callers[other]
                return
            # A copy that gives the reference a loopback address was written for one computer: all must share a host.
            if network and network.uses_separate_hosts and any(map(_is_on_loopback, self.reference.rows.values())):
                caller.kill()
                network.uses_separate_hosts = False
                self.reference.rows = {}
                self._start(number)
            recorder.record_action("copy", name=str(number))

    def _start(self, number: int) -> None:
        """Start a copy, and assume that the next new name in the reference's list belongs to it."""
        reference = self.reference
        known_names = set(reference.rows) - reference.dead
        self.callers[number].restart()
        # If no earlier copy has asked for a rank, this one will not either, so there is nothing to wait for.
        if number == 1 or known_names:
            self._recorder.wait(NAME_SECONDS, lambda _record: set(reference.rows) - reference.dead - known_names)
        self._names[number] = next(iter(set(reference.rows) - reference.dead - known_names), "")

    def name_of(self, number: int) -> str:
        """Return the name under which a copy has asked for its rank, or an empty string if it is unknown."""
        network = self.copies.network
        if network and network.uses_separate_hosts and network.sees_packets:
            return self.sniffer.name_at(network.address_of_copy(number), self._recorder.snapshot())
        usual_names = (name for name in (f"servidor-{number}", f"server-{number}") if name in self.reference.rows)
        return next(usual_names, self._names.get(number, ""))

    def stop(self, number: int, *, gently: bool = False) -> None:
        """Kill a copy, and take it off the reference's list. With `gently`, it is first asked to exit."""
        program = self.callers[number].program
        if program is not None and gently:
            program.terminate()
        elif program is not None:
            program.kill()
        self.reference.mark_dead(self.name_of(number))

    def restart_exited(self) -> None:
        for number, caller in self.callers.items():
            if not caller.is_alive:
                self.stop(number)
                self._start(number)

    def live_callers(self) -> list[ProgramCaller]:
        return [caller for caller in self.callers.values() if caller.is_alive]

    def token(self) -> str:
        """Return a word not used in any earlier message."""
        self._token_count += 1
        return f"caju{self._token_count:04}x"

    def publish(self, caller: ProgramCaller) -> str:
        """Send a message; return its unique word, or an empty string if it was not accepted."""
        token = self.token()
        return token if caller.accepts("publish", user=self.user, channel=self.channel, message=token) else ""

    def register_names_everywhere(self) -> None:
        """Register the user and channel with every copy, so that each accepts messages even without replication."""
        for caller in self.live_callers()[1:]:
            for service, fields in (("login", {"user": self.user}), ("channel", {"channel": self.channel})):
                caller.ask(service, **fields)

    def keep_busy(self, seconds: float, condition: Callable[[ProgramRecord], object], *, messages: int) -> bool:
        """Send messages to all copies until `condition` returns a true value; return False if that takes too long.

        Heartbeats and time requests are triggered by client messages, so an idle server may never send them. Send each
        copy a burst of up to `messages` messages, then continue at a slower rate for up to `seconds`.
        """
        recorder = self._recorder
        for _message in range(messages):
            if condition(recorder.snapshot()):
                return True
            for caller in self.live_callers():
                self.publish(caller)
        deadline = recorder.deadline(seconds)
        while not recorder.wait(ASK_AGAIN_SECONDS, condition):
            if deadline.is_over:
                return False
            for caller in self.live_callers():
                self.publish(caller)
        return True

    def has_in_history(self, caller: ProgramCaller, token: str) -> bool:
        """Whether the server's reply to `history`, an optional service, includes the message with this token."""
        reply = caller.ask_unspecified(
            caller.sender.encode_request("history", {"channel": self.channel}, caller.sender.clock)
        )
        return reply is not None and token in str(reply.fields)

    def refused_connections(self) -> int:
        if self.copies.network is None:
            return 0
        return sum(refused_connections(caller.program.pid) for caller in self.live_callers() if caller.program)

    def reason_for_doubt(self, refused_before: int) -> str:
        """Return why a missing message may not be the server's fault, or an empty string. There is doubt if the copies
        have had connections refused since `refused_before`, an earlier result of `refused_connections`."""
        if self.refused_connections() <= refused_before:
            return ""
        return _(
            "The server is trying to connect to an address where nothing is listening during this check. Use `coreto "
            "check system`, which runs your own compose file."
        )


class GroupSteps:
    """The test steps that need several server copies: replication, clock synchronisation and election."""

    def __init__(self, group: ServerGroup, recorder: CheckRecorder, job: CheckJob) -> None:
        self._group = group
        self._recorder = recorder
        self._sync_interval = job.edition.numbers.sync_messages or 10
        """The required number of messages between a server's time requests to the coordinator."""
        self._has_users = "users" in job.edition.demands

    # Replication.

    def test_replication(self) -> None:
        """Write to the first copy, wait for replication, and record any data missing from the other copies."""
        group = self._group
        group.restart_exited()
        if len(group.callers) > 1:
            refused_before = group.refused_connections()
            gap = self._write_and_find_gap(list(group.callers)[1:], REPLICATION_SECONDS)
            self._recorder.record_action("spread", **gap, doubt=group.reason_for_doubt(refused_before))

    def miss_a_write(self) -> None:
        """Write while the last copy is down, restart it, and record any data it is missing. Skipped if replication
        doesn't work."""
        group = self._group
        spread = self._recorder.snapshot().actions("spread")
        if spread and not spread[-1].details["missing"]:
            group.restart_exited()
            last = max(group.callers)
            group.stop(last)
            self._recorder.record_action("missed", **self._write_and_find_gap([last], REPLICATION_SECONDS / 2))

    def share_files(self) -> None:
        """If nothing was replicated, test whether the copies rely on a shared volume."""
        group = self._group
        spread = self._recorder.snapshot().actions("spread")
        if not spread or spread[-1].details["missing"] not in ("users", "channels"):
            return
        for number in list(group.callers)[1:]:
            group.stop(number)
        group.copies.share_files = True
        with contextlib.suppress(StuckError):
            group.restart_exited()
            if not self._write_and_find_gap(list(group.callers)[1:], REPLICATION_SECONDS / 10)["missing"]:
                self._recorder.record_action("shares files")

    def _write_and_find_gap(self, others: Sequence[int], seconds: float) -> dict[str, str]:
        """Write to the first copy, restart any copies that are down, and report data missing from one of `others`.

        A copy may miss the first write because its SUB socket isn't connected yet, so retry once. Don't retry if a copy
        was down: the test is whether it recovers the write that it missed.

        Return the details for an action: `missing` is "channels", "users", "messages" or empty, `copy` is the affected
        copy, and `name` is the name or token that was written.
        """
        group = self._group
        recorder = self._recorder
        deadline = recorder.deadline(recorder.scaled_timeout(seconds))
        is_repeated = len(group.live_callers()) < len(group.callers)
        names_by_kind = self._write()
        repeat_deadline = recorder.deadline(SETTLE_SECONDS)
        if len(group.live_callers()) < len(group.callers):
            group.restart_exited()
            deadline = recorder.deadline(recorder.scaled_timeout(seconds))
        while True:
            is_over = deadline.is_over and is_repeated
            gaps = ((number, kind) for number in others for kind in self._missing_kinds(number, names_by_kind))
            number, kind = next(gaps, (0, ""))
            if not kind or is_over:
                return {"missing": kind, "copy": str(number), "name": names_by_kind.get(kind, "")}
            if not is_repeated and repeat_deadline.is_over:
                names_by_kind = self._write()
                is_repeated = True
            recorder.pause(ASK_AGAIN_SECONDS)

    def _write(self) -> dict[str, str]:
        """Create a channel and a user on the first copy, and publish there. Return the names that it accepted."""
        group = self._group
        first = group.callers[1]
        names_by_kind = {}
        for kind, service, key in (("channels", "channel", "channel"), ("users", "login", "user")):
            name = group.token()
            if (kind == "channels" or self._has_users) and first.accepts(service, **{key: name}):
                names_by_kind[kind] = name
        if token := group.publish(first):
            names_by_kind["messages"] = token
        return names_by_kind

    def _missing_kinds(self, number: int, names_by_kind: dict[str, str]) -> Iterator[str]:
        """Yield "channels", "users" or "messages" for each written name that a copy lacks."""
        caller = self._group.callers[number]
        first = self._group.callers[1]
        for kind, name in names_by_kind.items():
            if kind != "messages":
                reply = caller.ask(kind)
                if reply is None or name not in (listed_names(reply) or ()):
                    yield kind
            # Search the files for the message. They may be compressed, so it counts as missing only if the same search
            # finds it in the first copy's files.
            elif _has_stored(first, name) and not _has_stored(caller, name):
                yield kind

    # Clocks.

    def watch_clocks(self) -> None:
        """Send messages until the copies exchange the time. If a copy lets the checker set its clock, skew it."""
        group = self._group
        recorder = self._recorder
        network = group.copies.network
        group.restart_exited()
        if len(group.callers) < 2:
            return
        group.register_names_everywhere()
        refused_before = group.refused_connections()
        if network is not None and network.sees_packets:
            time_exchange = group.sniffer.time_exchange
            group.keep_busy(recorder.scaled_timeout(CLOCK_SECONDS), time_exchange, messages=3 * self._sync_interval)
            # The first message with a time may belong to the election. `clock` requests can only follow that.
            for _round in range(2):
                group.keep_busy(
                    SETTLE_SECONDS, lambda record: time_exchange(record) != "other", messages=self._sync_interval + 1
                )
            recorder.record_action(
                "time exchanged", how=time_exchange(recorder.snapshot()), doubt=group.reason_for_doubt(refused_before)
            )
        with contextlib.suppress(ClientError):
            self._set_clock_wrong()

    def _set_clock_wrong(self) -> None:
        """Set a follower's clock ahead, and record whether it is corrected. Nothing is recorded unless the clocks
        agreed before, and the follower has accepted the wrong time."""
        group = self._group
        coordinator = self._announced_coordinator()
        rows = [group.reference.rows.get(group.name_of(number), {}) for number in group.callers]
        rows.sort(key=lambda row: row.get("name") == coordinator)  # a follower first, and the coordinator last
        addresses = [row["addr"] for row in rows if "addr" in row]
        if network := group.copies.network:  # the checker's own process does not use that network's DNS server
            for number in group.callers:
                host = network.address_of_copy(number)
                addresses = [address.replace(f"//server-{number}:", f"//{host}:") for address in addresses]
        if len(addresses) < 2:
            return

        def follower_lead() -> float:
            """Return the seconds by which the follower's clock is ahead of the coordinator's."""
            follower_offset = ask_direct(group.context, addresses[0], "clock").clock_offset("time") or 0.0
            coordinator_offset = ask_direct(group.context, addresses[-1], "clock").clock_offset("time") or 0.0
            return follower_offset - coordinator_offset

        original_lead = follower_lead()
        ask_direct(group.context, addresses[0], "clock", time=time.time() + CLOCK_ERROR_SECONDS)
        wrong_lead = follower_lead()
        # A server may answer `clock` and ignore the new time. So the clocks must have agreed, and must differ now.
        if (
            abs(original_lead) < CLOCK_TOLERANCE_SECONDS
            and abs(wrong_lead - CLOCK_ERROR_SECONDS) < 2 * CLOCK_TOLERANCE_SECONDS
        ):
            seconds = self._recorder.scaled_timeout(CLOCK_SECONDS) / 2
            is_right = group.keep_busy(
                seconds,
                lambda _record: abs(follower_lead()) <= CLOCK_TOLERANCE_SECONDS,
                messages=2 * self._sync_interval,
            )
            self._recorder.record_action(
                "clock", before=f"{wrong_lead:+.1f}", after="0" if is_right else f"{follower_lead():+.1f}"
            )

    # Election.

    def kill_coordinator(self) -> None:
        """Kill the coordinator, and record the announcements that follow.

        The coordinator may be unknown, because none was announced or the announcement predates the last copy's startup.
        In that case, kill the most likely candidates first. If no announcement follows, restart them and kill the
        others.
        """
        group = self._group
        recorder = self._recorder
        group.restart_exited()
        numbers = {group.name_of(number): number for number in group.callers}
        # Announcements name servers, so each copy must have a known name of its own.
        if len(group.callers) < 2 or len(numbers) < len(group.callers) or "" in numbers:
            return
        group.register_names_everywhere()
        group.keep_busy(SETTLE_SECONDS, lambda _record: self._announced_coordinator(), messages=self._sync_interval + 1)
        all_started_at = recorder.snapshot().actions("copy")[-1].time
        recorder.pause(max(0.0, all_started_at + NOTICE_SECONDS - SETTLE_SECONDS - recorder.now))
        self._wait_for_stable_coordinator(0.0)
        record = recorder.snapshot()
        coordinator = self._announced_coordinator()
        all_copies = list(group.callers)
        is_certain = coordinator in numbers and bool(_announcements(record, all_started_at))
        # Without a known coordinator, the first and the last copy are likeliest. One copy must survive.
        ends = [all_copies[0], all_copies[-1]][: len(all_copies) - 1]
        victims = [numbers[coordinator]] if coordinator in numbers else ends
        # A second round is worthwhile if there are signs of a coordinator, or only two servers.
        has_signs = bool(coordinator or group.sniffer.time_exchange(record)) or len(all_copies) == 2
        killed, announcements = self._kill_and_listen(victims)
        if not announcements and not is_certain and (has_signs or group.copies.network is None):
            group.restart_exited()
            recorder.pause(SETTLE_SECONDS)
            more_killed, announcements = self._kill_and_listen(
                [number for number in all_copies if number not in victims]
            )
            killed += more_killed
        doubts = [action.details["doubt"] for action in record.actions("time exchanged") + record.actions("listened")]
        seconds = f"{recorder.scaled_timeout(ELECTION_SECONDS):.0f}"
        recorder.record_action(
            "election", tuple(announcements), killed=", ".join(killed), seconds=seconds, doubt=max(doubts, default="")
        )

    def _kill_and_listen(self, victims: Sequence[int]) -> tuple[list[str], list[ProgramMessage]]:
        """Kill `victims` and wait for an election. Return their names and the announcements of a new coordinator."""
        group = self._group
        recorder = self._recorder
        killed = [group.name_of(number) for number in victims]
        survivors = [group.name_of(number).encode() for number in group.callers if number not in victims]
        old_coordinator = self._announced_coordinator()
        since = recorder.now  # a quick server announces itself between two kills
        for number in victims:
            group.stop(number)

        def has_new_coordinator(record: ProgramRecord) -> bool:
            names = map(coordinator_in, _announcements(record, since))
            return any(name not in (*killed, old_coordinator) or name.encode() in survivors for name in names)

        if group.keep_busy(
            recorder.scaled_timeout(ELECTION_SECONDS), has_new_coordinator, messages=2 * self._sync_interval + 1
        ):
            self._wait_for_stable_coordinator(since)
            announcements = _announcements(recorder.snapshot(), since)
            return killed, [message for message in announcements if coordinator_in(message) not in killed]
        # No publication had a field such as `coordinator`. But one that ends in a survivor's name, such as the text
        # `elected server-2`, may be an announcement in another form.
        bare_names = [
            message
            for message in recorder.snapshot().messages("proxy", sent=True)
            if message.time > since
            and topic_of(message) == SERVERS_TOPIC
            and message.frames[-1].endswith(tuple(survivors))
        ]
        return killed, bare_names[-1:]

    def _wait_for_stable_coordinator(self, since: float) -> None:
        """Wait until the announced coordinator stays the same for `SETTLE_SECONDS`. `since` is the time of the kill, or
        0 if there hasn't been one. After a kill, send enough messages before each wait to make every copy ask the
        coordinator for the time."""
        for _round in range(SETTLE_ROUNDS):
            coordinator = self._announced_coordinator()
            round_start = self._recorder.now

            def has_changed(
                record: ProgramRecord, coordinator: str = coordinator, round_start: float = round_start
            ) -> bool:
                return any(coordinator_in(message) != coordinator for message in _announcements(record, round_start))

            if not self._group.keep_busy(SETTLE_SECONDS, has_changed, messages=self._sync_interval + 1 if since else 0):
                return

    def _announced_coordinator(self) -> str:
        """Return the coordinator that was announced last, or an empty string."""
        announcements = _announcements(self._recorder.snapshot(), 0.0)
        return coordinator_in(announcements[-1]) if announcements else ""


def _announcements(record: ProgramRecord, since: float) -> list[ProgramMessage]:
    return [
        message for message in record.messages("proxy", sent=True) if message.time > since and coordinator_in(message)
    ]


def _has_stored(caller: ProgramCaller, word: str) -> bool:
    return caller.program is not None and is_on_disk(caller.program.root, word)


def _is_on_loopback(row: dict[str, object]) -> bool:
    return any(host in str(value) for value in row.values() for host in ("127.0.0.1", "localhost"))


def _files(root: Path) -> Iterator[Path]:
    paths = (Path(folder, name) for folder, _folders, names in os.walk(root) for name in names)
    return (path for _count, path in zip(range(FILES_MAX), paths, strict=False) if not path.is_symlink())


def file_sizes(root: Path) -> dict[Path, tuple[int, int]]:
    """Return the size and a checksum of each file that a program can write. For a file that is too large to read,
    the modification time stands in for the checksum."""
    sizes = {}
    for path in _files(root):
        with contextlib.suppress(OSError):
            status = path.stat()
            is_readable = path.is_file() and status.st_size <= FILE_BYTES_MAX
            sizes[path] = status.st_size, zlib.crc32(path.read_bytes()) if is_readable else status.st_mtime_ns
    return sizes


def is_on_disk(root: Path, word: str) -> bool:
    for path in _files(root):
        with contextlib.suppress(OSError):
            if path.is_file() and path.stat().st_size <= FILE_BYTES_MAX and word.encode() in path.read_bytes():
                return True
    return False
