"""`coreto open` shows the beginning of a large journal while it reads the rest."""

import re

import pytest
from playwright.sync_api import expect

from coreto.cli.viewing.journal_output import header
from coreto.journal import file
from coreto.journal.file import JournalFile, read_beginning
from coreto.net.own_address import LOOPBACK
from coreto.web.hosting.journal_page import replace_recording, serve_recording
from tests.support.program import start
from tests.support.tabs import tab, tapped

pytestmark = pytest.mark.timeout(300)


def padded(path, end=b""):
    """Write a journal that has a gap of empty lines before its last three events."""
    journal = JournalFile(path, header("tap"), pytest.fail)
    for event in tapped():
        journal.record(event)
    journal.close()
    lines = path.read_bytes().splitlines(keepends=True)
    gap = [b" " * 65_535 + b"\n"] * (file.LARGE_BYTES >> 16)
    path.write_bytes(b"".join([*lines[:-3], *gap, *lines[-3:], end]))
    return path


def test_only_a_large_journal_is_loaded_with_a_preview(tmp_path):
    path = padded(tmp_path / "run.jsonl")
    assert read_beginning(path) == tapped()[:-3]
    for other in (path.read_bytes()[:9000], b"\xd4\xc3\xb2\xa1" * file.LARGE_BYTES):
        path.write_bytes(other)
        assert read_beginning(path) == []


def test_web_interface_switches_from_the_preview_to_the_whole_journal(browser):
    server, address = serve_recording(tapped()[:-3], LOOPBACK, 0, "beginning")
    try:
        with tab(browser, address) as page:
            expect(page.locator(".chapters")).to_contain_text("beginning")
            replace_recording(server, tapped(), "whole")
            expect(page.locator(".chapters")).to_contain_text(re.compile("whole.*server-2", re.DOTALL))
            assert page.evaluate("coreto.page.contact") == "yes"
    finally:
        server.stop()


def test_open_prints_its_address_before_reporting_a_truncated_journal(browser, tmp_path):
    with start("open", padded(tmp_path / "run.jsonl", b'{"event":'), "--no-browser", "--lang", "en") as program:
        try:
            address = program.stderr.readline().split()[-1]
            with tab(browser, address) as page:
                expect(page.locator(".chapters")).to_contain_text("server-2")
                expect(page).to_have_title("run · Coreto")
            assert "Ctrl-C" in program.stderr.readline()
            assert "the line is incomplete" in program.stderr.readline()
        finally:
            program.kill()
