"""The data folder of a cluster on one computer: its lock, and the creation of its servers.

    lock             locked while a cluster uses this folder
    control.json     address and token of the control endpoint
    reference/       data of the reference
    servers/s1/ …    one folder for each server
    servers/stream/  the NATS servers that store the log, if it is in a stream
    servers.new/     servers that are being created or deleted
    servers.next/    complete new servers, which will replace those in servers/
    servers.old-1/ … servers that were replaced (`coreto recover`)
    servers/erased   the id of the cluster that `coreto erase` has replaced, until all its files are deleted
    before-upgrade-7/  a backup in format 7, made before this program changed the format (see `offline.upgrade`)
    retired          the ids of the clusters that `coreto erase` has replaced
    history          lines typed at the prompt
    people/          the latest user of the prompt, and the users that each user ignores
    cluster.key      the cluster key; created when the cluster is first opened to other machines
    teacher.key      the key with which another machine can replace this one (see `core.take_over`)
    lab.json         how this machine served a lab the last time (see `lab_state`)

Genesis, the creation of the first servers, happens only if the data folders of all servers are empty (replication.md
M0). So it happens only once. Folders are created under another name and then renamed, so a crash in between leaves an
empty folder or the old one.
"""

from __future__ import annotations

import errno
import os
import re
import secrets
import shutil
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import IO

from coreto.core.consensus.stream import Bookmark
from coreto.core.interfaces import DamageError
from coreto.launcher.key_file import KEY_FILE, TEACHER_KEY_FILE
from coreto.launcher.lab_state import LAB_FILE, read_lab_state
from coreto.store.database import StoreError, delete_database
from coreto.store.files import OWNER_ONLY_FILE, make_folder, make_private, move, sync_directory, write_whole
from coreto.store.reference import FILE_NAME as REFERENCE_FILE
from coreto.store.server import FILE_NAME, LONE_REMEDY, Birth, ServerStore, inspected, opened, read_birth
from coreto.texts import ExplainedError, Sentence, _
from coreto.wire.log import Config, Voter, chain_at, majority

SERVERS = "servers"
PEOPLE = "people"
STREAM = "stream"
_NEW, _NEXT, _OLD = "servers.new", "servers.next", "servers.old-"
BEFORE_UPGRADE = "before-upgrade-"
"""The name of the backup that an upgrade keeps, without the number of its format."""
ERASED = "erased"
_LOCK, _RETIRED = "lock", "retired"
_OF_A_LAB = (KEY_FILE, TEACHER_KEY_FILE, LAB_FILE)
_OURS = frozenset({_LOCK, "control.json", "reference", SERVERS, _NEW, _NEXT, _RETIRED, "history", PEOPLE, *_OF_A_LAB})
_STRAY = frozenset(
    {".ds_store", ".localized", ".directory", ".spotlight-v100", ".fseventsd", ".trashes", "__macosx", "icon\r"}
    | {"thumbs.db", "desktop.ini", "system volume information", "$recycle.bin", "lost+found", "@eadir"}
)
"""What systems put into any folder, or at the top of any disk. A folder with only these counts as empty."""
_SERVER_NAME = re.compile(r"s\d+")


class FolderError(ExplainedError):
    """Raised if a folder cannot be used for a cluster."""


class RetiredError(StoreError):
    """Raised if the files of a server are from before `coreto erase`."""


class DataFolder:
    """The data folder of one cluster, with its lock."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock = FolderLock(path / _LOCK)
        self.has_finished_erasing = False
        """Whether `take` has done what an interrupted `coreto erase` had left undone."""

    @property
    def control(self) -> Path:
        """The file with the address and the token of the control endpoint."""
        return self.path / "control.json"

    @property
    def reference(self) -> Path:
        return self.path / "reference"

    @property
    def stream(self) -> Path:
        """The folder of the NATS servers. It exists only if the log is in a stream."""
        return self.path / SERVERS / STREAM

    @property
    def prompt_history(self) -> Path:
        """The file with the lines typed at the prompt."""
        return self.path / "history"

    @property
    def people(self) -> Path:
        """The folder with the saved state of each user."""
        return self.path / PEOPLE

    def server(self, name: str) -> Path:
        """Return the folder of a server. `name` becomes part of the path, so it must not come from a request."""
        return self.path / SERVERS / name

    def take(self) -> bool:
        """Create and lock the folder; return False if a running cluster uses it. Raise `FolderError` if the folder
        cannot be used."""
        try:
            make_folder(self.path)
            foreign = sorted(entry.name for entry in self.path.iterdir() if not _is_ours(entry.name))
            foreign = [name for name in foreign if not _is_stray(name)]
            if foreign and not self._lock.path.exists():
                raise FolderError(
                    _(
                        "The folder {folder} contains other files ({name}) and was left unchanged: choose an empty "
                        "folder with --data.",
                        folder=self.path,
                        name=foreign[0],
                    )
                )
            taken = self._lock.take()
            if taken:
                self.control.unlink(missing_ok=True)  # a killed cluster leaves it behind
                self._make_private()
                self._finish_replacing()
                self.has_finished_erasing = self.finish_erasing()
            return taken
        except OSError as error:
            raise FolderError(
                _(
                    "The folder {folder} cannot be used ({error}): choose another with --data, or use --ephemeral.",
                    folder=self.path,
                    error=error.strerror,
                )
            ) from None

    def is_in_use(self) -> bool:
        """Whether a cluster uses this folder."""
        return self._lock.is_held()

    def release(self) -> None:
        """Release the lock, so that another cluster can use the folder."""
        self._lock.release()

    def births(self, say: Callable[[str], None] = lambda sentence: None) -> list[Birth]:
        """Return the servers in this folder, sorted by rank.

        A server whose file is unusable is left out and reported with `say`. If all files are unusable, raise
        `StoreError`.
        """
        found: list[Birth] = []
        problems: dict[str, StoreError] = {}
        for folder in self.server_folders():
            try:
                birth = read_birth(folder)
                if birth is not None:
                    self.refuse_retired(birth)
            except StoreError as error:
                problems[folder.name] = error
            else:
                found.extend([birth] if birth is not None else [])
        for name, problem in problems.items():
            remedy = _remedy(name, len(found), len(problems))
            if not found:
                raise StoreError(problem.advising(remedy))
            say(problem.advising(remedy))
        return sorted(found, key=lambda birth: birth.rank)

    def refuse_retired(self, birth: Birth) -> None:
        """Raise `RetiredError` if a server may have texts that were erased."""
        if birth.cluster.encode() in self._retired().split():
            raise RetiredError(
                _(
                    "The files of {name} are from before `coreto erase`, and are not used: wipe them with `coreto "
                    "reset {name}`.",
                    name=birth.name,
                )
            )

    def _retired(self) -> bytes:
        file = self.path / _RETIRED
        return file.read_bytes() if file.is_file() else b""

    def server_folders(self) -> list[Path]:
        """Return the folders of the servers, sorted by name."""
        folder = self.path / SERVERS
        entries = folder.iterdir() if folder.is_dir() else ()
        return sorted(entry for entry in entries if entry != self.stream and _may_be_server(entry))

    def bookmarks(self) -> dict[str, Bookmark]:
        """Return how far each intact server has read the NATS stream, by the name of its folder."""
        found = {}
        for folder in self.server_folders():
            with suppress(StoreError, DamageError):
                if read_birth(folder) is not None:
                    with inspected(folder) as store:
                        found[folder.name] = bookmark_of(store)
        return found

    def has_run(self) -> bool:
        """Whether any server has ever been started. If a file cannot be read, assume so."""
        try:
            for folder in self.server_folders():
                with inspected(folder) as store:
                    if store.has_run():
                        return True
        except (StoreError, DamageError):
            return True
        return False

    def genesis(self, count: int) -> list[Birth]:
        """Create `count` servers in a folder that has none, and return them."""
        births = conceive(count)
        aside = self.aside()
        for birth in births:
            with opened(aside / birth.name) as store:
                store.store_birth(birth)
        shutil.rmtree(self.path / SERVERS, ignore_errors=True)
        move(aside, self.path / SERVERS)
        sync_directory(self.path)
        return births

    def complete(self, births: list[Birth], count: int) -> list[Birth]:
        """Create the missing servers: those that lost their data, and as many others as there must be for `count` in
        all. Return all servers. The new ones are learners (replication.md M1, M5).

        Raise `FolderError` if too many voters have lost their data.
        """
        relative, config = births[0], self._latest_config(births)
        born = {birth.name for birth in births}
        ranks = {voter.name: rank for rank, voter in enumerate(relative.genesis.voters, 1)}
        known = self._own_names(relative, config)
        blank = sorted(name for name in known - born if _is_blank(self.server(name)))
        left = {voter.replica for voter in config.voters if voter.name not in known}
        if blank and not majority(left | {birth.replica for birth in births}, config):
            raise self._too_few_left(blank)
        taken = known | {voter.name for voter in config.voters}
        fresh = [name for number in range(1, count + len(taken) + 1) if (name := f"s{number}") not in taken]
        for name in [*blank, *fresh[: max(0, count - len(known))]]:
            highest = max([*ranks.values(), *(birth.rank for birth in births)])
            births = [*births, self.give_birth(name, ranks.get(name, highest + 1), relative)]
        return sorted(births, key=lambda birth: birth.rank)

    def voters_elsewhere(self, births: list[Birth]) -> list[Voter]:
        """Return the voters that keep their data in other folders, usually on other machines."""
        config = self._latest_config(births)
        own = self._own_names(births[0], config)
        return [voter for voter in config.voters if voter.name not in own]

    def _own_names(self, relative: Birth, config: Config) -> set[str]:
        """Return the servers that belong in this folder. The first voters do, even if their folders are lost."""
        arrangement = read_lab_state(self.path, relative.cluster)
        founders = () if arrangement and arrangement.has_joined else relative.genesis.voters
        voters = {voter.name for voter in config.voters} & {voter.name for voter in founders}
        return voters | {folder.name for folder in self.server_folders()}

    def _latest_config(self, births: list[Birth]) -> Config:
        """Return the latest configuration that one of these servers has stored."""
        found = [(0, births[0].genesis)]
        for birth in births:
            with suppress(StoreError), inspected(self.server(birth.name)) as store:
                found += store.log.configs()
        return max(found, key=lambda row: row[0])[1]

    def _too_few_left(self, lost: list[str]) -> FolderError:
        return FolderError(
            _(
                "The data of {names} is missing in {folder}, and the other servers are too few to continue without "
                "it. If these folders were moved, move them back; if they are lost, see `coreto recover`.",
                names=", ".join(lost),
                folder=self.path,
            )
        )

    def give_birth(self, name: str, rank: int, relative: Birth) -> Birth:
        """Create a server in an empty data folder, as a new replica in the cluster of the server `relative`."""
        birth = Birth(name, secrets.token_hex(16), relative.cluster, relative.genesis, rank)
        with opened(self.server(name)) as store:
            store.store_birth(birth)
        return birth

    def _make_private(self) -> None:
        """Remove other users' access to files that an earlier version created."""
        make_private(self.path)
        for entry in filter(lambda entry: _is_ours(entry.name), self.path.iterdir()):
            for path in (entry, *entry.rglob("*")):
                make_private(path)

    # Replacing and deleting servers; these methods raise `OSError`.

    def aside(self) -> Path:
        """Delete the folder for new servers, if it exists, and return its path."""
        aside = self.path / _NEW
        shutil.rmtree(aside, ignore_errors=True)
        return aside

    def replace_servers(self) -> None:
        """Replace the servers with those in the folder for new servers. Keep the old servers under another name."""
        move(self.path / _NEW, self.path / _NEXT)
        sync_directory(self.path)
        self._finish_replacing()

    def earlier_copies(self) -> list[Path]:
        """Return the folders that `recover`, `move-log` and upgrades have kept, and unfinished new servers."""
        return sorted([*self.path.glob(f"{_OLD}*"), *self.path.glob(_NEW), *upgrade_copies(self.path)])

    def finish_erasing(self) -> bool:
        """If the servers come from `coreto erase`, delete all older files, and refuse the old servers from now on.
        Return whether that was still to do."""
        note = self.path / SERVERS / ERASED
        if not note.is_file():
            return False
        write_whole(self.path / _RETIRED, self._retired() + note.read_bytes() + b"\n")
        for folder in self.earlier_copies():
            delete_copy(folder)
        sync_directory(self.path)
        note.unlink()
        sync_directory(note.parent)
        return True

    def wipe_role(self, folder: Path) -> None:
        """Delete the data of one server or of the reference."""
        if folder.is_symlink() or os.path.ismount(folder):  # it is on another disk, and must stay there
            delete_database(folder / (REFERENCE_FILE if folder == self.reference else FILE_NAME))
            return
        aside = self.aside()
        folder.mkdir(exist_ok=True)
        move(folder, aside)
        make_folder(folder)
        sync_directory(folder.parent)
        shutil.rmtree(aside)

    def wipe(self) -> None:
        if (self.path / SERVERS).exists():
            move(self.path / SERVERS, self.aside())
            sync_directory(self.path)
        for entry in self.path.iterdir():
            if entry.name != self._lock.path.name and entry.is_dir() and _is_ours(entry.name):
                shutil.rmtree(entry)
        for file in (self.prompt_history, *(self.path / name for name in _OF_A_LAB)):
            file.unlink(missing_ok=True)

    def _finish_replacing(self) -> None:
        """If the new servers are complete, replace the old ones with them. This also finishes a replacement that was
        interrupted."""
        following, current = self.path / _NEXT, self.path / SERVERS
        if not following.exists():
            return
        if current.exists():
            numbers = [entry.name.removeprefix(_OLD) for entry in self.path.glob(f"{_OLD}*")]
            number = max((int(text) for text in numbers if text.isdigit()), default=0) + 1
            move(current, self.path / f"{_OLD}{number}")
        move(following, current)
        sync_directory(self.path)


def upgrade_copies(folder: Path) -> list[Path]:
    """Return the backups that upgrades have kept in a data folder, also unfinished ones."""
    return sorted([*folder.glob(f"{BEFORE_UPGRADE}*"), *folder.glob(f".{BEFORE_UPGRADE}*")])


def delete_copy(folder: Path) -> None:
    """Delete a folder with earlier files of servers; raise `OSError` if that fails."""
    for database in folder.glob(f"*/{FILE_NAME}"):  # the folder of a server may be a link to another disk
        delete_database(database)
    shutil.rmtree(folder)


def cluster_around(folder: Path) -> tuple[Path, str] | None:
    """If `folder` belongs to a server or to the reference of a cluster, return the data folder of the cluster and the
    name of the role. Otherwise return None."""
    for role in (folder.resolve(), folder.absolute()):  # the folder of a server may be a link to another disk
        for cluster in map(DataFolder, role.parents[:2]):
            if role in (cluster.reference, cluster.server(role.name)) and (cluster.path / _LOCK).exists():
                return cluster.path, role.name
    return None


def conceive(count: int) -> list[Birth]:
    """Create identities for the `count` servers of a new cluster."""
    cluster = secrets.token_hex(16)
    config = Config(tuple(Voter(secrets.token_hex(16), f"s{rank}") for rank in range(1, count + 1)))
    return [Birth(voter.name, voter.replica, cluster, config, rank) for rank, voter in enumerate(config.voters, 1)]


def bookmark_of(store: ServerStore) -> Bookmark:
    """Return how far a stopped server has read the NATS stream."""
    place, index = store.place()
    batch = store.log.batch_at(index)
    if batch is None:
        return Bookmark(place)
    before = store.log.batch_at(batch.first - 1)
    return Bookmark(place, chain_at(batch, index, before.chain if before else 0))


def _may_be_server(entry: Path) -> bool:
    """Whether an entry of `servers/` is a server's folder, or a link to one on a disk that is not there at the moment.

    File managers and programs that synchronise add their own files and folders.
    """
    if entry.name.startswith((".", "@", "$")) or entry.name.casefold() in _STRAY:
        return False
    if entry.is_symlink():
        return True
    return entry.is_dir() and (_SERVER_NAME.fullmatch(entry.name) is not None or (entry / FILE_NAME).exists())


def _is_stray(name: str) -> bool:
    return name.casefold() in _STRAY or name.startswith("._")


def _is_blank(folder: Path) -> bool:
    """Whether a folder is missing or contains no server, or only one whose creation was interrupted."""
    try:
        return read_birth(folder) is None
    except StoreError:
        return False


def _remedy(name: str, intact: int, damaged: int) -> Sentence:
    if intact > damaged:
        return Sentence("wipe_one_server", {"name": name})
    return LONE_REMEDY if intact + damaged == 1 else Sentence("wipe_no_server")


def _is_ours(name: str) -> bool:
    return name in _OURS or name.startswith((_OLD, BEFORE_UPGRADE, f".{BEFORE_UPGRADE}"))


TAKE_TRIES = 3
TAKE_PAUSE = 0.01
"""Seconds between two attempts to take the lock."""


class FolderLock:
    """A lock file. The system releases the lock when the program exits, even after a crash."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._file: IO[bytes] | None = None

    def take(self) -> bool:
        """Try to take the lock; return False if another program holds it. Raise `OSError` if the file cannot be
        created or locked."""
        self.path.touch(OWNER_ONLY_FILE)
        make_private(self.path)  # any user who can open the file can lock it
        with ExitStack() as stack:
            file = stack.enter_context(self.path.open("ab"))
            for left in reversed(range(TAKE_TRIES)):
                if try_lock(file):
                    self._file = file
                    stack.pop_all()
                    return True
                if left:
                    threading.Event().wait(TAKE_PAUSE)
        return False

    def is_held(self) -> bool:
        """Whether a running program holds the lock."""
        try:
            with self.path.open("rb+") as file:
                return not try_lock(file)
        except OSError:
            return False

    def release(self) -> None:
        """Release the lock, so that another program can take it."""
        if self._file is not None:
            self._file.close()
            self._file = None


def try_lock(file: IO[bytes]) -> bool:
    """Return False if another program holds the lock; raise `OSError` if the disk has no locks."""
    try:
        if sys.platform != "win32":
            import fcntl

            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        else:
            import msvcrt

            msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)
    except OSError as error:
        if error.errno in (errno.EWOULDBLOCK, errno.EACCES):  # flock(2), and _locking on Windows
            return False
        raise OSError(error.errno, _("its disk cannot lock files, as happens with network folders")) from None
    return True
