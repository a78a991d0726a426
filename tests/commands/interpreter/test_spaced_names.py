"""A name with spaces needs no quotes, and a message never reaches the wrong one of two similar names."""

import random

import pytest

from coreto.client.errors import TimedOutError
from coreto.commands.errors import ChatError, UsageError
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession, Mode
from coreto.output.results import Done
from tests.commands.conftest import FakeChat

WORDS = ("Bia", "bia", "Souza", "Lima", "José", "Jose", "2")


def prompt_with(*users, is_person=True):
    session = ChatSession(FakeChat(rooms={"geral": []}))
    execute(session, "/login ana")
    execute(session, "/join geral")
    session.mode = Mode.LINE_MODE if is_person else Mode.SCRIPT
    session.chat.people += users  # after the login, so the prompt has not seen them
    return session


def delivered(session):
    return [(message.topic, message.message) for message in (*session.chat.directs, *session.chat.rooms["geral"])]


@pytest.mark.parametrize("text", ["Mraia sua nota foi 3", "oi"])
@pytest.mark.parametrize(("answer", "receiver"), [("1", "Bia"), ("2", "Bia Maria")])
def test_first_name_of_another_user_is_ambiguous_whatever_follows(text, answer, receiver):
    with pytest.raises(UsageError, match='"Bia", "Bia Maria"'):
        execute(prompt_with("Bia", "Bia Maria", is_person=False), f"/message Bia {text}")
    session = prompt_with("Bia", "Bia Maria")
    assert execute(session, f"/message Bia {text}").text.startswith("Who do you mean?")
    for line in (answer, "bom dia", '/message "Bia" com aspas'):
        execute(session, line)
    assert delivered(session) == [(receiver, text), ("Bia", "com aspas"), ("geral", "bom dia")]


@pytest.mark.parametrize("seed", range(20))
def test_direct_message_reaches_the_intended_user_when_names_share_a_prefix(seed):
    chance = random.Random(seed)
    users = sorted({" ".join(chance.choices(WORDS, k=chance.randint(1, 3))) for _ in range(25)})
    for meant in users:
        session = prompt_with(*users)
        text = " ".join([*chance.choices(WORDS, k=chance.randint(0, 2)), "oi"])
        result = execute(session, f"{chance.choice(['/message ', '/dm @'])}{meant} {text}")
        if isinstance(result, Done):
            assert delivered(session) == []
            choices = result.text.removeprefix("Who do you mean? Type ").split(", ")
            (number,) = [choice.split()[0] for choice in choices if choice.partition(" for ")[2] == meant]
            execute(session, number)
        assert delivered(session) == [(meant, text)]


@pytest.mark.parametrize("line", ["/message Bia Souza oi", "/message Bia Souza, oi", '/message "Bia Souza" oi'])
def test_unambiguous_recipient_name_with_spaces_needs_no_confirmation(line):
    session = prompt_with("Bia Souza")
    execute(session, line)
    assert delivered(session) == [("Bia Souza", "oi")]


@pytest.mark.parametrize("line", ["/message Bia Souza", "/message Bia souza oi", "/message Bia  Souza: oi"])
def test_message_with_an_ambiguous_recipient_is_not_sent_until_the_user_chooses(line):
    session = prompt_with("Bia", "Bia Souza")
    assert execute(session, line).text == "Who do you mean? Type 1 for Bia, 2 for Bia Souza, or no to cancel."
    for wrong_answer in ("3", "yes", "the second"):
        with pytest.raises(ChatError, match="Who do you mean"):
            execute(session, wrong_answer)
    assert execute(session, "no").text == "Nothing was sent or changed."
    assert delivered(session) == []


def test_direct_message_is_not_sent_if_fetching_the_user_list_times_out(monkeypatch):
    def time_out():
        raise TimedOutError("No answer.", "silence")

    session = prompt_with("Bia", "Bia Souza")
    monkeypatch.setattr(session.chat, "users", time_out)
    with pytest.raises(TimedOutError):
        execute(session, "/message Bia Souza oi")
    assert delivered(session) == []


def test_history_command_accepts_a_name_with_spaces_followed_by_a_count():
    session = prompt_with("Bia", "Bia Souza")
    for text in ("um", "dois"):
        execute(session, f'/message "Bia Souza" {text}')
    assert [message.message for message in execute(session, "/history @Bia Souza 1").messages] == ["dois"]


@pytest.mark.parametrize("users", [["Bia", "Bia Souza"], ["Bia Souza"]])
def test_script_must_quote_a_name_if_one_with_spaces_fits(users):
    session = prompt_with(*users, is_person=False)
    with pytest.raises(UsageError, match=r'double quotes.*"Bia Souza"'):
        execute(session, "/message Bia Souza oi")
    assert delivered(session) == []


@pytest.mark.parametrize("code", ["kfm7 pqa3 zzt9 wec4", "kfm7pqa3zzt9wec4", "kfm7-pqa3-zzt9-we4", "kfn-pqa-zzt-wec"])
def test_login_without_its_slash_is_published_only_after_confirmation(code):
    session = prompt_with()
    line = f"login ana {code}"
    assert "looks like a login" in execute(session, line).text
    assert session.hides(line)
    assert delivered(session) == []
    execute(session, "yes")
    execute(session, "login is slow today")
    assert delivered(session) == [("geral", line), ("geral", "login is slow today")]


@pytest.mark.parametrize("line", ["/slow", "/help slow"])
def test_first_half_of_a_hyphenated_command_suggests_the_full_command(line):
    with pytest.raises(UsageError, match="Did you mean /slow-disk"):
        execute(prompt_with(), line)
