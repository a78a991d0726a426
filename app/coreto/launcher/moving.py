"""Moves the log of a stopped cluster from the disks of its servers to a NATS stream, or back (docs/en/jetstream.md).

Both directions create a new cluster with the whole log, as a restore does (see `launcher.offline`). The old files are
kept.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from coreto.launcher.addresses import Addresses, free_base_port
from coreto.launcher.folder import STREAM, FolderError
from coreto.launcher.nats import LogStream
from coreto.launcher.offline import OfflineFolder, nothing_usable, populate, refuse_minority, surveys
from coreto.machines.effects import Persist
from coreto.net.reach import LOOPBACK
from coreto.store.copies import Progress
from coreto.store.log import StoredLog
from coreto.store.server import FILE_NAME, Birth, ServerStore, opened
from coreto.texts import _
from coreto.wire.log import Batch, is_intact

MESSAGE_BYTES = 256 * 1024
"""Batches are combined into messages of up to this many bytes."""


def move_to_stream(offline: OfflineFolder, place: Sequence[str], progress: Progress) -> tuple[list[Birth], int]:
    """Move the log to a new stream; return the servers and the length of the log.

    `place`: the addresses of the NATS servers, or `OWN` to run them on this computer.
    """
    from coreto.roles.stream import write_stream  # only this needs the NATS client

    found, problems = surveys(offline)
    refuse_minority(offline.path, found, problems, single=False)
    aside = offline.cluster.aside()
    births, last = populate(aside, found[0].folder / FILE_NAME, progress, single=False)
    stream = _open(LogStream(aside / STREAM, _addresses(), _ignore), place)
    try:
        with opened(aside / births[0].name) as store:
            end = write_stream(stream.urls, births[0].cluster, _messages(store.log))
    finally:
        stream.close()
    for birth in births:
        with opened(aside / birth.name) as store:
            store.store_place(end, last + 1)  # the last entry has the voters of the new cluster
    offline.cluster.replace_servers()
    return births, last


def move_to_disk(offline: OfflineFolder, progress: Progress) -> tuple[list[Birth], int]:
    """Move the log back to the disks of the servers; return the servers and the length of the log."""
    found, problems = surveys(offline)
    if not found:
        raise nothing_usable(offline.path, problems)
    stream = _open(LogStream(offline.cluster.stream, _addresses(), _ignore), ())
    try:
        with opened(found[0].folder) as store:
            _read_on(store, stream, found[0].birth.cluster)
    finally:
        stream.close()
    made = populate(offline.cluster.aside(), found[0].folder / FILE_NAME, progress, single=False)
    offline.cluster.replace_servers()
    return made


def _read_on(store: ServerStore, stream: LogStream, cluster: str) -> None:
    """Append to a server's log the entries that only the stream has, as the running server would do."""
    from coreto.roles.stream import read_stream

    place, index = store.place()
    last = store.log.last_batch()
    if last is not None and last.last > index:
        store.persist(Persist(0, (index + 1,)))

    def take(number: int, batches: tuple[Batch, ...]) -> None:
        before = store.log.last_batch()
        first, chain = (before.last + 1, before.chain) if before else (1, 0)
        for batch in batches:
            if batch.first != first or not is_intact(batch, chain):
                raise FolderError(
                    _("Message {number} of the NATS stream does not match the log: nothing was moved.", number=number)
                )
            first, chain = batch.last + 1, batch.chain
        store.persist(Persist(0, batches, (("stream", (number, first - 1)),)))

    read_stream(stream.urls, cluster, place, take)


def _messages(log: StoredLog) -> Iterator[tuple[Batch, ...]]:
    batches: list[Batch] = []
    batch = log.batch_at(1)
    while batch is not None:
        batches.append(batch)
        batch = log.batch_at(batch.last + 1)
        if batch is None or sum(len(one.body) for one in (*batches, batch)) > MESSAGE_BYTES:
            yield tuple(batches)
            batches = []


def _open(stream: LogStream, place: Sequence[str]) -> LogStream:
    stream.open(place)
    return stream


def _addresses() -> Addresses:
    return Addresses("tcp", LOOPBACK, free_base_port(LOOPBACK))


def _ignore(_name: str, _number: int) -> None:
    """Do nothing: no faults are injected while a log is moved."""
