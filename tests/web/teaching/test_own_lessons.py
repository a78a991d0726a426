"""A teacher's own lesson as a file: what is understood, and how a mistake is named."""

import json
import re
import textwrap

import pytest

from coreto.teaching.lesson_file import plans, read_plan
from coreto.teaching.lesson_roles import DEFAULT_SERVERS_BY_ROLE
from coreto.teaching.manual import documents
from coreto.texts.user_text import UnreadableError
from coreto.web.teaching import own_lessons
from coreto.web.teaching.lesson_fit import USUAL_PROGRAMS, card_with_names, obstacles, vacant_roles
from coreto.web.teaching.own_lessons import LessonError, OwnLessons, read_own
from tests.support.program import run

pytestmark = pytest.mark.processes

PAGES = documents()


def example(language):
    """Return the lesson that the manual shows."""
    found = re.search(
        r"(?m)^    <!-- lesson format.*\n(?:(?:    .*)?\n)+", PAGES[f"{language}/lesson-format.md"].decode()
    )
    assert found
    return textwrap.dedent(found[0])


PLAN = example("pt")


def read(tmp_path, content):
    (file := tmp_path / "aula.md").write_bytes(content if isinstance(content, bytes) else content.encode())
    return read_own(file).lesson


@pytest.mark.parametrize("language", ["en", "pt"])
def test_example_lesson_in_the_manual_parses_correctly(tmp_path, language):
    first, second = read(tmp_path, example(language)).cards
    assert (first.answer, first.action[0], first.tab, second.action) == (
        0,
        "/kill {follower}",
        "log",
        ("/restart {down}",),
    )


@pytest.mark.parametrize("path", [path for path in PAGES if re.fullmatch(r"../lessons/(?!README).+\.md", path)])
def test_every_built_in_lesson_also_loads_as_a_custom_lesson(tmp_path, path):
    assert read(tmp_path, PAGES[path]) == read_plan("aula.md", PAGES[path].decode()).lesson


SAVED = {
    "notepad": ("\ufeff" + PLAN.replace("\n", "\r\n").rstrip()).encode(),
    "padded with NULs": PLAN + "\0" * 9,
    "ansi": PLAN.replace("\n", "\r\n").encode("cp1252"),
    "unicode": PLAN.replace("\n", "\r\n").encode("utf-16"),
    "spaces at the ends": PLAN.replace("\n", "  \n"),
    "no empty lines": re.sub(r"\n\n(?!Qualquer)", "\n", PLAN),
    "indented": textwrap.indent(PLAN, "    "),
    "tab before a remark": PLAN.replace("}    ", "}\t"),
    "hard spaces": PLAN.replace("### ", "###\u00a0"),
    "other signs": PLAN.replace("- A:", "* a)").replace("- B:", "• B.").replace(" · Log.**", " - log**."),
    "questions with dashes": PLAN.replace("1. **", "- **"),
    "questions without bold": PLAN.replace("1. **", "1) ").replace("?**", "?"),
    "questions with neither": PLAN.replace("1. **", "• ").replace("?**", "?"),
    "questions as paragraphs": PLAN.replace("1. **", "**"),
    "check in other letters": PLAN.replace("A: stored", "a) Stored"),
}


@pytest.mark.parametrize("how", SAVED)
def test_file_saved_by_common_editors_parses_like_a_clean_one(tmp_path, how):
    assert read(tmp_path, SAVED[how]) == read_plan("aula.md", PLAN).lesson


@pytest.mark.parametrize(
    ("old", "new", "line", "cause"),
    [
        ("format 3", "format 5", 1, "update Coreto"),
        ("ainda tem", "ainda\0tem", 13, "has a NUL character"),
        ("A · Log", "A · Sockets", 21, "the first line must be `<!-- lesson format 4 -->`"),
        ("A: stored", "A: author ana", 17, "the first line must be `<!-- lesson format 4 -->`"),
        ("# Um seguidor", "Um seguidor", 2, "must begin with its title"),
        ("/kill {follower}", "/kill {seguidor}", 12, "there is no role seguidor"),
        ("Dois.", "{#minority}", 35, "only be used on a card"),
        ("A: stored", "A: kept", 17, "each line of a check must look like"),
        ("A: stored", "A: disks {majority}", 17, "each line of a check must look like"),
        ("A: stored", "B: stored", 17, "no line of the `check` block begins with that letter"),
        ("B: refused", "C: refused", 18, "no choice C"),
        ("- B:", "- C:", 9, "in this order"),
        ("- B: Não", "", 8, "at least two choices"),
        ("/kill {follower}", "/kil s1", 12, "/kill"),
        ("/kill {follower}", "/quit", 12, "cannot use /quit"),
        ("> ainda", "ainda", 13, "must begin with `> `"),
        ("> ainda tem", "> " + "a" * 200, 13, "200 characters"),
        ("Resposta A", "Resposta C", 21, "no choice C"),
        ("Resposta A · ", "", 21, "name the right one"),
        ("A · Log", "A · Lgo", 21, "the tabs are"),
        ("**Log.** Ele", "Ele", 25, "must end with its tab"),
        ("### Ele volta.", "Ele volta.", 31, "no card was started with `### `"),
        ("### O {follower} morre", "## O {follower} morre", 21, "no card was started with `### `"),
        ("/restart {down}\n```", "/restart {down}", 27, "never closed"),
        ("```\n> /restart {down}\n```", "> /restart {down}", 27, "in a code block, fenced with"),
        ("```\n> /restart {down}", "```sandbox\nheal", 28, "have a sandbox"),
        (
            "```\n> /restart {down}\n```\n\n**Log",
            "```sandbox\ndeliver ana bia\n```\n\n**Lamport",
            28,
            "no such message",
        ),
        ("```\n> /restart {down}\n```\n\n**Log", "```sandbox\nsend ana ana\n```\n\n**Lamport", 28, "the moves are"),
        ("```\n> /restart {down}\n```\n\n**Log", "```sandbox\nkill s4\n```\n\n**Bully", 28, "the moves are"),
        ("```\n> /restart {down}", "```script\nfigure-9 1", 28, "there is no script figure-9"),
        ("```\n> /restart {down}", "```script\nfigure-8 7", 28, "has 6 chapters"),
    ],
)
def test_error_is_reported_with_its_file_and_line(tmp_path, old, new, line, cause):
    assert old in PLAN
    with pytest.raises(LessonError, match=rf"^aula\.md, line {line}: .*{re.escape(cause)}"):
        read(tmp_path, PLAN.replace(old, new))


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"", "title"),
        (b"PK\x03\x04", "is a formatted document"),
        (b"#" * 100_001, "is larger than"),
        ("# é\n".encode() + b"\x81", "UTF-8"),
    ],
    ids=["empty", "word", "large", "damaged"],
)
def test_non_lesson_file_is_refused_with_a_reason(tmp_path, content, cause):
    with pytest.raises(LessonError, match=cause):
        read(tmp_path, content)


def test_invalid_lesson_upload_does_not_replace_an_existing_lesson(tmp_path, monkeypatch):
    own = OwnLessons(tmp_path / "lessons")
    assert own.read() == ([], [])
    names = [own.add(name, PLAN.encode()) for name in ("aula10.md.txt", "../../aula2.md", "aula2.MD")]
    assert names == ["aula10.md", "aula2.md", "aula2.md"]
    with pytest.raises(LessonError, match=r"aula2\.md, line 1"):
        own.add("aula2.md", b"nothing")
    for name in ("broken.txt", "~$aula2.md", "notes.pdf"):
        (own.folder / name).write_text("nothing")
    found, problems = own.read()
    assert [plan.lesson.name for plan in found] == ["aula2.md", "aula10.md"]
    assert [problem.partition(":")[0] for problem in problems] == ["broken.txt, line 1"]
    monkeypatch.setattr(own_lessons, "FILES_MAX", 3)
    with pytest.raises(LessonError, match="lists at most 3 lessons"):
        own.add("more.md", PLAN.encode())


def test_learn_command_prints_the_cards_of_a_lesson_file_or_its_syntax_error(tmp_path):
    (file := tmp_path / "aula.md").write_text(PLAN.replace("Sim", "Sim\x1b[2J"), "utf-8")
    shown = run("learn", file, "--lang", "en").stdout
    assert "✓ A: Sim" in shown
    assert "\x1b" not in shown
    card = json.loads(run("learn", file, "--json").stdout)["cards"][1]
    assert card["action"] == ["/restart {down}"]
    assert "lens" in card
    file.write_text(PLAN.replace("Resposta A", "Resposta E"), "utf-8")
    finished = run("learn", file, "--lang", "pt")
    assert (finished.returncode, finished.stderr.strip()) == (2, "aula.md, linha 21: o cartão não tem a alternativa E")


@pytest.mark.parametrize("start", ["", "- ", "1. ", "- **a?** ", "a) ", "#### ", "| ", "> ", "<!-- "])
def test_lesson_parser_never_silently_drops_a_line(start):
    lines, accepted = PLAN.split("\n"), 0
    for place in range(1, len(lines) + 1):
        try:
            plan = read_plan("aula.md", "\n".join([*lines[:place], f"{start}xyzzy", *lines[place:]]))
        except UnreadableError:
            continue
        accepted += 1
        assert "xyzzy" in repr((plan.lesson, plan.notes)), place
    assert accepted


def with_line(line):
    return read_plan("aula.md", PLAN.replace("/kill {follower}", line))


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("/kill s4", "has no s4"),
        ("/skew {coordinator},s4 +1s", "has no s4"),
        ("/partition {coordinator} | s4", "has no s4"),
        ("/heal s1 s4", "has no s4"),
        ("/promote s4", "has no s4"),
        ("/skew {follower} soon", "soon"),
        ("/partition {coordinator} | {voters}", "in both groups"),
    ],
)
def test_lesson_command_that_the_cluster_would_refuse_is_reported_in_advance(line, cause):
    (found,) = obstacles(with_line(line), USUAL_PROGRAMS, 3)
    assert re.match(f"line 12: .*{cause}", found)


@pytest.mark.parametrize("line", ["/kill lab-02", "/kill coordinator", "/restart all", "/drop clients broker 5%"])
def test_valid_lesson_command_passes_the_pre_start_validation(line):
    assert obstacles(with_line(line), (*USUAL_PROGRAMS, "lab-02"), 3) == []


def test_lesson_using_role_placeholders_without_a_format_header_gets_a_hint():
    plan = read_plan("aula.md", PLAN.partition("\n")[2])
    assert "lesson format 2" in obstacles(plan, USUAL_PROGRAMS, 3)[0]


def test_built_in_lessons_run_on_three_voters_and_fault_free_ones_on_a_single_voter():
    ours = plans(PAGES, "en")
    assert [obstacles(plan, ("a", "b", "c", "broker", "proxy"), 3) for plan in ours] == [[]] * 10
    alone = [plan.lesson.name for plan in ours if not obstacles(plan, ("a", "broker", "proxy"), 1)]
    assert alone == ["request-reply", "publish-subscribe", "two-coordinators", "vector-clocks", "own-client"]


@pytest.mark.parametrize(
    ("line", "typed"),
    [
        ("/kill {majority}", ["/kill s2", "/kill s3"]),
        ("/adiantar { Followers } +5s", ["/adiantar s1,s2 +5s"]),
        ("/partition {voters}", ["/partition s1 | s2 | s3"]),
        ("/drop {coordinator} {voters} 9%", ["/drop s3 s1 9%", "/drop s3 s2 9%"]),
        ("/restart {down}", []),
        ("{#voters}: {voters}, `{code}`", ["3: s1, s2 and s3, `{code}`"]),
    ],
)
def test_role_placeholders_in_lesson_commands_resolve_to_server_names(line, typed):
    card = with_line(line).lesson.cards[0]
    assert list(card_with_names(card, DEFAULT_SERVERS_BY_ROLE).action[:-1]) == typed
    assert vacant_roles(card, DEFAULT_SERVERS_BY_ROLE) == []


def test_learn_command_rejects_a_lesson_that_names_an_unknown_server(tmp_path, run_cli):
    (file := tmp_path / "aula.md").write_text(PLAN, "utf-8")
    assert "line 23: Qualquer outro" in run_cli("learn", file, "--data", tmp_path, "--lang", "en").stdout
    file.write_text(PLAN.replace("/kill {follower}", "/kill s4"), "utf-8")
    finished = run_cli("learn", file, "--data", tmp_path, "--lang", "en")
    assert finished.returncode == 2
    assert "aula.md, line 12: the cluster has no s4" in finished.stderr


@pytest.mark.parametrize(
    ("mark", "line", "is_warned"),
    [
        ("text", "> /kill s1", True),
        ("sh", "> hello", True),
        ("Console", " >/kill s1", True),
        ("", "> /kill s1", False),
        ("python", ">>> 1 + 1", False),
        ("sh", "ls > files", False),
    ],
)
def test_action_in_a_block_with_a_language_gets_a_warning(tmp_path, mark, line, is_warned):
    (file := tmp_path / "aula.md").write_text(f"# T\n### Card\n```{mark}\n{line}\n```\n**Log.** So.\n")
    warning = f"aula.md, line 3: this block is only shown; to run it, remove `{mark.lower()}` from its first line"
    assert own_lessons.warnings_of(read_own(file)) == [warning] * is_warned
