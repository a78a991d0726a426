"""Settings from the environment and from coreto.toml, and their order of precedence."""

import json
import os
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.parser import parse
from coreto.cli.settings import BYTES_MAX, file_language
from coreto.net.security import make_key
from coreto.texts import choose_language


@pytest.fixture(autouse=True)
def folder(monkeypatch, tmp_path):
    """An empty current folder, without settings of the developer's environment."""
    for name in [name for name in os.environ if name.startswith("CORETO_")]:
        monkeypatch.delenv(name)
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def write(folder):
    """Writes the settings file."""
    return lambda text, name="coreto.toml": (folder / name).write_text(text, "utf-8")


def refusal(capsys, *arguments):
    """Return the one sentence with which arguments are refused."""
    with pytest.raises(SystemExit) as caught:
        parse(list(arguments))
    said = capsys.readouterr()
    assert caught.value.code == 2
    assert (said.out, said.err.count("\n")) == ("", 1)
    return said.err


# The environment.


@pytest.mark.parametrize("variable", ["CORETO_FROM", "CORETO_SURVIVOR"])
def test_flag_can_be_set_by_an_environment_variable_with_its_public_or_internal_name(monkeypatch, variable):
    monkeypatch.setenv(variable, "s2")
    assert parse(["recover", "--new-cluster"]).survivor == "s2"


def test_takeover_join_code_can_come_from_the_environment(monkeypatch):
    key = make_key()
    monkeypatch.setenv("CORETO_JOIN", key.code)
    assert parse(["up", "--take-over", "127.0.0.1"]).lab_key == key
    monkeypatch.setenv("CORETO_JOIN", "")
    assert parse(["up"]).lab_key is None


@pytest.mark.parametrize(("text", "wide"), [("1", True), ("TRUE", True), ("on", True), ("0", False), ("", False)])
def test_yes_or_no_flag_can_be_set_by_an_environment_variable(monkeypatch, text, wide):
    monkeypatch.setenv("CORETO_WIDE", text)
    assert parse(["up"]).wide is wide
    assert parse(["server", "--name", "a"]).wide is wide


def test_yes_or_no_flag_accepts_only_words_for_yes_and_no(capsys, monkeypatch):
    monkeypatch.setenv("CORETO_WIDE", "perhaps")
    assert "CORETO_WIDE: use 1 or 0, not 'perhaps'" in refusal(capsys, "up")


@pytest.mark.parametrize("command", ["up", "reference", "broker", "server"])
def test_wide_flag_is_accepted_by_every_client_facing_role(command):
    name = ["--name", "a"] if command == "server" else []
    assert parse([command, *name]).wide is False
    assert parse([command, *name, "--wide"]).wide is True


# The file.


def test_settings_file_can_contain_every_type_of_value(write):
    write('servers = 5\nwide = true\nlisten = "0.0.0.0"\ntransport = "tcp"\nlang = "pt"\nno-repl = false\n')
    options = parse(["up"])
    assert (options.servers, options.wide, options.listen) == (5, True, "0.0.0.0")
    assert (options.transport, options.lang, options.no_repl) == ("tcp", "pt", False)


@pytest.mark.parametrize("value", ['"tcp://127.0.0.1:1"', '["tcp://127.0.0.1:1"]'])
def test_repeatable_flag_accepts_one_value_or_a_list(write, value):
    write(f"frontend = {value}\n")
    assert parse(["broker"]).frontend == ["tcp://127.0.0.1:1"]


@pytest.mark.parametrize(("number", "rate"), [("2", 2.0), ("0.5", 0.5)])
def test_integer_is_accepted_for_a_decimal_setting(write, number, rate):
    write(f"rate = {number}\n")
    assert parse(["bot"]).rate == rate


def test_required_flag_can_be_set_in_the_settings_file(write):
    write('name = "s9"\npublications = "text"\n')
    assert parse(["server"]).name == "s9"
    assert parse(["view"]).publications == "text"


def test_setting_for_a_different_command_is_ignored(write):
    write("rate = 5\n")
    assert parse(["up"]).servers == 3


def test_environment_variable_replaces_or_disables_the_settings_file(write, monkeypatch):
    write("servers = 5\n")
    write("servers = 7\n", "other.toml")
    monkeypatch.setenv("CORETO_CONFIG", "other.toml")
    assert parse(["up"]).servers == 7
    monkeypatch.setenv("CORETO_CONFIG", "")
    assert parse(["up"]).servers == 3


def test_setting_comes_from_the_flag_then_the_environment_then_the_file_then_the_default(write, monkeypatch):
    write("servers = 5\nbots = 1\nbase-port = 6000\n")
    monkeypatch.setenv("CORETO_SERVERS", "7")
    monkeypatch.setenv("CORETO_BOTS", "2")
    options = parse(["up", "--servers", "9"])
    assert (options.servers, options.bots, options.base_port, options.transport) == (9, 2, 6000, "both")


@pytest.mark.parametrize(
    ("variable", "value", "data"), [("CORETO_EPHEMERAL", "1", None), ("CORETO_EPHEMERAL", "0", "d")]
)
def test_environment_overrides_a_conflicting_flag_in_the_settings_file(write, monkeypatch, variable, value, data):
    write('data = "d"\n')
    monkeypatch.setenv(variable, value)
    options = parse(["up"])
    assert (options.data, options.ephemeral) == (data, value == "1")
    assert parse(["up", "--ephemeral"]).data is None


def test_child_process_gets_its_settings_only_from_its_parent(write, monkeypatch):
    write("genesis = 3\nnonsense = 1\n")
    monkeypatch.setenv("CORETO_WIDE", "1")
    options = parse(["server", "--name", "a", "--steered"])
    assert (options.genesis, options.wide) == (0, False)


def test_help_is_printed_even_if_the_settings_file_is_invalid(write, capsys):
    write("nonsense = 1\n")
    with pytest.raises(SystemExit) as caught:
        parse(["up", "--help"])
    assert caught.value.code == 0
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("\nsevrers = 3", "coreto.toml:2: sevrers: there is no such setting: did you mean servers?"),
        ("steered = true", "steered: there is no such setting"),
        ("help = true", "help: there is no such setting"),
        ('"a\\nb" = 1', "a?b: there is no such setting"),
        ("[upp]\nservers = 3", "upp: a table must be named after a command: did you mean up?"),
        ("[settings]\nservers = 3", "remove this line"),
        ("[bot]\nservers = 3", ":2: bot.servers: there is no such setting"),
        ('[up]\nlang = "pt"', "above the first table"),
        ("user = ana", ':1: user: write it this way: user = "ana"'),
        ('servers = "3"', "servers: write the number without quotes"),
        ("servers = 3.5", "servers: '3.5'"),
        ("servers = 10", "servers: '10'"),
        ("servers = true", "servers: write a number"),
        ("servers = [3]", "servers: write a number"),
        ("servers = 1979-05-27", "servers: write a number"),
        ("listen = 5", "listen: write the text in quotes"),
        ('listen = "tcp://x"', "listen: I can't read 'tcp://x'"),
        ('transport = "smoke"', "transport: 'smoke'"),
        ("wide = 1", "wide: write true or false"),
        ('wide = "true"', "wide: write true or false"),
        ('data = "d"\nephemeral = true', "cannot be used together"),
        ('lang = "fr"', "lang: 'fr'"),
        ("servers = ", "servers: the value is missing"),
        ("a = " + "[" * 20_000, "nested too deeply"),
        ("# " + "x" * BYTES_MAX, str(BYTES_MAX)),
    ],
    ids=lambda text: text[:20],
)
def test_malformed_settings_file_gives_one_clear_error(write, capsys, text, words):
    write(text)
    said = refusal(capsys, "up")
    assert "coreto.toml" in said
    assert words in said


def test_settings_file_saved_by_notepad_can_be_read(folder):
    (folder / "coreto.toml").write_bytes("servers = 5\r\n".encode("utf-8-sig"))
    assert parse(["up"]).servers == 5


@pytest.mark.parametrize("path", [r"C:\Users\ana", r"dados\turma"])
def test_error_for_a_windows_path_in_double_quotes_suggests_single_quotes(write, capsys, path):
    write(f'data = "{path}"\n')
    assert "single quotes" in refusal(capsys, "up")


def test_missing_or_binary_settings_file_gives_a_clear_error(folder, monkeypatch, capsys):
    (folder / "binary").write_bytes(b"\xff\xfe\x00")
    for name in ("nowhere.toml", "binary", ".", "/dev/null", "x" * 5000):
        monkeypatch.setenv("CORETO_CONFIG", name)
        assert name in refusal(capsys, "up")


def test_error_is_json_if_the_settings_file_requests_json(write, capsys):
    write("json = true\n")
    with pytest.raises(SystemExit):
        parse(["admin", "list", "--no-such-flag"])
    assert "--no-such-flag" in json.loads(capsys.readouterr().out)["error"]


@pytest.mark.parametrize(
    ("text", "language"), [('lang = "pt"', "pt"), ("lang = 5", None), ("lang = ", None), ("", None)]
)
def test_language_in_the_settings_file_is_read_before_the_arguments_are_parsed(write, text, language):
    write(text)
    assert file_language(os.environ) == language


@pytest.mark.parametrize(
    ("flag", "variable", "file", "word"),
    [
        ([], None, 'lang = "pt"', "número"),
        ([], "en", 'lang = "pt"', "number"),
        (["--lang", "en"], "pt", 'lang = "pt"', "number"),
        ([], None, "", "number"),
    ],
)
def test_language_is_taken_from_the_source_with_the_highest_precedence(
    write, monkeypatch, capsys, flag, variable, file, word
):
    for name in ("LC_ALL", "LC_MESSAGES", "LANG"):
        monkeypatch.setenv(name, "C")
    if variable:
        monkeypatch.setenv("CORETO_LANG", variable)
    write(file)
    with pytest.raises(SystemExit):
        main(["up", "--servers", "0", *flag])
    assert word in capsys.readouterr().err


@pytest.mark.parametrize("home", ["~", "$HOME", "%USERPROFILE%"])
def test_path_that_begins_with_the_home_folder_is_expanded(write, folder, monkeypatch, home):
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(folder / "ana"))
    write(f'data = "{home}/aula"\nscript = "{home}/a.txt"\nuser = "ana"')
    monkeypatch.setenv("CORETO_JOURNAL", f"{home}/run.jsonl")
    options = parse(["up"])
    assert [Path(path) for path in (options.data, options.script, options.journal)] == [
        folder / "ana" / name for name in ("aula", "a.txt", "run.jsonl")
    ]


def test_existing_data_folder_literally_named_tilde_is_still_used(write, folder):
    (folder / "~/aula").mkdir(parents=True)
    write('data = "~/aula"')
    assert parse(["up"]).data == "~/aula"


@pytest.mark.parametrize("command", [["export", "lines"], ["diagram"]])
def test_chat_channel_setting_does_not_filter_a_journal(write, monkeypatch, command):
    write('channel = "geral"')
    monkeypatch.setenv("CORETO_CHANNEL", "geral")
    assert parse(["chat"]).channel == "geral"
    assert parse([*command, "run.jsonl"]).channel is None
    write(f'[{command[0]}]\nchannel = "outro"')
    assert parse([*command, "run.jsonl"]).channel == "outro"


def test_per_command_settings_section_overrides_top_level_settings(write, capsys):
    write("servers = 5\n[bench]\nservers = 7\n[bot]\nrate = 2")
    bench = parse(["bench", "publish"])
    assert (parse(["up"]).servers, bench.servers, bench.rate, parse(["bot"]).rate) == (5, 7, 0, 2)
    assert capsys.readouterr().err == ""


def test_ambiguous_top_level_setting_gives_a_warning(write, capsys):
    write("rate = 2")
    assert parse(["bench", "publish"]).rate == 2
    assert "coreto.toml:1: rate: this setting applies to both `bench` and `bot`" in capsys.readouterr().err
    assert parse(["bench", "publish", "--rate", "9"]).rate == 9
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(("wish", "code"), [("pt-BR", "pt"), ("pt_BR.UTF-8", "pt"), ("Português", "pt"), ("EN", "en")])
def test_language_setting_accepts_a_locale_tag_or_a_language_name(write, wish, code):
    write(f'lang = "{wish}"')
    assert parse(["up"]).lang == choose_language(file_language(os.environ), {}) == code


def test_settings_file_accepts_non_breaking_spaces_in_values_and_underscores_in_keys(write):
    write('user = "ana\u00a0maria"\nbase_port = 6000')
    options = parse(["up"])
    assert (options.user, options.base_port) == ("ana maria", 6000)


def test_settings_file_saved_with_a_txt_extension_gives_a_warning(write, capsys):
    write("servers = 5", "coreto.toml.txt")
    assert parse(["up"]).servers == 3
    assert "rename it to coreto.toml" in capsys.readouterr().err


def test_tilde_paths_and_locale_tags_in_flags_are_normalized(folder, monkeypatch):
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(folder / "ana"))
    options = parse(["up", "--data=~/aula", "--lang", "pt-BR"])
    assert (Path(options.data), options.lang) == (folder / "ana/aula", "pt")


def test_path_that_the_system_encoding_cannot_represent_gives_a_clear_error(write, capsys, monkeypatch):
    write('data = "lição"')
    monkeypatch.setattr(os, "fsencode", lambda path: os.fspath(path).encode("ascii"))
    assert "data: this system cannot use these characters" in refusal(capsys, "up")


@pytest.mark.parametrize(
    "line", ["older-forms = true", "older_forms = false", 'shape = "text"', "[up]\nolder-forms = true"]
)
def test_retired_setting_gets_one_notice_and_the_others_apply(write, capsys, line):
    write(f"servers = 5\n{line}")
    assert parse(["up"]).servers == 5
    (notice,) = capsys.readouterr().err.splitlines()
    assert notice.startswith(f"coreto.toml:{len(line.splitlines()) + 1}: ")
    assert "has no effect" in notice


def test_empty_dialect_file_is_accepted_with_a_warning(folder, capsys):
    (folder / "mine.toml").write_text("# nothing yet\n")
    parse(["up", "--dialect", "mine.toml"])
    assert capsys.readouterr().err == "The dialect mine.toml is empty, so it translates nothing.\n"
