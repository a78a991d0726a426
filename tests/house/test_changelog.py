"""The changelog and the version agree."""

import configparser
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]


def test_changelog_has_a_heading_for_the_current_version():
    settings = configparser.ConfigParser(interpolation=None)
    settings.read(ROOT / "setup.cfg", "utf-8")
    headings = re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
    assert headings[0] in {"Unreleased", settings["metadata"]["version"]}


def test_changelog_fits_a_screen():
    assert len((ROOT / "CHANGELOG.md").read_text("utf-8").split()) <= 600
