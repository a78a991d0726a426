"""Files for output: an existing file is never overwritten, and the user is told its new name."""

import errno
import os
import shutil
import stat
from functools import partial
from pathlib import Path

import pytest

from coreto.journal.new_file import (
    check_picture,
    complete_file,
    keep_beside,
    open_new,
    picture_path,
    write_new,
    write_new_parts,
    write_replacing,
)
from tests.support.systems import needs_file_modes, not_on_windows

JOURNAL = '{"journal":"coreto","version":1}\n'
DRAWING = '<svg xmlns="http://www.w3.org/2000/svg"/>'


def test_existing_output_file_is_renamed_to_a_numbered_backup_with_a_notice(tmp_path):
    told: list[str] = []
    path = tmp_path / "run.jsonl"
    for number in range(3):
        write_new(path, f"{JOURNAL}{number}\n", told.append)
    assert {file.name: file.read_text("utf-8")[-2] for file in tmp_path.iterdir()} == {
        "run.jsonl": "2",
        "run.1.jsonl": "0",
        "run.2.jsonl": "1",
    }
    assert ["run.1.jsonl" in told[0], "run.2.jsonl" in told[1], len(told)] == [True, True, 2]


@pytest.mark.parametrize("content", [DRAWING, "my thesis", "\n"], ids=repr)
def test_file_of_a_different_kind_is_not_overwritten(content, tmp_path):
    path = tmp_path / "run.jsonl"
    path.write_text(content, "utf-8")
    with pytest.raises(FileExistsError):
        write_new(path, JOURNAL, print)
    assert [file.read_text("utf-8") for file in tmp_path.iterdir()] == [content]


def test_saving_the_same_content_again_does_not_create_a_second_file(tmp_path):
    told: list[str] = []
    for _ in range(2):
        write_new(tmp_path / "x.svg", DRAWING, told.append)
    assert [file.name for file in tmp_path.iterdir()] == ["x.svg"]
    assert told == []


def test_empty_output_file_is_overwritten_without_a_backup(tmp_path):
    path = tmp_path / "x.svg"
    path.touch()
    write_new(path, DRAWING, print)
    assert [file.read_text("utf-8") for file in tmp_path.iterdir()] == [DRAWING]


@not_on_windows("Windows has no /dev/stdout")
def test_output_to_dev_stdout_is_written_directly(capfdbinary):
    with open_new(picture_path("/dev/stdout", print), b"<svg", print) as file:
        file.write(b"<svg")
    assert capfdbinary.readouterr().out == b"<svg"


def test_backup_of_an_output_file_gets_the_next_unused_number(tmp_path):
    for name in ("a.txt", "a.1.txt", "a.2.txt"):
        (tmp_path / name).write_text(name, "utf-8")
    assert keep_beside(tmp_path / "a.txt") == tmp_path / "a.3.txt"
    assert {file.name: file.read_text("utf-8") for file in tmp_path.iterdir()} == {
        "a.1.txt": "a.1.txt",
        "a.2.txt": "a.2.txt",
        "a.3.txt": "a.txt",
    }


@pytest.mark.parametrize(
    ("named", "path"), [("x.png", "x.svg"), ("a.b.PDF", "a.b.svg"), ("x.svg", "x.svg"), ("x", "x"), ("x.v2", "x.v2")]
)
def test_png_or_pdf_extension_of_a_picture_is_replaced_by_svg(named, path):
    told: list[str] = []
    assert str(picture_path(named, told.append)) == path
    assert len(told) == (named != path)


def test_validating_an_svg_output_path_does_not_change_any_file(tmp_path):
    check_picture(tmp_path / "new.svg")
    (tmp_path / "thesis.svg").write_text("words", "utf-8")
    with pytest.raises(FileExistsError):
        check_picture(tmp_path / "thesis.svg")
    assert [file.read_text("utf-8") for file in tmp_path.iterdir()] == ["words"]


@needs_file_modes
def test_private_file_is_readable_only_by_its_owner(tmp_path):
    for _ in range(2):
        write_new_parts(tmp_path / "a.txt", [f"{JOURNAL}{_}"], print, private=True)
    assert {stat.S_IMODE(file.stat().st_mode) for file in tmp_path.iterdir()} == {0o600}


def test_failed_write_keeps_the_earlier_file_and_names_it(tmp_path):
    (report := tmp_path / "report.html").write_text("earlier")
    with pytest.raises(OSError, match=r"report\.html"), complete_file(report):
        raise OSError(errno.ENOSPC, "full")
    assert [file.read_text() for file in tmp_path.iterdir()] == ["earlier"]


@not_on_windows("Windows has no Unix modes, and links need privileges")
def test_replaced_report_keeps_its_mode_and_its_link(tmp_path):
    (report := tmp_path / "report.html").write_text("earlier")
    report.chmod(0o640)
    (tmp_path / "link").symlink_to(report)
    write_replacing(tmp_path / "link", "new")
    assert (report.read_text(), report.stat().st_mode & 0o777, (tmp_path / "link").is_symlink()) == ("new", 0o640, True)


WRITERS = pytest.mark.parametrize(
    "write", [write_replacing, partial(write_new, notify=print)], ids=["report", "picture"]
)


def failing(number):
    def fail(*_arguments, **_options):
        raise OSError(number, os.strerror(number))

    return fail


@not_on_windows("Windows has no /dev/fd")
@WRITERS
def test_descriptor_that_leads_to_a_file_stays_usable(write, tmp_path):
    with (tmp_path / "log").open("w+b", buffering=0) as log:
        write(Path(f"/dev/fd/{log.fileno()}"), DRAWING)
        log.write(b"after")
    assert [file.read_text() for file in tmp_path.iterdir()] == [f"{DRAWING}after"]


@WRITERS
def test_file_that_is_mounted_into_a_container_is_rewritten(write, tmp_path, monkeypatch):
    (path := tmp_path / "a.svg").touch()
    monkeypatch.setattr(Path, "replace", failing(errno.EBUSY))
    write(path, DRAWING)
    assert [file.read_text() for file in tmp_path.iterdir()] == [DRAWING]


@pytest.fixture
def report_in_read_only_folder(tmp_path, monkeypatch):
    """Modes don't stop root, so the refusals are imitated."""
    (report := tmp_path / "report.html").write_text("earlier")
    touch = Path.touch
    refuse = failing(errno.EACCES)
    monkeypatch.setattr(
        Path, "touch", lambda path, *a, **k: (refuse if path.parent == tmp_path else touch)(path, *a, **k)
    )
    monkeypatch.setattr(Path, "replace", refuse)
    return report


@pytest.mark.parametrize("text", ["new", "a longer report"])
def test_writable_report_in_a_read_only_folder_is_rewritten(text, report_in_read_only_folder):
    write_replacing(report_in_read_only_folder, text)
    assert report_in_read_only_folder.read_text() == text


def test_rewriting_on_a_full_disk_keeps_the_earlier_report(report_in_read_only_folder, monkeypatch):
    def copy_a_little(source, file):
        file.write(source.read(2))
        raise OSError(errno.ENOSPC, "full")

    monkeypatch.setattr(shutil, "copyfileobj", copy_a_little)
    with pytest.raises(OSError, match="full"):
        write_replacing(report_in_read_only_folder, "a longer report")
    assert report_in_read_only_folder.read_text() == "earlier"


@pytest.mark.skipif(not hasattr(os, "getuid") or os.getuid() != 0, reason="only root can give a file away")
def test_report_that_root_replaces_keeps_its_owner(tmp_path):
    (report := tmp_path / "report.html").touch()
    os.chown(report, 1234, 1235)
    write_replacing(report, "new")
    assert (report.stat().st_uid, report.stat().st_gid) == (1234, 1235)


def test_replaced_report_changes_under_all_its_names(tmp_path):
    (report := tmp_path / "report.html").write_text("the earlier one")
    (tmp_path / "published.html").hardlink_to(report)
    write_replacing(report, "new")
    assert [file.read_text() for file in tmp_path.iterdir()] == ["new", "new"]
