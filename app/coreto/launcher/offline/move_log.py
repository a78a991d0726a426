"""Moves the log of a stopped cluster from the disks of its servers to a NATS stream, or back (docs/en/jetstream.md).

Both directions create a new cluster with the whole log, as a restore does (see `new_cluster`). The old files are
kept.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

from coreto.core.effects import Persist
from coreto.launcher.config.addresses import Addresses, free_base_port
from coreto.launcher.data.folder import STREAM, FolderError, bookmark_of
from coreto.launcher.jetstream.nats import LogStream
from coreto.launcher.offline.locked_folder import OfflineFolder, nothing_usable, refuse_minority, surveys
from coreto.launcher.offline.new_cluster import populate
from coreto.launcher.offline.upgrade import upgrade
from coreto.net.own_address import LOOPBACK
from coreto.store.copies import Progress
from coreto.store.log import StoredLog
from coreto.store.server import FILE_NAME, BootstrapRecord, ServerStore, opened
from coreto.texts import ExplainedError, Sentence, _
from coreto.wire.log import Batch, is_intact

if TYPE_CHECKING:
    from coreto.roles.nats_offline import Stream

MESSAGE_BYTES = 256 * 1024
"""Batches are combined into messages of up to this many bytes."""


def move_to_stream(
    offline: OfflineFolder, place: Sequence[str], progress: Progress
) -> tuple[list[BootstrapRecord], int]:
    """Move the log to a new stream; return the servers and the length of the log.

    `place`: the addresses of the NATS servers, or `OWN` to run them on this computer.
    """
    found, problems = surveys(offline)
    refuse_minority(offline.path, found, problems, single=False)
    staging = offline.cluster.clear_staging()
    identities, last = populate(staging, found[0].folder / FILE_NAME, progress, single=False)
    try:
        with _opened_stream(staging / STREAM, place) as nats, opened(staging / identities[0].name) as store:
            end = nats.stream(identities[0].cluster).write(_messages(store.log))
    except ExplainedError:
        offline.cluster.clear_staging()
        raise
    for bootstrap_record in identities:
        with opened(staging / bootstrap_record.name) as store:
            store.store_stream_position(end, last + 1)  # the last entry has the voters of the new cluster
    offline.cluster.replace_servers()
    return identities, last


def move_to_disk(
    offline: OfflineFolder, progress: Progress, say: Callable[[str], None] = lambda sentence: None
) -> tuple[list[BootstrapRecord], int]:
    """Move the log back to the disks of the servers; return the servers and the length of the log.

    If the stream is gone or older than the servers' files, those files have all that is left, and `say` reports that.
    """
    found, problems = surveys(offline)
    if not found:
        raise nothing_usable(offline.path, problems)
    best = found[0]
    upgrade(offline.path, say)  # the rest of the stream is written to these files
    with _opened_stream(offline.cluster.stream, ()) as nats, opened(best.folder) as store:
        if not _read_on(store, nats.stream(best.bootstrap_record.cluster), offline.path):
            say(
                _(
                    "The NATS stream is gone, or older than the files of {name}. The log is taken from these files, "
                    "up to entry {last}; later messages are lost, if there were any.",
                    name=best.bootstrap_record.name,
                    last=store.stream_position()[1],
                )
            )
    made = populate(offline.cluster.clear_staging(), best.folder / FILE_NAME, progress, single=False)
    offline.cluster.replace_servers()
    return made


def _read_on(store: ServerStore, stream: Stream, folder: Path) -> bool:
    """Append to a server's log the entries that only the stream has, as the running server would do. Return False if
    the stream is missing, or ends before the server's log."""
    from coreto.roles.nats_offline import NoStreamError  # only this needs the NATS client

    _place, index = store.stream_position()
    last = store.log.last_batch()
    if last is not None and last.last > index:
        store.persist(Persist(0, (index + 1,)))

    def take(number: int, batches: tuple[Batch, ...]) -> None:
        before = store.log.last_batch()
        first, chain = (before.last + 1, before.chain) if before else (1, 0)
        for batch in batches:
            if batch.first != first or not is_intact(batch, chain):
                raise NoStreamError(Sentence("stream_differs", {"place": number}))
            first, chain = batch.last + 1, batch.chain
        if not batches:
            raise NoStreamError(Sentence("stream_differs", {"place": number}))
        store.persist(Persist(0, batches, (("stream", (number, first - 1)),)))

    try:
        stream.read(bookmark_of(store), take)
    except NoStreamError as error:
        if error.reason.code in ("stream_missing", "stream_older"):
            return False
        advice = _(
            "Nothing was moved. To go on without the messages that only NATS has, run `coreto recover --new-cluster "
            '--data "{folder}"`.',
            folder=folder,
        )
        raise FolderError(f"{error} {advice}") from None
    return True


def _messages(log: StoredLog) -> Iterator[tuple[Batch, ...]]:
    batches: list[Batch] = []
    batch = log.batch_at(1)
    while batch is not None:
        batches.append(batch)
        batch = log.batch_at(batch.last + 1)
        if batch is None or sum(len(one.body) for one in (*batches, batch)) > MESSAGE_BYTES:
            yield tuple(batches)
            batches = []


@contextmanager
def _opened_stream(folder: Path, place: Sequence[str]) -> Iterator[LogStream]:
    stream = LogStream(folder, Addresses("tcp", LOOPBACK, free_base_port(LOOPBACK)))
    try:
        stream.open(place)
        yield stream
    finally:
        stream.close()
