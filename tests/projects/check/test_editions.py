"""The built-in editions, and a teacher's own file."""

import json
import subprocess
import sys

import pytest

from coreto.projects.check.editions import BUILT_IN, EditionError, built_in_text, read_edition
from coreto.texts.toml_file import TomlError

pytestmark = pytest.mark.processes


def own(tmp_path, text, encoding="utf-8"):
    path = tmp_path / "2027.toml"
    path.write_bytes(text.encode(encoding))
    return str(path)


@pytest.mark.parametrize("name", BUILT_IN)
def test_built_in_assignment_has_every_requirement_in_both_languages(name):
    edition = read_edition(name)
    assert sorted(edition.parts) == [1, 2, 3, 4, 5]
    for key, requirement in edition.requirements.items():
        assert set(requirement.text) == {"en", "pt"}
        assert "{" not in edition.sentence(key)


def test_selecting_an_assignment_part_excludes_requirements_from_later_parts():
    assert "clock-send" in read_edition("2026", 3).requirements
    assert "clock-send" not in read_edition("2025", 3).requirements
    assert "election" not in read_edition("2026", 3).requirements


def test_requirement_citation_includes_the_assignment_year_and_part():
    assert read_edition("2026").cite("heartbeat") == (
        "Assignment 2026, part 3: Each server sends a heartbeat to the reference every 10 client messages."
    )


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_custom_assignment_overrides_only_the_settings_that_it_lists(tmp_path, encoding):
    text = 'based_on = 2026\r\nwithout = ["proxy"]\r\n[numbers]\r\nburst = 5\r\n[demands.election]\r\npart = 5\r\n'
    edition = read_edition(own(tmp_path, text, encoding))
    assert (edition.name, edition.numbers.burst, edition.numbers.channels) == ("2027", 5, 5)
    assert set(read_edition("2026").requirements) - set(edition.requirements) == {"proxy"}
    assert edition.cite("election").startswith("Assignment 2027, part 5: If the coordinator")
    assert "sends 5 messages" in edition.sentence("bot-cycle")


def test_copy_of_a_built_in_assignment_file_loads_identically(tmp_path):
    assert read_edition(own(tmp_path, built_in_text("2025"))) == read_edition("2025")


@pytest.mark.parametrize(
    ("text", "line", "cause"),
    [
        ("", 1, "no requirements"),
        ('\nbased_on = "1999"', 2, "based_on must be"),
        ('based_on = "2026"\nwithout = ["eleicao"]', 2, "eleicao"),
        ('based_on = "2026"\nwithout = "proxy"', 2, "a list"),
        ('based_on = "2026"\nwithuot = ["proxy"]', 2, "did you mean without"),
        ('based_on = "2026"\n[demands.tls]\npart = 1\ntext = "TLS"', 2, "tls"),
        ('based_on = "2026"\n[demands.proxy]\npart = 9', 3, "part 9"),
        ('based_on = "2026"\n[demands.proxy]\ntext.fr = "x"', 3, "en and pt"),
        ('based_on = "2026"\n[parts]\nsix = "x"', 3, "from 1 to 20"),
        ('based_on = "2026"\n[numbers]\nburst = -1', 3, "burst"),
        ('based_on = "2026"\n[numbers]\npause_seconds = nan', 3, "pause_seconds"),
        ('based_on = "2026"\n[numbers]\npause_seconds = 0', 3, "pause_seconds"),
        ('based_on = "2026"\n[numbers]\nbursts = 3', 3, "bursts.*did you mean burst"),
        ('based_on = "2026"\nformats = []', 2, "formats"),
        ("\nbased_on = ", 2, ""),
    ],
)
def test_invalid_custom_edition_is_refused_with_its_line_and_cause(tmp_path, text, line, cause):
    with pytest.raises(TomlError, match=rf"2027\.toml:{line}: .*{cause}"):
        read_edition(own(tmp_path, text))


def test_unknown_assignment_year_or_part_is_refused_with_the_valid_choices():
    with pytest.raises(EditionError, match="2025, 2026"):
        read_edition("2024")
    with pytest.raises(EditionError, match="1, 2, 3, 4, 5"):
        read_edition("2026", 6)


def listed(*words):
    command = [sys.executable, "-m", "coreto", "check", "list", *words, "--lang", "en"]
    return subprocess.run(command, capture_output=True, encoding="utf-8", check=True).stdout


def test_rule_list_shows_the_matching_requirement_from_each_assignment_year():
    assert "  P17 Bots print what they receive" in listed()
    rows = {row["rule"]: row for row in json.loads(listed("--json"))["rules"]}
    assert {f"P{number}" for number in range(1, 34)} < set(rows)
    assert set(rows["P27"]) == set(rows["C6"])
    title, old, new, *explanation = listed("p27").splitlines()
    assert any(line.startswith("    Fix: ") for line in explanation)
    assert title == "P27  Servers ask the coordinator for the time"
    assert (old.split(",")[0].strip(), new.split(",")[0].strip()) == ("Assignment 2025", "Assignment 2026")


def test_edition_with_an_empty_name_uses_its_file_name(tmp_path):
    (tmp_path / "2027.toml").write_text('based_on = "2026"\nname = ""\n')
    assert read_edition(str(tmp_path / "2027.toml")).name == "2027"
