"""A class as a learning platform delivers it."""

import csv
import io
import json
import zipfile
from xml.etree import ElementTree

import pytest

from coreto.exercises.submissions import archives
from coreto.exercises.submissions.archives import ArchiveError, unpack
from coreto.projects.check.classes import class_check as folder
from coreto.projects.check.classes.group import GroupResults, class_status
from coreto.projects.check.classes.members import read_members
from coreto.projects.check.classes.submissions import find_submissions, open_class, open_project
from coreto.projects.check.editions import read_edition
from coreto.projects.check.programs.check_file import SubmissionError
from coreto.projects.check.programs.report import CheckJob, Recipe
from coreto.projects.check.reports import formats, pages, tables
from coreto.projects.check.reports.gradebook import Gradebook, Outputs
from coreto.projects.check.system.engine_run import SystemSetup
from coreto.projects.check.system.record import Record, encode_record, read_record
from coreto.projects.check.system.report import judge
from coreto.texts import ExplainedError
from coreto.texts.toml_file import TomlError
from tests.projects.check.system.simulation import recorded, reported

pytestmark = pytest.mark.processes

COMPOSE = "services:\n  a:\n    build: .\n"
HINT = "If they belong to different groups, run `coreto check folder` on the folder that holds them."


def zipped(path, files):
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text)
    return path


def test_folders_and_archives_count_as_submissions_and_other_files_are_reported(tmp_path):
    for name in ("g10", "g2", "__MACOSX"):
        (tmp_path / name).mkdir()
    for name in ("g2.zip", "ana.tar.gz", "bia.rar", "list.pdf", ".DS_Store", "._g2.zip"):
        (tmp_path / name).touch()
    found, others = find_submissions(tmp_path)
    assert [one.name for one in found] == ["ana", "bia", "g2", "g2.zip", "g10"]
    assert others == ["list.pdf"]


def test_student_project_in_a_zip_is_preferred_over_the_bundled_starter_code(tmp_path):
    files = {
        "p\\src\\docker-compose.yml": COMPOSE + "  b:\n    build: .\n",
        "p/the-base/docker-compose.yml": COMPOSE,
        "__MACOSX/docker-compose.yml": "",
    }
    zipped(tmp_path / "g1/entrega.zip", files)
    project = open_project(tmp_path / "g1", tmp_path / "scratch")
    assert project.compose.as_posix() == "p/src/docker-compose.yml"
    assert project.notes == ["p/src/docker-compose.yml was used rather than p/the-base/docker-compose.yml."]


@pytest.mark.parametrize(("part", "used"), [(None, "parte3"), (2, "parte2")])
def test_folder_for_the_requested_assignment_part_is_used_or_else_the_last_one(tmp_path, part, used):
    archive = zipped(tmp_path / "g.zip", {f"parte{number}/compose.yaml": COMPOSE for number in (1, 2, 3)})
    assert open_project(archive, tmp_path / "scratch", part).compose.parent.name == used


def packed(files):
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text)
    return buffer.getvalue()


PROJECT, ESSAY = packed({"p/compose.yaml": COMPOSE}), packed({"essay.pdf": ""})
TWO = {"g1/compose.yaml": COMPOSE, "g2.zip": PROJECT}


@pytest.mark.parametrize(
    ("files", "names"),
    [
        (TWO, "g1 g2"),
        ({f"entregas/{name}": text for name, text in TWO.items()}, "g1 g2"),
        ({f"a/b/{name}": text for name, text in TWO.items()} | {"__MACOSX/a/._b": "", "a/list.pdf": ""}, "g1 g2"),
        ({"a/download.zip": packed({f"b/{name}": text for name, text in TWO.items()})}, "g1 g2"),
        ({"a/ana/p.zip": PROJECT, "a/bia/p.rar": "", "a/caio/essay.pdf": ""}, "ana bia caio"),
        ({"class/g1/compose.yaml": COMPOSE}, "g1"),
        ({"g1/projeto.zip": PROJECT, "g1/relatorio.zip": ESSAY}, "g1"),
        ({"g1/parte1/compose.yaml": COMPOSE, "g1/parte2/compose.yaml": COMPOSE}, "g1"),
        ({"g1/client/check.toml": "", "g1/server/check.toml": ""}, "g1"),
        ({"g1/compose.yaml": COMPOSE, "g1/old/a/compose.yaml": COMPOSE, "g1/old/b/compose.yaml": COMPOSE}, "g1"),
        ({"g1.zip": "torn"}, "g1"),
        ({"A_1_assignsubmission_file/p.zip": PROJECT, "A_1_assignsubmission_onlinetext/onlinetext.html": ""},
         "A_1_assignsubmission_file"),
        ({"A_1_assignsubmission_file_p.zip": PROJECT, "A_1_assignsubmission_file_essay.zip": ESSAY},
         "A_1_assignsubmission_file_p"),
        ({"a_1_90_p.zip": PROJECT, "a_LATE_1_95_p-1.zip": PROJECT, "b_2_91_compose.yaml": COMPOSE, "b_2_92_a.py": "",
          "c_3_link.html": ""}, "a_LATE_1_95_p-1 b_2 c_3"),
        ({"lab_1_100_chat.zip": PROJECT, "lab_1_200_chat.zip": PROJECT}, "lab_1_100_chat lab_1_200_chat"),
        ({"x-submissions/x-g1/compose.yaml": COMPOSE, "x-submissions/x-g2/compose.yaml": COMPOSE}, "x-g1 x-g2"),
    ],
)  # fmt: skip
def test_submissions_are_found_in_any_zip_layout_without_splitting_a_group(tmp_path, files, names):
    opened = open_class(zipped(tmp_path / "class.zip", files), tmp_path / "scratch", print)
    assert [one.name for one in find_submissions(opened)[0]] == names.split()


@pytest.mark.parametrize("other", ["anexo.zip", "relatorio.zip", "slides.rar", "video.tar"])
def test_project_archive_is_opened_regardless_of_neighbouring_files(tmp_path, other):
    (tmp_path / "g1").mkdir()
    (tmp_path / "g1/projeto.zip").write_bytes(PROJECT)
    (tmp_path / "g1" / other).write_bytes(ESSAY if other.endswith("zip") else b"?")
    assert open_project(tmp_path / "g1", tmp_path / "scratch").compose.as_posix() == "p/compose.yaml"


@pytest.mark.parametrize("name", ["/out", "\\out", "//host/out", "../out", "a/../../out", "..\\out", "C:/out"])
def test_archive_path_traversal_is_refused(tmp_path, name):
    with pytest.raises(ArchiveError, match="points outside"):
        unpack(zipped(tmp_path / "g.zip", {name: "x"}), tmp_path / "in")
    assert not (tmp_path / "out").exists()


def test_link_in_an_archive_is_skipped_and_reported(tmp_path):
    link = zipfile.ZipInfo("link")
    link.external_attr = 0o120777 << 16
    assert unpack(zipped(tmp_path / "g.zip", {link: ".."}), tmp_path / "in") == ["link"]
    assert not list((tmp_path / "in").iterdir())


@pytest.mark.parametrize("limit", ["BYTES_MAX", "ENTRIES_MAX"])
def test_archive_beyond_a_limit_is_refused(tmp_path, monkeypatch, limit):
    monkeypatch.setattr(archives, limit, 2)
    with pytest.raises(ArchiveError, match="too large"):
        unpack(zipped(tmp_path / "g.zip", dict.fromkeys("abc", "x")), tmp_path / "in")
    assert not list(tmp_path.glob("in/*"))  # its directory shows that, so nothing is unpacked


@pytest.fixture
def check_class(tmp_path, monkeypatch):
    """Check a class in which each compose file names what its project does; `ran` collects those that were run."""
    reports = {}  # by the identity of a cached record, which many groups share

    def record_system(root, setup, tell, stop, _teacher):
        habits = (root / setup.file).read_text()
        check.ran.append(habits)
        check.members.append(setup.edition.numbers.members)
        if habits == "raises":
            raise RuntimeError("odd")
        if habits == "unbuilt":
            return Record(edition=setup.edition, error_text="No image.")
        without_comment = habits.partition("#")[0]
        record = recorded(without_comment, part=1)
        reports[id(record)] = reported(without_comment, part=1)
        return record

    def report_on(record, _out):
        return reports.get(id(record)) or judge(record)

    def check(members=None):
        plan = folder.ClassPlan(
            job=CheckJob("client", Recipe(())),
            setup=SystemSetup(edition=read_edition("2026", 1)),
            members=read_members(members),
        )
        check.ran, check.members = [], []
        return folder.ClassCheck(plan, tmp_path / "out", report_on, print).run(tmp_path / "class", 1)

    monkeypatch.setattr(folder, "record_system", record_system)
    for name, habits in {"=1+1": "json", "b&lt": "json", "good": "", "odd": "raises", "unbuilt": "unbuilt"}.items():
        zipped(tmp_path / f"class/{name}.zip", {"p/compose.yaml": habits})
    (tmp_path / "class/torn.zip").write_bytes(b"PK")
    (tmp_path / "class/void").mkdir()
    return check


@pytest.mark.expects_crash("RuntimeError")
def test_broken_submission_gets_no_grade_and_does_not_abort_grading_the_others(check_class, tmp_path):
    groups = check_class()
    rows = list(csv.DictReader(io.StringIO(tables.folder_csv(groups, {"P9": 2.0, "P5": 0.5}))))
    assert [(row["group"], row["wrong"], row["points"]) for row in rows] == [
        ("'=1+1", "1", "0.5"),
        ("b&lt", "1", "0.5"),
        ("good", "0", "2.5"),
        *((name, "", "") for name in ("odd", "torn", "unbuilt", "void")),
    ]
    assert all(row["note"].startswith("not graded. ") for row in rows[3:])
    assert tables.subjects(groups) == [("P9", 2, 3)]
    assert [class_status(some) for some in (groups, groups[2:], groups[2:3])] == [1, 3, 0]
    assert len(ElementTree.fromstring(tables.folder_junit(groups)).findall("testsuite")) == len(groups)
    assert "b&amp;lt" in pages.index_page(groups, {})
    Gradebook(groups, Outputs(folder=tmp_path / "out", weights={})).write(print)
    assert "Assignment 2026, part 1" in (tmp_path / "out" / groups[0].page).read_text("utf-8")


def test_loose_files_form_one_submission_and_ambiguous_submissions_get_no_grade(check_class, tmp_path):
    download = tmp_path / "class"
    for number, name in enumerate(("compose-1.yaml", "server.py", *(f"{name}.txt" for name in "abcdef")), 90):
        (download / f"ana_11_{number}_{name}").write_text("no-login")
    zipped(download / "bia_12_70_chat.zip", {"compose.yaml": ""})
    zipped(download / "bia_12_71_forum.zip", {"compose.yaml": "json"})
    zipped(download / "good.zip", {"chat/compose.yaml": "", "chat-old/compose.yaml": "json"})
    zipped(download / "odd.zip", {"chat/compose.yaml": "", "forum/compose.yaml": "json"})
    groups = {group.name: group for group in check_class()}
    assert "no-login" in check_class.ran
    assert [groups[name].is_judged() for name in ("ana_11", "bia_12", "good", "odd")] == [True, False, True, False]
    assert groups["bia_12"].notes == (
        f"Any of these may be the project: chat.zip, forum.zip. Remove the others. {HINT}",
    )
    assert groups["good"].count("wrong") == 0
    assert HINT not in groups["good"].notes


@pytest.mark.expects_crash("RuntimeError")
def test_each_group_of_a_section_gets_a_row_and_other_unchecked_projects_are_named(check_class, tmp_path):
    def projects(*folders):
        return {f"{folder}/compose.yaml": f"# {folder}" for folder in folders}

    download = tmp_path / "class"
    others = {submission.name for submission in find_submissions(download)[0]}
    for name, text in projects("Turma A/ana", "Turma A/bia", "noite/grupo1", "noite/grupo2").items():
        (download / name).parent.mkdir(parents=True)
        (download / name).write_text(text)
    zipped(download / "manha.zip", projects("manha/g3", "manha/g4"))
    zipped(download / "g5.zip", projects("parte-1", "parte-2"))
    zipped(download / "g6.zip", projects("g6-v1", "g6-v2"))
    zipped(download / "tarde.zip", projects("time1", "time2"))
    groups = {group.name: group for group in check_class() if group.name not in others}
    in_sections = {"Turma A/ana", "Turma A/bia", "noite/grupo1", "noite/grupo2", "manha/g3", "manha/g4"}
    assert set(groups) == in_sections | {"g5", "g6", "tarde"}
    summary = list(tables.folder_lines(list(groups.values()), formats.read_weights(None)))
    assert "tarde: time2/compose.yaml was used rather than time1/compose.yaml." in summary
    assert [line for line in summary if HINT in line] == [f"g6: {HINT}", f"tarde: {HINT}"]


@pytest.mark.expects_crash("RuntimeError")
def test_zipped_section_names_its_skipped_files_and_is_rechecked_only_if_it_changed(check_class, tmp_path, capsys):
    files = {"g1/compose.yaml": "json", "g2/compose.yaml": "json", "g3.pdf": ""}
    zipped(tmp_path / "class/Turma A.zip", files)
    check_class()
    assert "Skipped (not a group's folder or archive): Turma A/g3.pdf." in capsys.readouterr().out
    check_class()
    assert check_class.ran == ["raises", "unbuilt"]
    zipped(tmp_path / "class/Turma A.zip", files | {"g2/compose.yaml": "no-login"})
    check_class()
    assert "no-login" in check_class.ran


def test_entry_that_cannot_be_stored_is_named_and_the_rest_is_unpacked(tmp_path):
    archive = zipped(tmp_path / "g.zip", {"a": "file", "a/b": "below a file", "c/d": "", "c": "", "compose.yaml": ""})
    project = open_project(archive, tmp_path / "scratch")
    assert project.compose.name == "compose.yaml"
    assert project.notes == [
        f"Skipped {name}: this computer can't store a file with that name." for name in ("a/b", "c")
    ]


@pytest.mark.expects_crash("RuntimeError")
def test_regrading_rechecks_only_submissions_that_changed_or_failed_to_run(check_class, tmp_path):
    first = check_class()
    zipped(tmp_path / "class/good.zip", {"compose.yaml": "no-login"})
    second = check_class()
    assert check_class.ran == ["no-login", "raises", "unbuilt"]
    assert second[0] == first[0]


@pytest.mark.expects_crash("RuntimeError")
def test_changing_a_groups_member_count_reruns_only_that_group(check_class, tmp_path, capsys):
    check_class()
    (tmp_path / "members.toml").write_text('good = 3\n"no one" = 2')
    check_class(str(tmp_path / "members.toml"))
    assert (check_class.ran, check_class.members) == (["", "raises", "unbuilt"], [3, None, None])
    assert "not in the class: no one." in capsys.readouterr().out
    assert read_members("2").of("any") == 2
    for wrong in ("0", "-1", "9" * 5000, "absent.toml"):
        with pytest.raises((SubmissionError, TomlError)):
            read_members(wrong)


def test_results_never_go_into_a_folder_with_other_files(tmp_path):
    (tmp_path / "thesis").touch()
    with pytest.raises(SubmissionError, match="--out"):
        folder.prepare_results(tmp_path)


def test_saved_recording_gives_the_same_report_and_a_truncated_one_is_refused(tmp_path):
    record, path = recorded("json", part=1), tmp_path / "system.record"
    path.write_bytes(encode_record(record))
    assert judge(read_record(path)) == judge(record)
    path.write_bytes(encode_record(record)[:100])
    with pytest.raises(ExplainedError, match="not a `coreto check system` record"):
        read_record(path)


def test_system_that_did_not_run_gets_an_incomplete_gradescope_score():
    report = judge(Record(edition=read_edition("2026"), error_text="No image."))
    data = json.loads(formats.gradescope(report, {"P1": 1.0}))
    assert (data["score"], "incomplete" in data["output"]) == (0, True)
    assert class_status([GroupResults("g", system=report)]) == 3
