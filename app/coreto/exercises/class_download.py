"""Tells whose work each entry of a class's download is, for `coreto simulate` and `coreto check folder`.

Learning platforms put the student into the names, and may give one student several entries:

    Moodle             Ana Lima_5101_assignsubmission_file/mine.py     older versions end the folder with `_`
                       Ana Lima_5101_assignsubmission_file_mine.py     without "Download submissions in folders"
                       Ana Lima_5101_assignsubmission_onlinetext/…
    Canvas             limaana_5101_90010_mine.py                      the user's id, and then the file's
                       limaana_LATE_5101_90022_mine-1.py               late, and uploaded for the second time
                       anon_x7Kp2_90010_mine.py                        anonymous grading
                       limaana_5101_text.html, limaana_5101_link.html
    GitHub Classroom   lab-submissions/lab-ana/…                       from `gh classroom clone student-repos`

The formats are defined in Moodle's mod/assign/classes/downloader.php, Canvas's lib/content_zipper.rb, and
gh-classroom's student-repos.go.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection
from pathlib import PurePath
from typing import NamedTuple

_MOODLE = re.compile(r"(?P<student>.+?)_assignsubmission_(?:[a-z]+(?:_(?P<name>.*))?)?")
_CANVAS = re.compile(
    r"(?P<user>[\w-]*?)_?(?:LATE_|late_)?(?<![^_])(?P<id>anon_[A-Za-z0-9]{5}|[1-9]\d*)_"
    r"(?:(?P<file_id>[1-9]\d*)_(?P<name>.+)|(?:text|link)\.html)"
)
_CANVAS_COPY = re.compile(r"(?<!part)(?<!parte)-(?:\d{1,2}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})(?=(?:\.\w+)+$)")
"""What Canvas adds to a file's name if the student has uploaded that name before. `part-2` is the student's own."""
_WORK_PER_STUDENT_MAX = 4
_CLASSROOM_SUFFIX = "-submissions"
_SPARE_WORDS = r"olds?|bak|backups?|orig|copy|c[oó]pia|antig[oa]s?|velh[oa]s?"
BACKUP_SUFFIX = re.compile(rf"[-_. ]+({_SPARE_WORDS})[-_ ()\d]*$", re.IGNORECASE)
BACKUP_FOLDER = re.compile(rf"({_SPARE_WORDS}|starter|template|skeleton)[-_ ()\d]*", re.IGNORECASE)
_BUILD_OUTPUT = re.compile(
    r"(^|/)(build/(lib|bdist)(\.[^/]+)?/|dist/[^/]+-\d[^/]*\.(tar\.gz|zip)(/|$)|[^/]+\.egg-info/)"
)


class Upload(NamedTuple):
    """An entry that a learning platform has named."""

    student: str
    name: str = ""
    """The file's name on the student's computer. It is empty for a folder, and for text typed into the platform."""
    number: int = 0
    """A later upload has a higher number."""
    is_replaced: bool = False
    """Whether the student uploaded a file of the same name later."""


def uploads_in(folder_name: str, names: Collection[str], is_work: Callable[[str], bool]) -> dict[str, Upload]:
    """Return what the platform's names say about a folder's entries. Entries with other names are left out.

    `is_work` tells whether an entry holds a solution or a project.
    """
    uploads = _canvas_uploads(names, is_work)
    slug = folder_name.removesuffix(_CLASSROOM_SUFFIX)
    for name in names:
        if match := _MOODLE.fullmatch(name):
            uploads[name] = Upload(match["student"], match["name"] or "")
        elif slug != folder_name and name.startswith(f"{slug}-") and "." not in name:
            uploads[name] = Upload(name)
    return uploads


def is_in_backup_folder(path: PurePath) -> bool:
    """Whether a path, relative to a submission, leads through a folder such as `old` or `chat-backup.zip`."""
    names = (part.removesuffix(".zip") for part in path.parent.parts)
    return any(BACKUP_FOLDER.fullmatch(name) or BACKUP_SUFFIX.search(name) for name in names)


def is_build_output(path: PurePath) -> bool:
    """Whether a path leads through the copies that packaging a Python project leaves behind."""
    return _BUILD_OUTPUT.search(path.as_posix()) is not None


def _canvas_uploads(names: Collection[str], is_work: Callable[[str], bool]) -> dict[str, Upload]:
    matches = [match for name in names if (match := _CANVAS.fullmatch(name)) and match["user"] == match["user"].lower()]
    uploads = {}
    newest: dict[tuple[str, str], str] = {}
    work_count = 0
    for match in sorted(matches, key=lambda match: -int(match["file_id"] or 0)):
        student = f"{match['user']}_{match['id']}".lstrip("_")
        name = _CANVAS_COPY.sub("", match["name"] or "")
        newer_name = newest.get((student, name))
        newest.setdefault((student, name), match["name"])
        uploads[match.string] = Upload(student, name, int(match["file_id"] or 0), is_replaced=newer_name is not None)
        work_count += newer_name in (None, match["name"]) and is_work(match.string)
    # People write such names too: `lab_1_2024_notes.py`, or `lab_1_ID_lamport.py` for every student. So they must be
    # most of the folder, and no supposed student may stand for a whole class.
    student_count = len({upload.student for upload in uploads.values()})
    work_max = 1 if student_count == 1 else student_count * _WORK_PER_STUDENT_MAX
    is_download = len(uploads) > max(len(names) / 2, 1) and 0 < work_count <= work_max
    return uploads if is_download else {}
