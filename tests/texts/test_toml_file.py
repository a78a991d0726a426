"""A hand-written TOML file is read as it was meant, or each error has its line, its key and a suggestion."""

import tomllib
from pathlib import Path
from typing import Annotated, Literal

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

import coreto
from coreto.texts import speaking
from coreto.texts.toml_file import PROBLEMS_MAX, MissingFileError, TomlError, TomlFile, read_toml_file


class Part(msgspec.Struct):
    run: str | tuple[str, ...]
    env: dict[str, str] = {}
    pairs: tuple[tuple[str, int], ...] = ()
    weight: Annotated[float, msgspec.Meta(ge=0, le=10)] = 1
    sort: Literal["client", "server"] = "client"


class Whole(msgspec.Struct):
    one: Part | None = None
    many: tuple[Part, ...] = ()


def errors(text):
    with pytest.raises(TomlError) as caught:
        TomlFile(text, "x").convert(Whole)
    return str(caught.value).splitlines()


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("\nuser = ana", 'x:2: user: write it this way: user = "ana"'),
        ("user = d'Avila # eu", 'x:1: user: write it this way: user = "d\'Avila"'),
        ("data = C:\\aula", "x:1: data: write it this way: data = 'C:\\aula'"),
        ("wide = True", "x:1: wide: write it this way: wide = true"),
        ("rate = 1,5", "x:1: rate: write it this way: rate = 1.5"),
        ("rate = 3;", "x:1: rate: write it this way: rate = 3"),
        ("ação = 1", 'x:1: ação: write it this way: "ação" = 1'),
        ("servers: 3", "x:1: write it this way: servers = 3"),
        ("--servers 3", "x:1: write it this way: servers = 3"),
        ("// my file", "x:1: a comment begins with #."),
        ("Minha aula de hoje\na = 1", "x:1: write a key, = and a value, or begin the line with # if it is a comment."),
        ("a = 1\na = 2", "x:2: a: this key or table appears twice: keep one."),
        ('a = "b\nc = 1', "x:1: a: the quotes are not closed."),
        ("a = 'b\nc = 1", "x:1: a: the quotes are not closed."),
        ('a = """b\n\nc = 1', "x:1: a: the quotes are not closed."),
        ('a = [\n"b",\n\nc = 1', "x:1: a: the bracket is not closed."),
        ('a = [\n"b"\n"c"]', "x:3: separate the items with commas, and put each string in quotes."),
        ("a = [s1, s2]", "x:1: a: separate the items with commas, and put each string in quotes."),
        ('a = "say "oi""', "x:1: a: something follows the closing quotes"),
        ('a = "dados\\"', "x:1: a: text that contains \\ needs single quotes"),
        ("a = 1\x00", "x:1: a: remove the invisible character U+0000 from this line."),
        ("<!DOCTYPE html>\n<html>", "x:1: this is a web page"),
        ("a" + ".a" * 30_000 + " = 1", "x:1: a key has more than 16 parts."),
        ("\n[a" + ' . "a"' * 10_000 + "]", "x:2: a key has more than 16 parts."),
        ("a = " + "9" * 5_000, "x:1: a number or a key has more than 200 characters."),
        ("a = " + "{b=" * 5_000, "x:1: brackets are nested too deeply: the limit is 16."),
        ("[one]\nrum = 'a'", "x:2: one.rum: there is no such key: did you mean run?"),
        ("[one]\nRUN = 'a'", "x:2: one.RUN: there is no such key: did you mean run?"),
        ("\n[one]", "x:2: one.run: this key is missing."),
        ("one.run = 5", "x:1: one.run: write text in quotes, or a list in square brackets here, not 5."),
        ("[one]\nrun = [\n'a',\n1.5,\n]", "x:4: one.run[2]: write text in quotes here, not 1.5."),
        ("[one]\nrun = ''\nenv = { 'A B' = 1 }", "x:3: one.env.A B: write text in quotes here, not 1."),
        ("[one]\nrun = ''\npairs = [['a']]", "x:3: one.pairs[1]: write a list of 2 items."),
        ("[[many]]\nrun = ''\n[[many]]\nrun = ''\nweight = -1", "x:5: many[2].weight: must be 0 or more, not -1."),
        ("[[many]]\nrun = ''\n[many.env]\nA = true", "x:4: many[1].env.A: write text in quotes here, not true."),
        ("[one]\nrun = ''\nweight = nan", "x:3: one.weight: the number nan cannot be used."),
        ("[one]\nrun = ''\nsort = 'x'", 'x:3: one.sort: choose one of these, not "x": client, server.'),
    ],
    ids=lambda text: text[:24],
)
def test_toml_error_is_reported_with_line_key_and_suggestion(text, error):
    [found] = errors(text)
    assert found.startswith(error)


def test_toml_error_is_reported_in_the_users_language():
    with speaking("pt"):
        assert errors("user = ana") == ['x:1: user: escreva assim: user = "ana"']


def test_number_of_reported_mistakes_is_limited():
    assert len(errors("".join(f"key{number} = 1\n" for number in range(1000)))) == PROBLEMS_MAX


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ('a = "b\u00a0c\u200b"', {"a": "b c"}),
        ('a = "b\\u00a0c"', {"a": "b\u00a0c"}),
        ("a\u2009=\u2003−5\nbase‑port = 1", {"a": -5, "base-port": 1}),
        ("a = [\n  “b”,\n  “c – d”\n]", {"a": ["b", "c – d"]}),
        ("“a b” = “disse “oi” e saiu” # “x”", {"a b": "disse “oi” e saiu"}),
        ("a = “””\nb\n“””", {"a": "b\n"}),
        ('a = “b"', {"a": "b"}),
        ('```\na = """\n```\nb = “c”\n"""\n```', {"a": "```\nb = “c”\n"}),
        ('a = "' + "1." * 500 + '" # ' + "[" * 500, {"a": "1." * 500}),
        ("a = [" + "1.5, " * 500 + "]", {"a": [1.5] * 500}),
    ],
    ids=range(10),
)
def test_pasted_text_with_typographic_characters_is_parsed(text, values):
    assert TomlFile(text, "x").values == values


def test_valid_files_are_read_as_the_standard_library_reads_them():
    files = list(Path(coreto.__file__).parent.rglob("*.toml"))
    assert len(files) > 10
    for path in files:
        file = read_toml_file(path)
        lines = path.read_text("utf-8").split("\n")
        assert file.values == tomllib.loads("\n".join(lines).replace("\u00a0", " "))
        assert all(key in lines[file.line_of((key,)) - 1] for key in file.values)


@pytest.mark.parametrize("begin", [b"{\\rtf1\\ansi", b"PK\x03\x04\xff"])
def test_word_processor_document_gives_a_clear_error(tmp_path, begin):
    (tmp_path / "x").write_bytes(begin)
    with pytest.raises(TomlError, match="as plain text"):
        read_toml_file(tmp_path / "x")


def test_missing_toml_file_raises_a_missing_file_error(tmp_path):
    with pytest.raises(MissingFileError, match="there is no such file"):
        read_toml_file(tmp_path / "x")


PIECES = ["a", "b.c", " = ", "1.5", "1979-05-27 07:32:00", *"[]{},\n\"'“”\\#", '"""', "[[a]]\n", "a = [", "x = { y = "]


@given(st.lists(st.sampled_from(PIECES), max_size=12).map("".join))
def test_error_for_arbitrary_text_points_to_a_valid_line(text):
    lines = [1]
    try:
        TomlFile(text, "x").convert(Whole)
    except TomlError as error:
        lines = [problem.line for problem in error.problems]
    assert all(1 <= line <= text.count("\n") + 1 for line in lines)
