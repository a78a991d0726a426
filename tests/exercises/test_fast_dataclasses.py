"""A solution's `dataclasses` behaves like the standard module."""

import dataclasses
from collections import OrderedDict, namedtuple
from http import HTTPStatus
from pathlib import Path
from typing import ClassVar

import pytest

from coreto.exercises.student_code.fast_dataclasses import asdict
from coreto.exercises.student_code.solution import Solution

Pair = namedtuple("Pair", "left right")


@dataclasses.dataclass(slots=True)
class Entry:
    kind: ClassVar[str] = "entry"
    value: object


@pytest.mark.parametrize("dict_factory", [dict, list])
@pytest.mark.parametrize(
    "value",
    [None, {"a": 1}, {(1, 2): [Entry(b"x")]}, (Entry(1.5),), Pair(Entry(1), {2}), OrderedDict(a=Entry), HTTPStatus.OK],
)
def test_fast_asdict_matches_the_standard_library_version(value, dict_factory):
    expected = dataclasses.asdict(Entry(value), dict_factory=dict_factory)
    assert repr(asdict(Entry(value), dict_factory=dict_factory)) == repr(expected)


def test_mutating_the_result_of_asdict_does_not_change_the_dataclass():
    entry = Entry({"dict": {"a": 1}, "list": [1], "set": {1}})
    for container in asdict(entry)["value"].values():
        container.clear()
    assert entry.value == {"dict": {"a": 1}, "list": [1], "set": {1}}


@pytest.mark.parametrize("value", [Entry, {"a": 1}])
def test_asdict_raises_type_error_for_anything_but_a_dataclass_instance(value):
    with pytest.raises(TypeError, match="dataclass instances"):
        asdict(value)


def test_asdict_omits_initvar_fields_with_postponed_annotations():
    source = """from __future__ import annotations
import dataclasses
from dataclasses import InitVar, asdict
from coreto import Node

@dataclasses.dataclass
class Entry:
    term: int
    first: InitVar[int]
    second: dataclasses.InitVar[int]

class Mine(Node):
    converted = asdict(Entry(1, 2, 3))
"""
    assert Solution(Path("mine.py"), source).node_class.converted == {"term": 1}
