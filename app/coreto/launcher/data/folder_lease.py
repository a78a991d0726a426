"""Holds the lease on a data folder, so that a machine that doesn't see our lock still sees that we are alive.

`store.lease_file` describes the file. A program that has got the folder's lock finds one of these:

| the lease file | it |
|---|---|
| is missing, or was released | takes the folder |
| is from a program that shared our locks, and so has ended | takes the folder |
| changes while we watch | leaves the folder alone |
| stays the same for `SILENCE_SECONDS` | takes the folder, and fences the former holder off |
"""

from __future__ import annotations

import os
import secrets
import socket
import time
from contextlib import suppress
from pathlib import Path

from coreto.launcher.program import stop_request
from coreto.net import cancellation
from coreto.net.threads import ThreadGroup
from coreto.store.files import OWNER_ONLY_FILE
from coreto.store.lease_file import (
    FREE,
    OWN_DISK,
    SETTLE_SECONDS,
    UNKNOWN,
    Lease,
    beat_prefix,
    load_lease,
    lock_table,
)
from coreto.texts import _
from coreto.wire.names import printable

BEAT_SECONDS = 1.0
SILENCE_SECONDS = 10.0
"""A holder whose counter stands still for this long counts as dead."""
WATCH_SECONDS = 0.25
"""Seconds between two readings of another program's lease."""
NOTICE_SECONDS = 2.5
"""The user is told about a wait that takes longer than this."""
CREATION_SECONDS = 0.5
"""Maximum wait for the content of a lease file that another program has just created."""


class FolderLease:
    """A lease file. Use it only while holding the folder's lock."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lease: Lease | None = None
        """Our own lease, while we hold it."""
        self._beats = ThreadGroup()
        self._must_stay = False
        """Whether the file has to outlive us, because a former holder that wakes up must find another's token."""
        self.rival = ""
        """The machine of the live holder that `take` has met."""

    def take(self) -> bool:
        """Return False if another program is alive in this folder. Take no lease if the file can't be written. Raise
        `OSError` if the disk or the network fails."""
        own = Lease(0, secrets.token_hex(16), lock_table(self._path.parent), socket.gethostname())
        self.rival = ""
        former = None if self._create(own) else self._read_when_complete()
        has_ended = former is None or former.locks == FREE or former.locks == own.locks != UNKNOWN
        if former is not None and not has_ended and self._meets_live_holder(former):
            return False
        self._must_stay = former is not None and (former.locks, own.locks) != (OWN_DISK, OWN_DISK)
        self._write(own.encode(), os.O_CREAT)
        if not has_ended:
            _sleep(SETTLE_SECONDS)
            # Another newcomer may have watched the old lease too. The token that was written last wins.
            if (winner := self._read()) and winner.token != own.token and winner != former:
                self.rival = printable(winner.machine)
                return False
        self._lease = own
        self._beats = ThreadGroup()
        self._beats.repeat("lease", BEAT_SECONDS, self._beat)
        return True

    def release(self) -> None:
        self._beats.close()
        if self._lease is not None and not self.is_lost:
            if self._must_stay:
                self._write(self._lease._replace(locks=FREE).encode())
            else:
                with suppress(OSError):
                    self._path.unlink()
        self._lease = None

    @property
    def is_lost(self) -> bool:
        """Whether another program has taken the folder from us, or may have."""
        try:
            current = load_lease(self._path)
        except OSError:
            return True
        return self._lease is not None and current is not None and current.token != self._lease.token

    def _create(self, lease: Lease) -> bool:
        """Create the file, unless it exists. Of several machines that try at once, the file server lets one succeed."""
        return self._write(lease.encode(), os.O_CREAT | os.O_EXCL)

    def _read_when_complete(self) -> Lease | None:
        lease = self._read()
        if lease is None and self._path.exists():
            _sleep(CREATION_SECONDS)
            lease = self._read()
        return lease

    def _read(self) -> Lease | None:
        try:
            return load_lease(self._path)
        except PermissionError:  # left by a run with sudo
            return None

    def _meets_live_holder(self, former: Lease) -> bool:
        """Watch another program's lease until it changes, or has been silent for long enough."""
        started_at = time.monotonic()
        has_told_user = False
        while (waited := time.monotonic() - started_at) < SILENCE_SECONDS:
            if waited >= NOTICE_SECONDS and not has_told_user:
                has_told_user = True
                _tell_user(former.machine, self._path.parent)
            _sleep(WATCH_SECONDS)
            current = self._read()
            if current is not None and current.locks == FREE:
                return False
            if current is not None and current != former:
                self.rival = printable(current.machine)
                return True
        return False

    def _beat(self) -> None:
        lease = self._lease
        if lease is None:
            return
        try:
            current = load_lease(self._path)
        except OSError:  # the network may have been down for long enough that the folder is no longer ours
            return
        if current is None:  # somebody has deleted or damaged the file
            self._write(lease.encode(), os.O_CREAT)
        elif current.token == lease.token:
            self._write(beat_prefix(current.beat + 1))

    def _write(self, content: bytes, flags: int = 0) -> bool:
        """Overwrite the start of the file; return whether that worked. The servers report a full or missing disk."""
        try:
            descriptor = os.open(self._path, os.O_WRONLY | getattr(os, "O_BINARY", 0) | flags, OWNER_ONLY_FILE)
            with os.fdopen(descriptor, "wb") as file:
                file.write(content)
        except OSError:
            return False
        return True


def _sleep(seconds: float) -> None:
    cancellation.wait_in_slices(time.sleep, seconds, stop_request.TOKEN)


def _tell_user(machine: str, folder: Path) -> None:
    import logging  # few programs ever get here

    logging.getLogger("coreto").warning(
        _(
            "Coreto on {machine} didn't close the folder {folder}. Waiting a few seconds, to be sure that it has "
            "stopped …",
            machine=printable(machine),
            folder=folder,
        )
    )
