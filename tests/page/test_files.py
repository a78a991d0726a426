"""The files of the page: small, and complete without a network."""

import re

import pytest

from coreto.page.static import FILES as FOLDER
from scripts.measuring.page import PHONE, packed

FILES = {file.name: file for file in FOLDER.iterdir() if file.is_file()}


def test_page_is_small_enough_for_a_slow_network():
    assert packed([name for name in FILES if not name.endswith(".txt")]) <= 100
    assert packed(PHONE) <= 25


@pytest.mark.parametrize("name", [name for name in FILES if name.endswith((".mjs", ".html"))])
def test_page_file_refers_only_to_other_page_files(name):
    text = FILES[name].read_text("utf-8")
    named = re.findall(r'(?:from|import) "\./([^"]+)"', text) + re.findall(r'(?:src|href)="/files/([^"]+)"', text)
    assert [other for other in named if other not in FILES] == []


def test_phone_loads_nothing_but_the_chat():
    loaded, waiting = set(), ["phone.html", "phone.css", "icon.svg"]
    while waiting:
        name = waiting.pop()
        loaded.add(name)
        text = FILES[name].read_text("utf-8")
        found = re.findall(r'(?:from "\./|/files/)([\w-]+\.\w+)"', text)
        waiting += [other for other in found if other not in loaded]
    assert loaded == set(PHONE)
