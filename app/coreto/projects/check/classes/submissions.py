"""Finds the groups in a learning platform's export, and the project in each group's submission.

A project is identified by its compose file or `check.toml`. It may be nested in folders and archives, as in
`class.zip/Turma A/group-1.zip/chat/compose.yaml`.
"""

import filecmp
import hashlib
import os
import re
import shutil
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from coreto.exercises.submissions.archives import (
    NESTING_MAX,
    ArchiveError,
    archive_ending,
    names_in,
    original_name,
    unpack,
    unstorable_sentence,
)
from coreto.exercises.submissions.download import Upload, is_build_output, is_in_backup_folder, uploads_in
from coreto.exercises.submissions.folders import (
    DEPTH_MAX,
    RESULTS_MARKER,
    files_in,
    is_litter,
    name_list,
    natural_sort_key,
)
from coreto.projects.check.classes import decisions
from coreto.projects.check.programs.check_file import FILE, SubmissionError
from coreto.projects.compose.folders import choose, compose_files, preference
from coreto.projects.tap.meaning.words import says
from coreto.texts import N_, _
from coreto.wire.names import printable

ARCHIVES_MAX = 20
"""Maximum archives per group to search for a project."""
_SECTION_NAME = re.compile(r"(?:turma|section|se[cç][aã]o)[-_ ]*\w{1,4}", re.IGNORECASE)
_GROUP_NUMBER = re.compile(r"(?:g|grupo|group|equipe|team|dupla)[-_ ]*0*(\d+)", re.IGNORECASE)
_VERSION_NAME = re.compile(
    r"(?:entrega|envio|tentativa|vers[aã]o|submission|attempt|version|v)[-_ ]*(?:\d+|final)", re.IGNORECASE
)
_DATA_FILE = re.compile(
    r"(?!(.*/)?package\.json).*\.(log|jsonl?|csv|dat|msgpack|pkl|pickle|(db|sqlite3?)(-wal|-shm)?)"
    r"|(.*/)?(data|dados|logs?|storage)/.*\.txt|(.*[/_.-])?logs?\d*([_.-][^/]*)?\.txt",
    re.IGNORECASE,
)
"""The paths that a running program writes. Any other `.txt` is more likely a README or a build file."""
WRITTEN_FILES_MAX = 200
_IF_SECTION = N_("If they belong to different groups, run `coreto check folder` on the folder that holds them.")


class Submission(NamedTuple):
    """What one group handed in: a folder, an archive, or several files in a learning platform's download."""

    name: str
    path: Path
    uploads: tuple[tuple[str, Path], ...] = ()
    """The original name and the path of each of several files. `path` is then the class's folder."""
    stamp: str = ""
    """The fingerprint of its section, if that was unpacked. Unpacked files get new timestamps in every run."""

    def fingerprint(self) -> str:
        return self.stamp or "".join(map(fingerprint, [path for _name, path in self.uploads] or [self.path]))

    def gathered(self, scratch: Path) -> Path:
        """Return one folder or archive with all that the group handed in."""
        if not self.uploads:
            return self.path
        (folder := scratch / "uploads").mkdir()
        for name, path in self.uploads:
            shutil.copyfile(path, folder / name)
        return folder


class AmbiguousError(Exception):
    """Raised if a submission has several projects, and nothing shows which one is meant."""


class SubmissionProject(NamedTuple):
    """The project found in a submission: the locations of its compose file and `check.toml`."""

    root: Path
    compose: Path | None
    """The compose file, relative to `root`."""
    programs: Path | None
    """The folder with a `check.toml`."""
    notes: list[str]
    """Notes on which files were chosen or skipped."""


def open_class(path: Path, scratch: Path, report_progress: Callable[[str], None]) -> Path:
    """Return the folder containing the submissions, which may be nested in archives and other folders. Archives are
    unpacked into `scratch`; raise `ArchiveError` if that fails.

    A folder with a single entry is either a wrapper or a one-group class, depending on its contents:

        class/Turma A/{g1, g2}         several projects side by side: the groups are in `Turma A`
        class/g1/{client, server}      the pieces of one project: `g1` is the only group
    """

    def report_unstorable(name: str) -> None:
        report_progress(unstorable_sentence(name))

    folder = path
    if path.is_file() and archive_ending(path):
        folder = scratch / "class"
        unpack(path, folder, report_unstorable)
    names: list[str] = []
    inner = folder
    archive_count = 0
    # Descend while there is only one folder or archive. `names` is the path taken.
    while (
        len(names) < DEPTH_MAX
        and len(submissions := _submissions_or_none(inner)) == 1
        and not _is_project(inner, names)
    ):
        if submissions[0].uploads:
            break
        names.append(submissions[0].name)
        inner = submissions[0].path
        if not inner.is_dir():
            archive_count += 1
            if archive_count > NESTING_MAX:
                return folder
            archive = inner
            inner = scratch / f"inner-{archive_count}"
            try:
                unpack(archive, inner, report_unstorable)
            except ArchiveError:
                return folder  # treat it as one group's archive; that group's check will report the error
        # If `class.zip` contains only the folder `class`, that folder is not a group.
        if folder != path and names == [path.name[: -len(archive_ending(path))]]:
            folder = inner
    # We may have descended past the class into its only group's project.
    if inner == folder or not _is_class(inner):
        return folder
    report_progress(_("The groups are in {folder}.", folder=printable("/".join(names), 200)))
    return inner


def with_sections_split(
    submissions: list[Submission], scratch: Path, report_progress: Callable[[str], None]
) -> Iterator[Submission]:
    """Replace each section by its groups, with names such as `Turma A/grupo1`."""
    for number, submission in enumerate(submissions):
        groups = []
        with suppress(ArchiveError, SubmissionError):
            if not submission.uploads and _is_named_like_section(submission):
                groups = _groups_of(submission, scratch / f"section-{number}", report_progress)
        yield from groups or [submission]


def _groups_of(section: Submission, scratch: Path, report_progress: Callable[[str], None]) -> list[Submission]:
    """Return an empty list if the section doesn't hold several projects."""
    folder = open_class(section.path, scratch, report_progress)
    if not _is_class(folder):
        return []
    groups, ignored_names = find_submissions(folder)
    if ignored_names:
        report_progress(skipped_sentence([f"{section.name}/{name}" for name in ignored_names]))
    stamp = section.fingerprint() if folder.is_relative_to(scratch) else ""
    return [group._replace(name=f"{section.name}/{group.name}", stamp=stamp) for group in groups]


def skipped_sentence(names: Collection[str]) -> str:
    return _("Skipped (not a group's folder or archive): {names}.", names=name_list(names))


def _is_named_like_section(submission: Submission) -> bool:
    """Only names can tell `Turma A/{grupo1, grupo2}` from `grupo1/{entrega1, entrega2}`."""
    files = list(files_in(submission.path)) if submission.path.is_dir() else names_in(submission.path)
    names = {file.parts[0] for file in files if file.parts}
    if len(names) == 1:  # a zipped folder usually contains that folder itself
        names = {file.parts[1] for file in files if len(file.parts) > 1}
    numbers = {match[1] for name in names if (match := _GROUP_NUMBER.match(name))}
    students = {upload.student for upload in uploads_in(submission.name, names, _may_be_project).values()}
    # `turma_g1` begins like a section, but is a group.
    is_section_name = _SECTION_NAME.fullmatch(submission.name) and not _GROUP_NUMBER.search(submission.name)
    return bool(is_section_name) or len(numbers) > 1 or len(students) > 1


def _submissions_or_none(folder: Path) -> list[Submission]:
    """Return the submissions in a folder, or an empty list if there are none."""
    try:
        return find_submissions(folder)[0]
    except SubmissionError:
        return []


def _is_project(folder: Path, names: Collection[str]) -> bool:
    """Whether a folder directly contains a compose file or `check.toml`. `names` is its path from the class folder; the
    class folder itself (an empty path) never counts."""
    return bool(names) and _has_project(files_in(folder, depth=0))


def _is_class(folder: Path) -> bool:
    """Whether a folder contains several groups' projects. Subfolders with names such as `parte-1`, `client` or
    `entrega2` are parts or versions of a single project, and do not count."""
    if _has_project(files_in(folder, depth=0)):
        return False
    candidates = (
        submission
        for submission in _submissions_or_none(folder)
        if not says("piece of a project", submission.name) and not _VERSION_NAME.fullmatch(submission.name)
    )
    return sum(bool(submission.uploads) or _project_score(submission.path) > 0 for submission in candidates) > 1


def _project_score(path: Path) -> int:
    """Return 2 if a folder or archive contains a project, 1 if it might (it is unreadable or holds more archives), and
    0 otherwise."""
    try:
        files = list(files_in(path)) if path.is_dir() else names_in(path)
    except ArchiveError:
        return 1
    if _has_project(files):
        return 2
    return 1 if any(map(archive_ending, files)) else 0


def _has_project(files: Iterable[Path]) -> bool:
    return any(file.name.lower() == FILE or compose_files([file]) for file in files)


def is_results_folder(folder: Path) -> bool:
    """Whether a folder holds a check's results, or only the decisions that a teacher kept when deleting them."""
    try:
        names = {path.name for path in folder.iterdir() if not is_litter(path.name)}
    except OSError:
        return False
    return RESULTS_MARKER in names or names == {decisions.FILE}


def find_submissions(folder: Path) -> tuple[list[Submission], list[str]]:
    """Return the submissions in a folder, and the names of its other entries. Both lists exclude macOS and Windows
    metadata such as `.DS_Store`. Raise `SubmissionError` if there are no submissions."""
    try:
        paths = sorted(folder.iterdir(), key=lambda path: natural_sort_key(path.name))
    except OSError:
        raise SubmissionError(
            _("{folder} is not a folder. Choose the one that has a subfolder for each group.", folder=folder)
        ) from None
    paths = [path for path in paths if not is_litter(path.name) and path.name not in (".git", RESULTS_MARKER)]
    uploads = uploads_in(folder.name, [path.name for path in paths], _may_be_project)
    uploads_by_student: dict[str, dict[Path, Upload]] = defaultdict(dict)
    submissions = []
    ignored_names = []
    for path in paths:
        is_folder = os.path.isdir(path) and not is_results_folder(path)  # noqa: PTH112 -- no errors
        ending = archive_ending(path) if os.path.isfile(path) else ""  # noqa: PTH113
        upload = uploads.get(path.name)
        if upload and not upload.is_replaced and (is_folder or os.path.isfile(path)):  # noqa: PTH113
            uploads_by_student[upload.student][path] = upload
        elif (is_folder or ending) and not path.name.startswith(".") and not upload:
            submissions.append(_whole_submission(path))
        else:
            ignored_names.append(_valid_text(path.name))
    submissions += [_submission_of(student, folder, entries) for student, entries in uploads_by_student.items()]
    submissions.sort(
        key=lambda submission: natural_sort_key(submission.name if submission.uploads else submission.path.name)
    )
    if not submissions:
        raise SubmissionError(_("{folder} contains no group subfolders.", folder=folder))
    # `g1.zip` and the folder `g1` would both be called `g1`, so the archive keeps its extension.
    counts = Counter(submission.name for submission in submissions)
    with_unique_names = [
        submission
        if counts[submission.name] == 1 or submission.uploads
        else Submission(_valid_text(submission.path.name), submission.path)
        for submission in submissions
    ]
    return with_unique_names, ignored_names


def _may_be_project(name: str) -> bool:
    return bool(archive_ending(Path(name))) or "compose" in name.lower()


def _whole_submission(path: Path) -> Submission:
    ending = "" if path.is_dir() else archive_ending(path)
    return Submission(_valid_text(path.name[: len(path.name) - len(ending)]), path)


def _submission_of(student: str, folder: Path, uploads: dict[Path, Upload]) -> Submission:
    """If one of a student's entries holds the project, the submission keeps that entry's name, because saved results
    and the teacher's decisions refer to it."""
    packed = [path for path in uploads if path.is_dir() or archive_ending(path)]
    has_loose_project = _has_project(Path(upload.name) for path, upload in uploads.items() if path not in packed)
    scores = {path: _project_score(path) if len(packed) > 1 else 0 for path in packed}
    best = [path for path in packed if scores[path] == max(scores.values())]
    if best and not has_loose_project and (len(best) == 1 or not scores[best[0]] or best[0].is_dir()):
        return _whole_submission(best[0])
    files = tuple(
        (upload.name if upload.name.strip(".") else path.name, path)
        for path, upload in uploads.items()
        if not path.is_dir()
    )
    return Submission(_valid_text(student), folder, files)


def open_project(path: Path, scratch: Path, part: int | None = None, *, may_guess: bool = True) -> SubmissionProject:
    """Find the project in a folder or archive. Archives are unpacked into `scratch`; raise `ArchiveError` if that
    fails. If there is a folder per assignment part, prefer the one for `part`.

    Without `may_guess`, raise `AmbiguousError` if several projects are equally likely.
    """
    notes: list[str] = []
    for level in range(NESTING_MAX + 1):
        if not path.is_dir():
            if links := unpack(
                path, scratch / str(level) / "project", lambda name: notes.append(unstorable_sentence(name))
            ):
                notes.append(_("Skipped these links in the archive: {names}.", names=name_list(links)))
            path = scratch / str(level) / "project"
        files = list(files_in(path))
        composes = compose_files(files)
        settings = [file for file in files if file.name.lower() == FILE]
        archives = [file for file in files if archive_ending(file)]
        if composes or settings or not archives or level == NESTING_MAX:
            break
        scores = {file: _project_score(path / file) for file in archives[:ARCHIVES_MAX]}
        likeliest = [file for file, score in scores.items() if score == max(scores.values())]
        path = path / _choose(likeliest, path, part, notes, may_guess=may_guess or max(scores.values()) < 2)
    compose = _choose(composes, path, part, notes, may_guess=may_guess) if composes else None
    programs = path / _choose(settings, path, part, notes).parent if settings else None
    return SubmissionProject(path, compose, programs, notes)


def fingerprint(path: Path) -> str:
    """Hash the names, sizes and timestamps of the submitted files, to detect changes without reading them."""
    digest = hashlib.sha256()
    files = [path / name for name in files_in(path, depth=100)] if path.is_dir() else [path]
    for file in files:
        with suppress(OSError):
            status = file.lstat()
            digest.update(os.fsencode(f"{file.relative_to(path)} {status.st_size} {status.st_mtime_ns}\n"))
    return digest.hexdigest()


class HandIn(NamedTuple):
    """Identifies what a group has handed in."""

    digest: str
    """A hash of the files' names and contents. Unlike `fingerprint`, it survives another download."""
    added_data: list[str]
    """The files that `digest` leaves out."""


def identify_hand_in(folder: Path, stored_digests: Collection[str] = ()) -> HandIn:
    """A teacher's run by hand adds data files. If the project has one of `stored_digests` without its newest ones,
    return that digest. But the group may have added them, like a forgotten `config.json`. Only the teacher knows."""
    hashes: dict[Path, bytes] = {}
    written_at: dict[Path, float] = {}
    for name in files_in(folder, depth=100):
        with suppress(OSError), (folder / name).open("rb") as file:
            hashes[name] = os.fsencode(name.as_posix()) + hashlib.file_digest(file, "sha256").digest()
            if _DATA_FILE.fullmatch(name.as_posix()):
                written_at[name] = os.fstat(file.fileno()).st_mtime
    whole = HandIn(_digest_of(hashes.values()), [])
    if whole.digest in stored_digests:
        return whole
    added_data = []
    for name in sorted(written_at, key=written_at.__getitem__, reverse=True)[:WRITTEN_FILES_MAX]:
        del hashes[name]
        added_data.append(_valid_text(name.as_posix()))
        if (digest := _digest_of(hashes.values())) in stored_digests:
            return HandIn(digest, sorted(added_data))
    return whole


def _digest_of(hashes: Iterable[bytes]) -> str:
    return hashlib.sha256(b"".join(hashes)).hexdigest()[:12]


def _choose(files: list[Path], folder: Path, part: int | None, notes: list[str], *, may_guess: bool = True) -> Path:
    """Pick one candidate, appending any note about the choice to `notes`."""
    current = [file for file in files if not is_in_backup_folder(file / "x") and not is_build_output(file)] or files
    winner = choose(current, folder, part).file
    if not may_guess:
        rank = preference(winner, folder, part)
        tied = [file for file in current if file != winner and preference(file, folder, part) == rank]
        if other_projects := [file for file in tied if _is_other_project(file, winner, folder)]:
            names = name_list(sorted(file.as_posix() for file in (winner, *other_projects)))
            sentence = _("Any of these may be the project: {files}. Remove the others.", files=names)
            raise AmbiguousError(f"{sentence} {_(_IF_SECTION)}")
    if others := name_list([file.as_posix() for file in files if file != winner]):
        notes.append(_("{file} was used rather than {others}.", file=printable(winner.as_posix(), 100), others=others))
    if _(_IF_SECTION) not in notes and any(_may_be_another_groups(file, winner) for file in current):
        notes.append(_(_IF_SECTION))
    return winner


def _may_be_another_groups(file: Path, winner: Path) -> bool:
    """Whether two projects lie in separate folders or archives, whose names don't suggest parts of one project."""
    different_names = next((names for names in zip(file.parts, winner.parts, strict=False) if len(set(names)) > 1), ())
    is_own_place = (name not in (file.name, winner.name) or archive_ending(Path(name)) for name in different_names)
    is_part = (says("piece of a project", Path(name).stem) for name in different_names)
    return bool(different_names) and all(is_own_place) and not any(is_part)


def _is_other_project(file: Path, winner: Path, folder: Path) -> bool:
    """Numbered folders are parts or versions of one project, so the last one counts. Identical copies are one."""
    if not archive_ending(file):
        file, winner = file.parent, winner.parent
    if re.sub(r"\d+", "", str(file)) == re.sub(r"\d+", "", str(winner)):
        return False
    if archive_ending(file):
        return not filecmp.cmp(folder / file, folder / winner, shallow=False)
    return identify_hand_in(folder / file) != identify_hand_in(folder / winner)


def _valid_text(name: str) -> str:
    """Return a file's name as it was handed in. Undecodable bytes become `?`, so that it can be printed and saved."""
    return original_name(name).encode("utf-8", "replace").decode()
