"""Lines become commands."""

import pytest

from coreto.commands.errors import ChatError, UsageError
from coreto.commands.interpreter.parse import parse
from coreto.commands.interpreter.pasted_input import separate


@pytest.mark.parametrize(
    ("line", "name", "arguments"),
    [
        ("/login ana", "login", {"user": "ana"}),
        ('/login "ana maria"', "login", {"user": "ana maria"}),
        ("/login ana maria", "login", {"user": "ana maria"}),
        ("/join @ana maria", "join", {"place": "@ana maria"}),
        ("/message @bia oi", "message", {"user": "bia", "text": "oi"}),
        ("  /users  ", "users", {}),
        ("/publish geral  oi,   gente ", "publish", {"channel": "geral", "text": "oi,   gente"}),
        ("/publish geral one\ntwo", "publish", {"channel": "geral", "text": "one\ntwo"}),
        ("/publish geral\noi", "publish", {"channel": "geral", "text": "oi"}),
        ('/publish geral "oi"', "publish", {"channel": "geral", "text": '"oi"'}),
        ('/msg "ana maria" oi', "message", {"user": "ana maria", "text": "oi"}),
        ('/msg "ana oi', "message", {"user": '"ana', "text": "oi"}),
        ("/leave", "leave", {}),
        ("/history", "history", {}),
        ("/history geral 5", "history", {"place": "geral", "count": "5"}),
        ("/history geral 0000000020", "history", {"place": "geral", "count": "20"}),
        ("/history 20", "history", {"count": "20"}),
        ("/history 20 5", "history", {"place": "20", "count": "5"}),
        ('/history "20"', "history", {"place": "20"}),
        ("/trace messages", "trace", {"what": "messages"}),
        ("/trace 5 messages", "trace", {"count": "5", "what": "messages"}),
        ("/history @bia", "history", {"place": "@bia"}),
        ('/history @"ana maria" 5', "history", {"place": "@ana maria", "count": "5"}),
        ("/exit", "quit", {}),
        ("/sair", "quit", {}),
        ("/sair geral", "leave", {"place": "geral"}),
        ("/LOGIN ana", "login", {"user": "ana"}),
        ("/nick ana", "login", {"user": "ana"}),
        ("/Entrar geral", "join", {"place": "geral"}),
        ("/histórico geral", "history", {"place": "geral"}),
        ("/matar s3", "kill", {"role": "s3"}),
        ("/j @bia", "join", {"place": "@bia"}),
        ("/show LAMPORT off", "show", {"what": "lamport", "state": "off"}),
        ("/export a.txt", "export", {"file": "a.txt"}),
        ("oi", "", {"text": "oi"}),
        ("oi /quit", "", {"text": "oi /quit"}),
        ("//quit", "", {"text": "/quit"}),
        ("one\ntwo", "", {"text": "one\ntwo"}),
        ("one\r\ntwo", "", {"text": "one\ntwo"}),
        ("/home/ana/x.py", "", {"text": "/home/ana/x.py"}),
        ("oi \ud83d\ude42", "", {"text": "oi 🙂"}),
        ("/etc/passwd is a file", "", {"text": "/etc/passwd is a file"}),
        ("\u200b/kill s1", "kill", {"role": "s1"}),
        ("\ufeff/login ana\u200b", "login", {"user": "ana"}),
        ("/join\u00a0geral", "join", {"place": "geral"}),
        ("/message “bia souza” oi", "message", {"user": "bia souza", "text": "oi"}),
        ("/join @“bia souza”", "join", {"place": "@bia souza"}),
        ("/publish geral “oi” – só", "publish", {"channel": "geral", "text": "“oi” – só"}),
        ("/skew s1 −5s", "skew", {"role": "s1", "amount": "-5s"}),
        ("/kill s3 –at after-persist", "kill", {"role": "s3", "options": "--at after-persist"}),
    ],
)
def test_valid_input_is_parsed_into_a_command_and_its_arguments(line, name, arguments):
    parsed = parse(line)
    assert (parsed.command.name, dict(parsed.arguments)) == (name, arguments)


def test_accented_names_are_normalized_as_on_the_servers():
    assert parse("/login jose\u0301").arguments == {"user": "jos\u00e9"}


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("/chanel geral", "/channel"),
        ("/joim geral", "/join geral"),
        (f"/{'x' * 4000}", "xxx…"),
        ("/show tyme", "time, lamport, all"),
        ("/xyzzy", "/help"),
        ("/", "/help"),
        ("/login", "/login USER"),
        ('/login ""', "/login USER"),
        ('/login "ana maria" x', '"double quotes"'),
        ("/publish geral", "/publish CHANNEL TEXT"),
        ("/users all", "/users"),
        ("/history geral many", "1 to 500"),
        ("/history geral 0", "1 to 500"),
        ("/history 0", "1 to 500"),
        ("/trace everything", "1 to 500"),
        ("/history geral 501", "1 to 500"),
        ("/history geral 000000001999", "1 to 500"),
        ("/history geral \u0665", "1 to 500"),
        (f"/history geral {'9' * 5000}", "1 to 500"),
    ],
)
def test_invalid_command_input_raises_a_usage_error_with_a_relevant_hint(line, hint):
    with pytest.raises(UsageError) as caught:
        parse(line)
    assert hint in str(caught.value)
    assert caught.value.status == 2


@pytest.mark.parametrize(
    "line",
    [
        "/login servers",
        f"/login {'a' * 33}",
        "/join a\u0001b",
        '/join "a b"',
        "/publish geral a\u001bb",
        "x" * 4097,
        "a\ud800",
    ],
)
def test_names_and_texts_that_break_a_rule_are_refused_before_they_are_sent(line):
    with pytest.raises(ChatError) as caught:
        parse(line)
    assert caught.value.status == 1


@pytest.mark.parametrize(
    ("pasted", "lines"),
    [
        ("/login ana\n/join geral\noi", ["/login ana", "/join geral", "oi"]),
        ("/publish geral one\ntwo", ["/publish geral one\ntwo"]),
        ("one\n/two", ["one\n/two"]),
        ("oi", ["oi"]),
    ],
)
def test_pasted_text_is_split_into_lines_only_if_several_lines_are_commands(pasted, lines):
    assert separate(pasted) == lines
