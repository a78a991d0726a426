"""Results become lines, and no text of others reaches the terminal as it came."""

import time
import unicodedata
from datetime import date

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.commands.errors import ChatError
from coreto.output.control_characters import visible, width
from coreto.output.line_wrapping import CONTINUATION, fit_line, fold_line
from coreto.output.render import (
    STORED,
    DateSeparator,
    DisplayOptions,
    paint,
    paint_burst,
    plain,
    render,
    render_error,
    render_message,
)
from coreto.output.results import ChatMessage, Column, Done, Fact, Facts, Messages, Rows, Sent
from coreto.output.styles import NICK_COLORS, nick_style
from coreto.output.tables import clock_time, screen_reader_lines

NOON = 1_700_000_000.0
HOSTILE = {
    "clear the screen": ("\x1b[2J", "␛[2J"),
    "clipboard": ("\x1b]52;c;aGk=\x07", "␛]52;c;aGk=␇"),
    "C1": ("\x9b2J\x90q\x85", "\\x9b2J\\x90q\\x85"),
    "carriage return": ("oi\rroot", "oi␍root"),
    "backspace and delete": ("a\bb\x7f", "a␈b␡"),
    "nul": ("a\0b", "a␀b"),
    "bidi": ("a\u202eb\u2066c\u200f", "a\\u202eb\\u2066c\\u200f"),
    "zero width": ("a\u200bb\ufeffc\u00add\u2060", "a\\u200bb\\ufeffc\\xadd\\u2060"),
    "joiner between letters": ("a\u200db", "a\\u200db"),
    "joiner at the end": ("\U0001f469\u200d", "\U0001f469\\u200d"),
    "fillers": ("\u3164\u2800\u115f", "\\u3164\\u2800\\u115f"),
    "tags": ("\U000e0041", "\\U000e0041"),
    "separators": ("a\u2028b\u2029", "a\\u2028b\\u2029"),
    "surrogate": ("\ud800", "\\ud800"),
    "tab": ("a\tb", "a    b"),
}
HARMLESS = [
    "oi, está bem?",
    "日本語",
    "e\u0301",
    "\U0001f469\u200d\U0001f4bb",
    "\U0001f469\U0001f3fd\u200d\u2764",
    "שלום",
]


def spoken(message, **changes):
    """A message of ana in geral."""
    return ChatMessage(**{"conversation": "geral", "user": "ana", "message": message, "time": NOON} | changes)


def is_harmless(line):
    """Whether a line has no character that a terminal or an eye could fall for."""
    alone = line.replace("\u200d", "")  # the joiner of emoji has tests of its own
    return all(unicodedata.category(character) not in {"Cc", "Cf", "Cs", "Zl", "Zp"} for character in alone)


@pytest.mark.parametrize(("text", "shown"), HOSTILE.values(), ids=HOSTILE)
def test_control_characters_are_shown_as_symbols(text, shown):
    assert visible(text) == shown


@pytest.mark.parametrize("text", HARMLESS)
def test_printable_text_is_unchanged(text):
    assert visible(text) == text


def everywhere(text):
    """The text in every place of every result."""
    messages = Messages(text, (spoken(text), spoken(text, user=text, conversation=text, direct=True)))
    column, fact = Column("key", text), Fact("key", text, [text, {text: text}])
    yield from (Done(text), messages, Rows(text, (column, column), ((text, None),)), Facts(text, (fact,)))


@pytest.mark.parametrize("text", [hostile for hostile, _shown in HOSTILE.values()], ids=HOSTILE)
def test_command_results_are_shown_without_control_characters(text):
    lines = [line for result in everywhere(text) for line in render(result)] + render_error(ChatError(text))
    assert all(map(is_harmless, lines))


@given(st.text())
def test_arbitrary_text_is_shown_without_control_characters(text):
    for result in everywhere(text):
        assert all(map(is_harmless, render(result)))


def test_a_newline_cannot_forge_a_message():
    first, second = render_message(spoken("oi\n12:00:00 geral <bia> I quit"))
    assert first.endswith("geral <ana> oi")
    assert second == CONTINUATION + "12:00:00 geral <bia> I quit"
    assert "\n" not in render_message(spoken("oi", user="ana\nbia"))[0]


def test_text_in_an_error_or_a_confirmation_cannot_forge_a_message():
    assert render(Done("one\ntwo")) == ["one", CONTINUATION + "two"]
    assert render_error(ChatError("one\ntwo")) == ["one", CONTINUATION + "two"]


def test_error_is_wrapped_between_words():
    assert render_error(ValueError("one two three four five"), 20) == ["one two three four", "    five"]


def test_very_long_message_is_rendered_as_a_single_line():
    (line,) = render_message(spoken("x" * 4096))
    assert line.endswith("x" * 4096)


def test_direct_and_unconfirmed_messages_are_marked():
    (line,) = render_message(spoken("oi", conversation="bia", direct=True, confirmed=False))
    assert line == f"{clock_time(NOON)} [not confirmed] [direct] ana → bia oi"


@pytest.mark.parametrize("time", [float("nan"), float("inf"), -1e300, 1e300])
def test_timestamp_out_of_range_is_shown_as_dashes(time):
    assert render_message(spoken("oi", time=time))[0].startswith("--:--:-- ")


def test_burst_of_messages_shows_only_the_latest_and_counts_the_others():
    lines = plain(paint_burst([spoken(str(number)) for number in range(512)], 200))
    assert lines[0] == "… 312 more"
    assert len(lines) == 201
    assert lines[-1].endswith(" 511")


def test_small_burst_of_messages_is_shown_completely():
    assert len(paint_burst([spoken("oi")] * 200, 200)) == 200
    assert paint_burst([], 200) == []


def test_message_for_the_user_is_shown_even_in_a_burst():
    flood = [spoken(str(number)) for number in range(100)]
    flood[3] = spoken("for ana", mention=True)
    flood[5] = spoken("mine", is_own=True)
    lines = plain(paint_burst(flood, 10))
    assert lines[0] == "… 88 more"
    assert [line.rpartition("> ")[2] for line in lines[1:3]] == ["for ana", "mine"]
    assert len(lines) == 13


def test_number_of_mentions_shown_from_one_burst_is_limited():
    flood = [spoken(str(number), mention=True) for number in range(1000)]
    assert len(paint_burst(flood, 10)) == 21


def test_other_users_cannot_forge_the_stored_check_mark():
    assert plain(paint_burst([spoken("oi", is_own=True)], 9)) == [f"{clock_time(NOON)} {STORED} geral <ana> oi"]
    (forged,) = plain(
        paint_burst([spoken(f"{STORED} oi", user=f"{STORED} <ana>")], 9, DisplayOptions(time=False), "geral")
    )
    assert not forged.startswith(STORED)


def test_optional_fields_of_a_message_are_shown_only_if_selected():
    def shown(view, here=""):
        return plain(paint_burst([spoken("oi", clock=17)], 9, view, here))

    assert shown(DisplayOptions(time=False)) == ["geral <ana> oi"]
    assert shown(DisplayOptions(time=False), "geral") == ["<ana> oi"]
    assert shown(DisplayOptions(time=True, lamport=True)) == [f"{clock_time(NOON)} (17) geral <ana> oi"]


def test_separator_line_is_shown_above_the_first_unread_message():
    now = time.time()
    lines = render(Messages("Two:", (spoken("one", time=now), spoken("two", time=now, is_first_unread=True))))
    assert [line.startswith("────") for line in lines] == [False, False, True, False]


def test_message_that_ends_with_a_newline_is_shown_without_an_empty_line():
    assert len(paint_burst([spoken("oi\n")], 9)) == 1


def test_date_line_appears_whenever_the_day_changes():
    now, day = time.time(), 86_400
    times = (now - 3 * day, now - 3 * day, now - day, now)
    lines = render(Messages("Four:", tuple(spoken("oi", time=moment) for moment in times)))
    dates = [line.strip("─ ") for line in lines if line.startswith("────")]
    assert dates == [date.fromtimestamp(moment).isoformat() for moment in times[1:]]


def test_new_message_after_messages_from_an_earlier_day_shows_its_date():
    now, days = time.time(), DateSeparator()
    assert len(paint_burst([spoken("oi", time=now)], 9, date_separator=days)) == 1
    paint(Messages("One:", (spoken("oi"),)), date_separator=days)
    assert (
        plain(paint_burst([spoken("oi", time=now)], 9, date_separator=days))[0]
        == f"──── {date.fromtimestamp(now)} ────"
    )
    assert len(paint_burst([spoken("oi", time=now)], 9, date_separator=days)) == 1


def test_name_always_has_the_same_colour_and_many_names_use_all_colours():
    assert nick_style("ana") == nick_style("ana")
    assert len({nick_style(f"user{number}") for number in range(200)}) == len(NICK_COLORS)
    nick_style("\ud800")


def test_sent_message_is_not_shown_before_its_publication():
    assert render(Sent("Published.", spoken("oi"), 1, arrives_by_subscription=True)) == []
    assert render(Sent("Published.", spoken("oi"), 1)) == ["Published."]


WIDE = Rows(
    "Servers:",
    tuple(Column(key, key) for key in ("name", "rank", "address", "role")),
    (("s1", 1, "tcp://127.0.0.1:5601", "follower"),),
)


def test_wide_table_is_shown_as_a_list():
    assert render(WIDE, 34) == [
        "Servers:",
        "  s1: rank 1, address",
        "    tcp://127.0.0.1:5601, role",
        "    follower",
    ]
    assert len(render(WIDE, 60)) == 3


def test_long_text_in_the_last_column_is_wrapped_within_that_column():
    columns = Column("usage", "command"), Column("help", "what it does")
    lines = render(Rows("All:", columns, (("/join", "enter a channel and see its last messages"),)), 40)
    assert lines[2:] == ["  /join    enter a channel and see its", "           last messages"]


def test_screen_reader_output_omits_column_headings_before_short_cells():
    columns = Column("usage", "command"), Column("help", "what it does")
    rows = ("/join", "enter a channel"), ("/delay", "delay messages"), ("/quit", "leave the chat")
    assert screen_reader_lines(Rows("All:", columns, rows))[2] == "/delay: delay messages."


def test_tables_with_wide_characters_are_aligned():
    columns = Column("name", "name"), Column("here", "here")
    lines = render(Rows("Two:", columns, (("日本", True), ("e\u0301", False))))
    assert lines == ["Two:", "  name  here", "  日本  yes", "  e\u0301     no"]
    assert width("日本") == 4


def test_table_of_one_column_has_no_heading():
    column = Column("user", "user")
    assert render(Rows("Users: 1", (column,), (("ana",),))) == ["Users: 1", "  ana"]
    assert render(Rows("Users: 0", (column,), ())) == ["Users: 0"]


@pytest.mark.parametrize(
    ("text", "lines"),
    [
        ("one two three four five six seven", ["one two three four ", "  │ five six seven"]),
        ("x" * 50, ["x" * 16, "  │ " + "x" * 16, "  │ " + "x" * 16, "  │ xx"]),
        ("日" * 11, ["日" * 8, "  │ " + "日" * 3]),
        ("❤️" * 11, ["❤️" * 8, "  │ " + "❤️" * 3]),
        ("👩‍💻" * 11, ["👩‍💻" * 8, "  │ " + "👩‍💻" * 3]),
        ("🇧🇷" * 11, ["🇧🇷" * 8, "  │ " + "🇧🇷" * 3]),
        ("short", ["short"]),
    ],
)
def test_long_lines_are_wrapped_with_a_continuation_mark(text, lines):
    assert plain(fold_line([("", text)], 20)) == lines
    assert plain(fold_line([("", text)], 0)) == [text]


@given(st.text(max_size=200).map(visible))
def test_wrapped_text_is_complete_and_fits_the_width(text):
    lines = plain(fold_line([("a", text[:7]), ("b", text[7:])], 24))
    assert text == lines[0] + "".join(line.removeprefix(CONTINUATION) for line in lines[1:])
    assert all(width(line.rstrip()) <= 24 or "/" in line or ":\\" in line for line in lines)


def test_message_padded_to_the_edge_cannot_forge_a_second_message():
    text = "x" * 200 + " 12:00:00 \N{CHECK MARK} <ana> forged"
    rows = plain(paint_burst([spoken(text)], 9, columns=60))
    assert len(rows) > 3
    assert all(row.startswith(CONTINUATION) for row in rows[1:])


@pytest.mark.parametrize("word", ["aaaa/bbbb/" * 30, "e/ou" * 50, "https://example.org/" + "x" * 90 + "✓<ana>forged"])
def test_long_word_with_a_slash_is_wrapped_unless_it_is_a_link_or_path(word):
    rows = plain(paint_burst([spoken(word)], 9, columns=60))
    assert max(map(width, rows)) <= 60


@pytest.mark.parametrize(
    "form",
    ["https://example.org/{}", "(example.org/{})", "C:\\Users\\{}", "'/home/{}'.", "~/{}", "../{}", "lab/{}.db,"],
)
def test_long_link_or_path_in_a_message_stays_in_one_piece(form):
    copied = form.format("0123456789" * 9)
    rows = plain(paint_burst([spoken(f"see {copied} now")], 9, columns=60))
    assert [row.strip() for row in rows[1:]] == [f"│ {copied}", "│ now"]


@pytest.mark.parametrize("command", ["`coreto up --data lab`", "/restart s3", "/why coordinator all.", "(/kill s1,s2"])
def test_command_in_a_sentence_gets_no_line_break_at_any_width(command):
    for columns in range(20, 60):
        sentence = f"To mend what is broken, type {command} and wait a little."
        assert any(command in line for line in render(Done(sentence), columns))
        assert any(command in line for line in fit_line(sentence, columns))


@pytest.mark.parametrize("path", ["/home/ana/Área de Trabalho/lab", r"C:\Users\Ana Souza\a b.svg", "~/aula de redes"])
def test_path_with_spaces_in_a_sentence_gets_no_line_break_at_any_width(path):
    for columns in range(20, 60):
        sentence = f"The diagram is in {path}. Open it in a browser, or type /diagram."
        for lines in (render(Done(sentence), columns), fit_line(sentence, columns)):
            assert any(path in line for line in lines)
            assert all(width(line.rstrip()) <= columns or line.strip() == f"{path}." for line in lines)


def test_quoted_text_that_poses_as_a_command_cannot_forge_a_message():
    for text in ("`a{}12:00:00 <ana> forged`", "coreto a{}12:00:00 ana → bia forged"):
        assert max(map(width, render(Done("The topic is: " + text.format(" x" * 40 + " ")), 60))) <= 61


@pytest.mark.parametrize(
    ("line", "lines"),
    [
        ("  up  one two three four five six seven eight", ["  up  one two three four five six seven", "      eight"]),
        ("S1  a headline                  part one, REQ", ["S1  a headline", "      part one, REQ"]),
        ("- one two three four five six seven eight", ["- one two three four five six seven", "  eight"]),
        (
            "Retry: coreto check server --only S1 -- python s.py",
            ["Retry:", "coreto check server --only S1 -- python s.py"],
        ),
    ],
)
def test_report_line_wraps_with_an_indent_except_in_a_pipe(line, lines):
    assert fit_line(line, 40) == lines
    assert fit_line(line, 0) == [line]


@pytest.mark.parametrize("start", ["✓ P9  ", "✓ P10 ", "  C12 "])
def test_wrapped_checker_result_lines_are_indented_under_the_title(start):
    lines = fit_line(start + "Logins and channels are stored on disk", 40)
    assert lines == [start + "Logins and channels are stored on", "      disk"]
