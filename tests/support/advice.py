"""Follows the advice of a message: takes the commands from what the program has really said, and runs them."""

import functools
import re
import shlex
from pathlib import Path
from string import Formatter

from babel.messages.pofile import read_po

from coreto import texts
from coreto.store.server import FILE_NAME
from tests.support.plain import PlainClient
from tests.support.sockets import ending_context
from tests.support.waiting import wait_until

CATALOGUE = Path(texts.__file__).parent / "locale/pt/LC_MESSAGES/coreto.po"
COMMAND = re.compile(r"`coreto ([^`]+)`|(?<=: )coreto ([a-z].*)$")
"""A command stands in backquotes, or at the end of a message after a colon."""
NEED_CONFIRMATION = ("reset", "recover", "erase")
MESSAGES = ["one", "two", "three"]
SECONDS = 60.0


@functools.cache
def messages_with_commands():
    with CATALOGUE.open("rb") as file:
        return [message.id for message in read_po(file) if COMMAND.search(message.id)]


def advised(output, literal, **substitutes):
    """Find a message in `output`, and return its commands as lists of arguments.

    `literal`: a literal that only this message of the catalogue contains. `test_advice_list` looks for these calls.
    `substitutes`: what the reader puts in place of a word in capitals, such as FOLDER.
    """
    (message,) = [candidate for candidate in messages_with_commands() if literal in candidate]
    pattern = "".join(re.escape(text) + (".*?" if field else "") for text, field, *_ in Formatter().parse(message))
    match = re.search(pattern, output)
    assert match, f"not said: {message}\nbut: {output}"
    commands = [shlex.split(quoted or trailing) for quoted, trailing in COMMAND.findall(match[0])]
    return [
        [str(substitutes[word]) if re.fullmatch("[A-Z]+", word) else word for word in command] for command in commands
    ]


def follow(run_cli, command):
    """Run a command that ends by itself, and agree if it asks."""
    finished = run_cli(*command, *(["--yes"] if command[0] in NEED_CONFIRMATION else []))
    assert finished.returncode == 0, finished.stderr
    return finished


def write_messages(broker):
    with ending_context() as context, PlainClient(context, broker) as client:
        client.write("login", user="ana")
        client.write("channel", channel="geral")
        for text in MESSAGES:
            client.write("publish", user="ana", channel="geral", message=text)


def wait_for_messages(address):
    """Wait until a broker or a server shows the acknowledged messages, each once."""
    with ending_context() as context, PlainClient(context, address, SECONDS) as client:

        def are_there():
            return [row["message"] for row in client.ask("history", channel="geral").get("messages", ())] == MESSAGES

        wait_until(are_there, f"the messages are at {address}", SECONDS)


def damage(server):
    """Overwrite the beginning of the file in a server's folder."""
    file = server / FILE_NAME
    file.write_bytes(bytes(4096) + file.read_bytes()[4096:])
