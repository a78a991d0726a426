"""A person may type behind pipes, as in the run window of an editor."""

from tests.support.program import END_SECONDS, start
from tests.support.sockets import within


def test_message_is_shown_while_the_prompt_waits_for_the_next_line(cluster, client):
    client.write("channel", channel="geral")
    with start("chat", "--base-port", str(cluster.base_port), "--lang", "en") as chat:

        def shows(text):
            within(END_SECONDS, lambda: next(line for line in chat.stdout if text in line), f"the line with {text}")

        try:
            chat.stdin.write("/login ana\n/join geral\nhere I am\n")
            chat.stdin.flush()
            shows("Published in geral")
            client.write("login", user="bia")
            client.write("publish", user="bia", channel="geral", message="anybody here?")
            shows("anybody here?")
        finally:
            chat.kill()
