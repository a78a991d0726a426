"""The files of the page: small, and complete without a network."""

import re

import pytest

from coreto.page.static import FILES as FOLDER
from scripts.measuring.page import PHONE, PHONE_KB, packed

FILES = {file.name: file for file in FOLDER.iterdir() if file.is_file()}


def test_page_is_small_enough_for_a_slow_network():
    assert packed([name for name in FILES if not name.endswith(".txt")]) <= 100
    assert packed(PHONE) <= PHONE_KB


@pytest.mark.parametrize("name", [name for name in FILES if name.endswith((".mjs", ".html"))])
def test_page_file_refers_only_to_other_page_files(name):
    text = FILES[name].read_text("utf-8")
    named = re.findall(r'(?:from|import) "\./([^"]+)"', text) + re.findall(r'(?:src|href)="/files/([^"]+)"', text)
    assert [other for other in named if other not in FILES] == []


def test_phone_loads_nothing_of_the_frame_and_its_lenses():
    assert {name.rpartition("/")[0] for name in PHONE} == {"", "base", "cards", "chat", "texts"}
    assert {name for name in PHONE if name.startswith("texts/")} == {
        f"texts/{one}.js" for one in ("ballot", "catalogue", "chat")
    }
