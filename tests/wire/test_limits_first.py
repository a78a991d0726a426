"""A limit is checked before the work that it bounds, and counts only what it is about."""

import json
import unicodedata

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.wire.envelope import read
from coreto.wire.limits import JSON_DEPTH_MAX, NAME_CHARACTERS
from coreto.wire.names import clean_name, comparable
from coreto.wire.services import Refused

ACCENTS = "a" + "\u0301" * 5_000 + "\u0316" * 5_000


def request(service, **data):
    return json.dumps({"service": service, "data": data}).encode()


@pytest.fixture
def normalised_lengths(monkeypatch):
    lengths, normalize = [0], unicodedata.normalize
    monkeypatch.setattr(unicodedata, "normalize", lambda form, text: lengths.append(len(text)) or normalize(form, text))
    return lengths


@pytest.mark.parametrize(("service", "key", "rule"), [("login", "user", "name_long"), ("search", "text", "text_long")])
def test_long_run_of_accents_is_refused_without_normalising_it(normalised_lengths, service, key, rule):
    assert read(request(service, **{key: ACCENTS})).refusal.rule == rule
    assert max(normalised_lengths) == 0


def test_comparison_normalises_only_short_pieces(normalised_lengths):
    assert comparable(ACCENTS) == "a"
    assert max(normalised_lengths) < 100


@given(st.text(st.sampled_from("aÉ ﬁ한ǆ\u0301\u0316\u0f73\u0345ß😀"), max_size=120))
def test_comparison_in_pieces_equals_that_of_the_whole_text(text):
    whole = unicodedata.normalize("NFKD", text.casefold())
    assert comparable(text) == "".join(letter for letter in whole if not unicodedata.combining(letter))


def test_longest_name_is_accepted_in_its_longest_spelling():
    name = "\u1f82" * NAME_CHARACTERS
    assert clean_name(" " * 500 + unicodedata.normalize("NFD", name)) == name


@pytest.mark.parametrize("text", [":[ " * 200, '\\"{' * 200, "\\" + "[" * 200])
def test_brackets_in_json_text_are_not_nesting(text):
    assert read(request("publish", user="ana", channel="geral", message=text)).request.message == text


@pytest.mark.parametrize(("depth", "refusal"), [(0, None), (1, Refused("too_deep", {"limit": JSON_DEPTH_MAX}))])
def test_json_may_be_nested_up_to_the_limit_that_the_refusal_names(depth, refusal):
    lists = JSON_DEPTH_MAX - 2 + depth
    assert read(request("users", hiding="]" * 99, extra=json.loads("[" * lists + "]" * lists))).refusal == refusal
