"""Our readers of CBOR and BSON agree with cbor2 and PyMongo, which users need not install."""

import subprocess
import sys

import bson
import cbor2
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.projects.tap.formats.payloads import FORMATS
from coreto.wire.codec import UndecodableError

LIBRARIES = {
    "cbor": (lambda value: cbor2.dumps(value, canonical=True), cbor2.loads),
    "bson": (bson.encode, bson.decode),
}
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**63 - 1) | st.floats(allow_nan=False) | st.text() | st.binary(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text("aé1 "), inner),
    max_leaves=8,
)


@pytest.mark.parametrize("name", LIBRARIES)
@given(value=VALUES)
def test_cbor_and_bson_codecs_agree_with_the_reference_libraries(name, value):
    encode, decode = LIBRARIES[name]
    message = {"a": value, "b": [1, None], "c": value}
    assert FORMATS[name].decode(encode(message)) == message
    assert decode(FORMATS[name].replace(encode(message), ("b", 1), value)) == message | {"b": [1, value]}


@pytest.mark.parametrize(
    ("value", "shown"),
    [
        *((bson.Decimal128(text), text) for text in ("-12.50", "1E+400", "NaN", "-Infinity")),
        (bson.Timestamp(1790000000, 3), 1790000000.0),
        (bson.Regex("a+", "i"), "/a+/i"),
        (bson.Code("f()"), "f()"),
        (bson.Code("f(x)", {"x": 1}), "f(x)"),
        (bson.Binary(b"ab", 2), b"ab"),
        (bson.MinKey(), "MinKey()"),
    ],
    ids=repr,
)
def test_mongodb_type_becomes_a_plain_value(value, shown):
    assert FORMATS["bson"].decode(bson.encode({"a": value, "b": 1})) == {"a": shown, "b": 1}


@pytest.mark.parametrize(
    ("value", "right", "broken"),
    [
        (True, b"\0\1", b"\0\2"),
        ("ab", b"ab", b"a\xe9"),
        ({"ab": 1}, b"ab", b"a\xe9"),
        (bson.Regex("ab"), b"ab", b"a\xe9"),
        (bson.Binary(b"ab", 2), b"\2\0\0\0ab", b"\3\0\0\0ab"),
        (bson.Code("f", {"x": True}), b"x\0\1", b"x\0\2"),
    ],
    ids=["boolean", "string", "key", "regex", "old binary", "scope"],
)
def test_bson_with_an_invalid_value_is_refused(value, right, broken):
    body = bson.encode({"k": value})
    assert body.count(right) == 1
    with pytest.raises(UndecodableError):
        FORMATS["bson"].decode(body.replace(right, broken))


def test_cbor_string_in_chunks_is_joined():
    assert FORMATS["cbor"].decode(b"\x81\x7f\x61o\x61i\xff") == ["oi"]


@pytest.mark.parametrize("name", LIBRARIES)
def test_truncated_oversized_or_too_deep_body_is_refused(name):
    encode, deep = LIBRARIES[name][0], {}
    for _level in range(120):
        deep = {"a": deep}
    body = encode({"a": ["olá", 1.1, 70_000]})
    for wrong in (*(body[:end] for end in range(len(body))), body + b"\0", encode(deep)):
        with pytest.raises(UndecodableError):
            FORMATS[name].decode(wrong)


def test_cbor_is_decoded_without_its_library_installed(monkeypatch):
    body = LIBRARIES["cbor"][0]({"a": 1})
    monkeypatch.setitem(sys.modules, "cbor2", None)
    assert FORMATS["cbor"].decode(body) == {"a": 1}


@pytest.mark.processes
def test_another_package_named_bson_affects_only_that_format(tmp_path):
    (tmp_path / "bson.py").write_text("def loads(raw): ...")
    code = f"""
from coreto.projects.tap.formats.payloads import FORMATS
print(FORMATS["json"].decode(b"[1]"))
FORMATS["bson"].decode({bson.encode({"a": 1})!r})
"""
    done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.stdout == "[1]\n"
    assert "UndecodableError: BSON needs the package pymongo" in done.stderr.splitlines()[-1]
