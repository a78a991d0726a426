"""Names and texts in one canonical form (protocol.md §3, "Names")."""

import unicodedata

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.texts import SENTENCES
from coreto.wire.limits import NAME_CHARACTERS, TEXT_BYTES
from coreto.wire.names import RESERVED, clean_channel, clean_name, clean_text, printable
from coreto.wire.refusal import RefusalError


def rule(function, value):
    with pytest.raises(RefusalError) as caught:
        function(value)
    return caught.value.rule


@pytest.mark.parametrize(
    ("given_name", "name"),
    [
        ("ana", "ana"),
        ("  ana ", "ana"),
        ("Ana", "Ana"),
        ("ana, bia & caio!", "ana, bia & caio!"),
        ("Jose\u0301", "José"),
        ("名前", "名前"),
        ("🙂", "🙂"),
        ("❤️‍🔥 lia 👩🏽‍💻 1️⃣", "❤️‍🔥 lia 👩🏽‍💻 1️⃣"),
        ("ana\u00a0maria", "ana maria"),
        ("\u3000ana\u2003", "ana"),
        ("x" * NAME_CHARACTERS, "x" * NAME_CHARACTERS),
        (" " + "x" * NAME_CHARACTERS + " ", "x" * NAME_CHARACTERS),
        ("e\u0301" * NAME_CHARACTERS, "é" * NAME_CHARACTERS),
    ],
)
def test_valid_name_is_returned_in_canonical_form(given_name, name):
    assert clean_name(given_name) == name


@pytest.mark.parametrize(
    ("name", "broken"),
    [
        ("", "name_empty"),
        ("   ", "name_empty"),
        ("\u3000", "name_empty"),
        ("x" * (NAME_CHARACTERS + 1), "name_long"),
        ("a\nb", "name_characters"),
        ("a\x00", "name_characters"),
        ("a\x7fb", "name_characters"),
        ("a\u2028b", "name_characters"),
        ("a\udcffb", "name_characters"),
        ("an\u200ba", "name_characters"),
        ("ana\u200d", "name_characters"),
        ("an\u00ada", "name_characters"),
        ("\u202eana", "name_characters"),
        ("ana\ufe0f", "name_characters"),
        ("ana\u034f", "name_characters"),
        ("\u3164", "name_characters"),
        ("🙂\u200d", "name_characters"),
        ("🙂\ufe0f\ufe0f", "name_characters"),
        *[(name, "name_reserved") for name in sorted(RESERVED)],
        (" servers ", "name_reserved"),
    ],
)
def test_refusal_of_an_invalid_name_states_the_broken_rule(name, broken):
    assert rule(clean_name, name) == broken


def test_name_similar_to_a_reserved_word_is_allowed():
    assert clean_name("Servers") == "Servers"
    assert clean_name("servers2") == "servers2"


def test_spaces_are_allowed_in_user_names_but_not_in_channel_names():
    assert clean_name("ana maria") == "ana maria"
    assert rule(clean_channel, "sala um") == "name_space"
    assert rule(clean_channel, "sala\u00a0um") == "name_space"
    assert clean_channel(" geral ") == "geral"


@given(st.text(max_size=NAME_CHARACTERS + 8))
def test_arbitrary_text_is_converted_to_a_canonical_name_or_refused(value):
    try:
        name = clean_name(value)
    except RefusalError as caught:
        refusal: RefusalError | None = caught
    else:
        refusal = None
    if refusal is not None:
        assert refusal.rule in SENTENCES
        return
    assert clean_name(name) == name
    assert unicodedata.is_normalized("NFC", name)
    assert 1 <= len(name) <= NAME_CHARACTERS
    assert name not in RESERVED


@pytest.mark.parametrize("text", ["oi", "two\nlines\tand a tab", " ", "x" * TEXT_BYTES, "é" * (TEXT_BYTES // 2), "🙂"])
def test_valid_text_is_unchanged(text):
    assert clean_text(text) == text


@pytest.mark.parametrize("text", ["one\r\ntwo", "one\rtwo"])
def test_line_endings_of_any_system_become_newlines(text):
    assert clean_text(text) == "one\ntwo"


@pytest.mark.parametrize(
    ("text", "broken"),
    [
        ("", "text_empty"),
        ("x" * (TEXT_BYTES + 1), "text_long"),
        ("é" * (TEXT_BYTES // 2) + "x", "text_long"),
        ("bell\x07", "text_characters"),
        ("\x1b[31m", "text_characters"),
        ("\udcff", "text_characters"),
        ("a\u2029b", "text_characters"),
    ],
)
def test_refusal_of_an_invalid_text_states_the_broken_rule(text, broken):
    assert rule(clean_text, text) == broken


def test_refusal_of_a_long_name_states_the_limit():
    with pytest.raises(RefusalError) as caught:
        clean_name("x" * 99)
    assert caught.value.fields == {"limit": NAME_CHARACTERS}


@given(st.text() | st.binary() | st.integers() | st.none())
def test_arbitrary_value_is_converted_to_printable_text(value):
    shown = printable(value)
    assert shown.isprintable()
    assert len(shown) <= NAME_CHARACTERS + 1


def test_long_value_is_truncated_with_an_ellipsis():
    assert printable("x" * 40) == "x" * NAME_CHARACTERS + "…"
    assert printable("a\nb") == "a?b"


@given(st.text(st.characters(codec="ascii"), max_size=NAME_CHARACTERS))
def test_ascii_name_is_refused_only_for_control_characters_and_reserved_words(value):
    name = value.strip(" ")
    is_good = bool(name) and name.isprintable() and name not in RESERVED
    for clean, is_allowed in ((clean_name, is_good), (clean_channel, is_good and " " not in name)):
        if is_allowed:
            assert clean(value) == name
        else:
            assert rule(clean, value)
