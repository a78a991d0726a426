"""Looks for marks, names and texts in the files of a server, whatever their format."""

from __future__ import annotations

import base64
import json
import re
import zlib
from collections.abc import Collection, Mapping
from contextlib import suppress

from coreto.tools.check.system.record import Look, Member, Stored
from coreto.tools.check.system.traffic import MARK

FILES_MAX = 2_000
UNPACKED_BYTES_MAX = 64 << 20
OPAQUE_RATIO, OPAQUE_BYTES = 0.9, 64
"""A file of this size that cannot be compressed below this share is compressed or encrypted."""
LITTER = re.compile(
    r"/(node_modules|__pycache__|\.git|\.npm|\.cache|\.m2|\.gradle|\.dotnet|hsperfdata_\w+|site-packages|go-build\w*)(/|$)"
    r"|^/(proc|sys|dev|run|etc|usr/lib|usr/local/lib)/|\.(pyc|class|jar|so|dll|node)$"
)
"""What interpreters and package managers write."""

_PACKED = (
    b"\x1f\x8b",
    b"PK\x03\x04",
    b"\x28\xb5\x2f\xfd",
    b"BZh",
    b"\xfd7zXZ",
    b"\x04\x22\x4d\x18",
    b"PAR1",
    b"Obj\x01",
)
_MARK = re.compile(MARK.pattern.encode())
_BASE_64 = re.compile(rb"[A-Za-z0-9+/]{12,}")
_HEX = re.compile(rb"(?:[0-9a-fA-F]{2}){6,}")


def look(member: Member, files: Mapping[str, bytes], search_texts: Collection[str], time: float, *, is_whole: bool) -> Look:
    """Return which marks, and which of the `search_texts` texts, are in each file. `is_whole`: no file was left out."""
    paths = [path for path in files if not LITTER.search(path)]
    spellings_by_text = {
        text: {text.encode("utf-8", "replace").lower(), json.dumps(text)[1:-1].encode().lower()} for text in search_texts
    }
    stored_files = tuple(_stored(member, path, files[path], spellings_by_text) for path in paths[:FILES_MAX])
    return Look(time, member.name, stored_files, is_whole and len(paths) <= FILES_MAX)


def _stored(member: Member, path: str, raw: bytes, spellings_by_text: Mapping[str, set[bytes]]) -> Stored:
    content = b"\n".join([path.encode("utf-8", "replace"), *_readings(raw)])
    lowercase_content = content.lower()
    found_texts = {mark.decode() for mark in _MARK.findall(lowercase_content)}
    found_texts |= {text for text, spellings in spellings_by_text.items() if any(spelling in lowercase_content for spelling in spellings)}
    sample = raw[: 1 << 16]
    is_dense = len(sample) >= OPAQUE_BYTES and len(zlib.compress(sample, 1)) > OPAQUE_RATIO * len(sample)
    is_opaque = raw.startswith(_PACKED) or (is_dense and not _is_text(sample))
    point = max((one for one in member.mounts if f"{path}/".startswith(f"{one.rstrip('/')}/")), key=len, default=None)
    place = f"{member.name}:{path}" if point is None else member.mounts[point] + path[len(point.rstrip("/")) :]
    return Stored(path, place, zlib.crc32(raw), frozenset(found_texts), is_opaque, point is not None, _is_torn(raw))


def _is_torn(raw: bytes) -> bool:
    text = raw.strip()
    return not text or (text[:1] in b"{[" and text.count(b"{") + text.count(b"[") > text.count(b"}") + text.count(b"]"))


def _readings(raw: bytes) -> list[bytes]:
    """Return the bytes, and what they contain as UTF-16, gzip, Base64 or hexadecimal digits."""
    if raw.startswith(_PACKED[0]):
        raw = _gunzipped(raw)
    if len(_MARK.findall(raw)) > 1:  # one may be chance, in Base64
        return [raw]
    decodings = [raw, raw.replace(b"\0", b"")]
    decodings += [base64.b64decode(run + b"A" * (-len(run) % 4)) for run in _BASE_64.findall(raw[: 1 << 20])]
    return decodings + [bytes.fromhex(run.decode()) for run in _HEX.findall(raw[: 1 << 20])]


def _gunzipped(raw: bytes) -> bytes:
    """A program that appends to a gzip file writes one member for each addition."""
    pieces: list[bytes] = []
    bytes_left = UNPACKED_BYTES_MAX
    with suppress(zlib.error):
        while raw and bytes_left > 0 and len(pieces) < FILES_MAX:
            reader = zlib.decompressobj(zlib.MAX_WBITS | 16)
            pieces.append(reader.decompress(raw, bytes_left))
            raw, bytes_left = reader.unused_data, bytes_left - len(pieces[-1])
    return b"".join(pieces)


def _is_text(sample: bytes) -> bool:
    return sum(byte < 9 or 13 < byte < 32 for byte in sample[:1000]) == 0
