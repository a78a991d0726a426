"""Reads the files that `coreto tap` takes: packet captures, `.proto` files, and the corrections in a `check.toml`.

Unlike live traffic, a file can be read more than once. `read_capture` makes several passes, so that facts revealed by
later packets, such as a host's role, apply from the first message:

1. A *preview* reads the beginning of the file.
2. If it meets connections that are older than the capture, a survey of the whole file infers their socket types.
3. If programs may share an address, another survey infers which sockets form a program.
4. The last pass reads the whole file, and starts with all that knowledge.

The preview is repeated whenever a survey finds something.
"""

import gzip
import os
import re
import tempfile
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from io import BufferedIOBase
from itertools import islice
from pathlib import Path

import msgspec

from coreto.journal.sink import Sink
from coreto.projects.tap.capture_file import open_decompressed
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.formats.schema import Schema, SchemaError
from coreto.projects.tap.layout import Layout
from coreto.projects.tap.message import WireMessage
from coreto.projects.tap.processes import Processes
from coreto.projects.tap.survey.late import find_late
from coreto.projects.tap.tap import Tap
from coreto.projects.tap.wire.packets import begins_capture
from coreto.texts import ExplainedError, _
from coreto.texts.toml_file import read_toml_file
from coreto.texts.user_text import UnreadableError, file_in, read_file, reason_of

PIECE_BYTES = 64 << 10
PREVIEW_MESSAGES = 5000
PREVIEW_BYTES = 16 << 20
"""The preview ends at the first of these two limits."""
CORRECTIONS_FILE = "check.toml"
PROTO_BYTES_MAX = 1_000_000
"""Maximum size of a `.proto` file."""
PROTOS_MAX = 200
FOLDERS_MAX = 5000
"""Maximum `.proto` files that are read, and folders in which they are looked for."""

_NOT_ASCII = re.compile(r"[^\x00-\x7f]")
_NOT_THE_PROJECT = frozenset({"node_modules", "site-packages", "venv", "vendor", "google"})
"""Folders of libraries, whose `.proto` files are not read."""


class CaptureError(ExplainedError):
    """Raised if one of the tap's input files is unusable."""


def read_capture(
    paths: Path | Sequence[Path],
    sink: Sink | None = None,
    on_message: Callable[[WireMessage], None] | None = None,
    names: Mapping[str, str] | None = None,
    protos: Schema | None = None,
    corrections: Corrections | None = None,
    progress: Callable[[int, bool], None] = lambda size, is_last: None,
) -> Tap:
    """Read a capture, or the consecutive files of one; return the finished tap. A file may be compressed with gzip, or
    be a pipe. `progress` gets the bytes read in this pass, and whether it is the last one. Raise `CaptureError` if a
    file cannot be read at all."""
    user_corrections = corrections or Corrections()
    with ExitStack() as stack:
        capture = _RereadableCapture([paths] if isinstance(paths, Path) else paths, stack)

        def pieces(*, is_last: bool = False) -> Iterator[tuple[bytes, int]]:
            size = 0
            for data, file_number in capture.pieces(is_last=is_last):
                size += len(data)
                progress(size, is_last)
                yield data, file_number

        preview_tap = study_capture(pieces, names or {}, protos, user_corrections)
        tap = Tap(sink, on_message, protos=protos, corrections=user_corrections, after=preview_tap)
        del preview_tap
        for data, file_number in pieces(is_last=True):
            tap.feed(data, file_number)
    tap.finish()
    return tap


def study_capture(
    pieces: Callable[[], Iterable[tuple[bytes, int]]],
    names: Mapping[str, str],
    protos: Schema | None,
    corrections: Corrections,
    processes: Processes | None = None,
) -> Tap:
    """Make all passes but the last, and return the latest preview. Each call of `pieces` starts at the beginning. Only
    a live capture has `processes`."""
    layout = Layout()

    def preview() -> Tap:
        tap = Tap(names=names, protos=protos, corrections=corrections, layout=layout, processes=processes)
        size = 0
        for data, file_number in pieces():
            tap.feed(data, file_number)
            size += len(data)
            if tap.messages >= PREVIEW_MESSAGES or size >= PREVIEW_BYTES:
                break
        return tap

    preview_tap = preview()
    if preview_tap.is_late and (late_sockets := find_late(pieces())):
        layout.late = late_sockets
        preview_tap = preview()
    if preview_tap.sharing.survey(pieces(), layout, Protobuf(protos), corrections, preview_tap.known_addresses):
        if processes:  # the operating system knows this computer's other programs better
            local_addresses = preview_tap.local_addresses
            ports = processes.threaded_ports()
            layout.keep_programs_with(lambda socket: socket.machine not in local_addresses or socket.port in ports)
        preview_tap = preview()
    return preview_tap


def read_protos(locations: Iterable[Path]) -> Schema:
    """Read `.proto` files, and all of them in folders. What cannot be read is listed in the schema's `problems`."""
    schema = Schema()
    for location in locations:
        paths = find_protos(location) if location.is_dir() else [location]
        for path in paths:
            try:
                # Names are ASCII, so no other character matters.
                schema.add(_NOT_ASCII.sub(" ", read_file(path, PROTO_BYTES_MAX)))
            except (OSError, UnreadableError) as error:
                reason = reason_of(error) if isinstance(error, OSError) else error.reason
                schema.problems.append(_("{file} cannot be used: {reason}", file=path, reason=reason))
            except SchemaError as error:
                schema.problems.append(
                    _(
                        "Line {number} of {file} is not valid Protobuf; the fields after it are shown by number.",
                        number=error.line,
                        file=path,
                    )
                )
    return schema


def read_corrections(location: Path) -> Corrections:
    """Read the table `[tap]` of a file, or of the `check.toml` in a folder if it has one. Raise `TomlError` if it
    cannot be used."""
    path = file_in(location, CORRECTIONS_FILE) if location.is_dir() else location
    if path is not location and not path.is_file():
        return Corrections()
    file = read_toml_file(path)
    file.refuse((key, _("write [tap] above this line")) for key in islice(_stray_corrections(file.values), 1))
    file.values = {key: value for key, value in file.values.items() if key == "tap"}
    return file.convert(_CheckFile).tap


def _stray_corrections(values: Mapping[str, object]) -> Iterator[tuple[str, ...]]:
    """Yield the keys of `[tap]` that stand outside it: at the top of the file, or in another table."""
    for key, value in values.items():
        if key in Corrections.__struct_fields__:
            yield (key,)
        elif key != "tap" and isinstance(value, dict):
            yield from ((key, inner) for inner in value if inner in Corrections.__struct_fields__)


class _CheckFile(msgspec.Struct):
    tap: Corrections = Corrections()


class _RereadableCapture:
    """Files that can be read repeatedly. Piped input is kept in a temporary file until the final pass."""

    def __init__(self, paths: Sequence[Path], stack: ExitStack) -> None:
        self._paths = paths
        self._unread_pieces = None if all(path.is_file() for path in paths) else _all_pieces(paths)
        """If a path is a pipe, the pieces that no reading has reached yet; None if the files can be opened again."""
        self._copy = stack.enter_context(tempfile.SpooledTemporaryFile(PREVIEW_BYTES))  # noqa: SIM115 -- the stack closes it
        self._copied_pieces: list[tuple[int, int]] = []

    def pieces(self, *, is_last: bool = False) -> Iterator[tuple[bytes, int]]:
        """Yield the bytes from the beginning, each piece with the number of its file. `is_last`: no further reading
        follows, so nothing needs to be kept."""
        if self._unread_pieces is None:
            yield from _all_pieces(self._paths)
            return
        self._copy.seek(0)
        for size, file_number in self._copied_pieces:
            yield self._copy.read(size), file_number
        for data, file_number in self._unread_pieces:
            if not is_last:
                self._copy.write(data)
                self._copied_pieces.append((len(data), file_number))
            yield data, file_number


def _all_pieces(paths: Sequence[Path]) -> Iterator[tuple[bytes, int]]:
    """Yield the pieces of the files, each with the number of its file."""
    for file_number, path in enumerate(paths):
        try:
            with open_decompressed(path) as file:
                pieces = _pieces(file)
                first_piece = next(pieces)
                _refuse_other_files(path, first_piece)
                yield first_piece, file_number
                yield from ((piece, file_number) for piece in pieces)
        except OSError as error:
            error_text = _("The capture {file} cannot be read: {reason}", file=path, reason=reason_of(error))
            raise CaptureError(error_text) from None


def _pieces(file: BufferedIOBase) -> Iterator[bytes]:
    try:
        yield file.read(4) + file.read1(PIECE_BYTES)
        yield from iter(lambda: file.read1(PIECE_BYTES), b"")
    except EOFError, zlib.error, gzip.BadGzipFile:
        yield b"\0"  # so that the capture counts as cut off, even if it ends between two packets


def _refuse_other_files(path: Path, first_bytes: bytes) -> None:
    if not first_bytes:
        raise CaptureError(_("The capture {file} is empty.", file=path))
    if first_bytes.lstrip().startswith(b'{"journal"'):
        raise CaptureError(_("{file} is a journal, not a capture: view it with `coreto open`.", file=path))
    if not begins_capture(first_bytes):
        raise CaptureError(
            _(
                "{file} is not a pcap or pcapng capture: save one with Wireshark, or with tcpdump -w FILE.",
                file=path,
            )
        )


def find_protos(folder: Path) -> list[Path]:
    """Return the `.proto` files below a folder. Links are not followed, because they may lead out of it."""
    proto_paths: list[Path] = []
    for count, (parent, folders, names) in enumerate(os.walk(folder)):
        folders[:] = sorted(name for name in folders if name not in _NOT_THE_PROJECT and not name.startswith("."))
        paths = (
            Path(parent, name) for name in sorted(names) if name.lower().endswith(".proto") and not name.startswith(".")
        )
        proto_paths += [path for path in paths if path.is_file() and not path.is_symlink()]
        if count >= FOLDERS_MAX or len(proto_paths) >= PROTOS_MAX:
            break
    return proto_paths[:PROTOS_MAX]
