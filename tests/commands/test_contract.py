"""What holds for every command of the table."""

import json
from pathlib import Path

import pytest
from babel.messages.pofile import read_po

from coreto.client.errors import UnreachableError
from coreto.commands.errors import FAILURES, UsageError
from coreto.commands.handlers import BY_NAME, COMMANDS, PLAIN_TEXT
from coreto.commands.interpreter.command_definition import GROUPS, placeholder
from coreto.commands.interpreter.completion import suggest
from coreto.commands.interpreter.execute import execute
from coreto.commands.interpreter.parse import lane_of, parse
from coreto.output.json_data import as_json, data_of, error_data
from coreto.output.render import fits_screen, render
from coreto.output.results import Facts, Leave, for_person
from coreto.texts import LANGUAGES, activate
from scripts.generating.pages.command_pages import PAGES, page
from tests.support.widths import COLUMNS, too_wide

CATALOGUE = Path(__file__).parents[2] / "app/coreto/texts/locale/pt/LC_MESSAGES/coreto.po"
ROWS = 24
OTHER_ROWS = 3
"""What was typed, the line of the status, and the line being typed."""
OFFLINE = {
    "tour",
    "learn",
    "plain",
    "up",
    "ignore",
    "logout",
    "leave",
    "unread",
    "read",
    "who",
    "log",
    "show",
    "help",
    "quit",
}
"""Commands that ask the cluster nothing, and so cannot fail for it."""
FREE = {"address", "text", "number", "count", "amount", "file"}
"""Kinds of arguments of which nobody knows what they could be."""

every_command = pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
with_plain_text = pytest.mark.parametrize(
    "command", [*COMMANDS, PLAIN_TEXT], ids=lambda command: command.name or "plain text"
)


@pytest.fixture(scope="module")
def portuguese():
    """Message → translation."""
    with CATALOGUE.open("rb") as file:
        return {message.id: message.string for message in read_po(file)}


@pytest.fixture
def inside(session, chat, tmp_path, monkeypatch):
    """A session of somebody who is in a channel, in a folder of their own."""
    monkeypatch.chdir(tmp_path)
    chat.rooms["turma-b"] = []
    chat.creators = dict.fromkeys(chat.rooms, "ana")
    monkeypatch.setattr("coreto.commands.handlers.cluster.MEASURE_SECONDS", 0.0)
    session.set_user("ana")
    session.enter("geral", 1)
    session.refresh()
    session.refresh_names()
    session.watcher.is_abandoned = True
    return session


@pytest.fixture(params=LANGUAGES)
def language(request):
    """Each language in turn."""
    activate(request.param)
    return request.param


@with_plain_text
def test_help_and_labels_of_every_command_exist_in_both_languages(command, portuguese):
    labels = [argument.label for argument in command.arguments if not argument.choices]
    for words in (command.help, *labels):
        assert words
        assert portuguese.get(words)


@with_plain_text
def test_example_of_every_command_can_be_executed(command, inside):
    assert parse(command.example).command is command
    result = execute(inside, command.example)
    assert isinstance(result, command.result)
    assert render(result) or isinstance(result, Leave)


@with_plain_text
def test_result_of_each_command_is_one_line_of_json(command, inside):
    data = data_of(execute(inside, command.example))
    line = as_json(data)
    assert "\n" not in line
    assert json.loads(line) == json.loads(json.dumps(data))
    assert set(data) <= {"done", "title", "rows", "facts", "drawing", "messages", "message", "leave"}


# The first three follow the messages before them. /who asks the servers, and only falls back on what the prompt knows.
@pytest.mark.parametrize("name", sorted(OFFLINE - {"logout", "leave", "quit", "who"}))
def test_local_command_does_not_wait_for_the_cluster(name):
    assert lane_of(f"/{name}") == "here"


@pytest.mark.parametrize(
    "command",
    [command for command in COMMANDS if command.name not in ("topic", "ignore", "heal")],
    ids=lambda command: command.name,
)
def test_wrong_number_of_arguments_shows_the_usage_line(command, session, language):
    needed = any(not argument.optional for argument in command.arguments)
    wrong = f"/{command.name}" if needed else f"/{command.name}{' 7' * (len(command.arguments) + 1)}"
    with pytest.raises(UsageError) as caught:
        execute(session, wrong)
    data = error_data(caught.value, caught.value.status)
    assert data["status"] == 2
    choices = [placeholder(argument).strip("[]") for argument in command.arguments if argument.choices]
    named = [command.usage, *(words.replace("|", ", ") for words in choices)]
    assert any(text in data["error"] for text in named)


@with_plain_text
def test_missing_answer_from_the_cluster_gives_an_error_and_a_nonzero_exit_status(command, inside, chat, control):
    chat.failure = control.failure = UnreachableError("Nobody answers.", "silence")
    if command.name in OFFLINE:
        execute(inside, command.example)
        return
    with pytest.raises(FAILURES) as caught:
        execute(inside, command.example)
    status = getattr(caught.value, "status")  # noqa: B009 -- each of FAILURES has one
    assert error_data(caught.value, status) == {"error": "Nobody answers.", "status": 4, "code": "silence"}


@every_command
def test_completion_offers_every_command_and_argument(command, inside):
    known, servers = inside.known_names, inside.cluster.servers
    assert f"/{command.name}" in [item.insert for item in suggest(f"/{command.name}", known)]
    for place, argument in enumerate(command.arguments):
        offered = suggest(f"/{command.name} {'geral ' * place}", known, servers)
        assert bool(offered) != (argument.kind in FREE)


@every_command
def test_help_explains_every_command(command, session, language):
    explained = execute(session, f"/help /{command.name}")
    assert isinstance(explained, Facts)
    shown = "\n".join(render(explained))
    assert command.usage in shown
    assert all(example in shown for example in command.examples)
    assert len(command.examples) == (2 if command.arguments else 1)
    told = {fact.key for fact in explained.facts}
    assert all(argument.name in told or argument.kind == "phrase" for argument in command.arguments)
    assert all(parse(example).command is command for example in command.examples)
    group = "\n".join(render(execute(session, f"/help {command.group}")))
    assert command.usage in group


@every_command
def test_aliases_execute_the_same_command(command):
    _name, space, rest = command.example.partition(" ")
    assert command.names[1:], "a Portuguese name, at least"
    for name in command.names:
        assert parse(f"/{name.upper()}{space}{rest}") == parse(command.example)


@with_plain_text
def test_optional_arguments_and_those_that_take_the_rest_of_the_line_come_last(command):
    assert not any(argument.rest for argument in command.arguments[:-1])
    optional = [argument.optional for argument in command.arguments]
    assert optional == sorted(optional)


@pytest.mark.parametrize("language", LANGUAGES)
def test_reference_pages_match_the_commands(language):
    assert PAGES[language].read_text("utf-8") == page(language), "run scripts/commands"


def test_every_command_name_is_unique():
    names = [name for command in COMMANDS for name in command.names]
    assert len(set(names)) == len(names) == len(BY_NAME)
    assert set(GROUPS) & set(names) <= {"lab"}, "/help lab lists /lab too"


@pytest.mark.parametrize("columns", [60, 80])
def test_help_fits_on_one_screen(session, language, columns):
    lines = render(execute(session, "/help"), columns - 1)
    assert len(lines) <= ROWS - OTHER_ROWS
    assert max(map(len, lines)) < columns


def test_every_command_can_be_found_through_help(session, language):
    lines = render(execute(session, "/help"))
    groups = [group for group in GROUPS if group in lines[-1]]
    shown = "\n".join([*lines, *(line for group in groups for line in render(execute(session, f"/help {group}")))])
    assert all(f"/{command.name}" in shown for command in COMMANDS)


@pytest.mark.parametrize(("asked", "answer"), [("/help nick", "/login"), ("/help joim", "/join")])
def test_help_for_an_unknown_word_suggests_a_command(session, asked, answer):
    try:
        shown = "\n".join(render(execute(session, asked)))
    except UsageError as error:
        shown = str(error)
    assert answer in shown


@with_plain_text
def test_output_and_help_of_every_command_fit_on_one_screen(command, inside, language):
    for line in (command.example, f"/help {command.name}"):
        answer = for_person(execute(inside, line))
        assert too_wide(render(answer, COLUMNS - 1)) == [], line
        assert fits_screen(answer), "\n".join(render(answer, COLUMNS - 1))


@pytest.mark.parametrize("group", GROUPS)
def test_help_of_every_group_fits_one_screen_and_names_its_commands(group, session, language):
    lines = render(for_person(execute(session, f"/help {group}")), COLUMNS - 1)
    assert len(lines) <= ROWS - OTHER_ROWS
    assert too_wide(lines) == []
    assert {f"/{command.name}" for command in COMMANDS if command.group == group} <= set(" ".join(lines).split())


@pytest.mark.parametrize("name", ["learn", "clocks"])
def test_shortened_output_ends_with_the_command_that_shows_everything(name, inside, language):
    whole = execute(inside, f"/{name}")
    assert fits_screen(for_person(whole))
    offered = render(for_person(whole))[-1].rpartition(": ")[2]
    assert render(for_person(execute(inside, offered))) == render(whole) != render(for_person(whole))
