"""Replies that another person's server may send, and refusals in the middle of a longer task."""

from types import SimpleNamespace

import pytest

from coreto.client.bot import Bot
from coreto.client.errors import ClientError, ProtocolError, RefusedError, TimedOutError
from coreto.client.name_codes import Codes
from coreto.client.paging import Pager
from coreto.client.reference_list import ListedServer, find, read_list
from coreto.client.refusals import read_page
from coreto.wire.limits import LIST_BYTES_MAX


def pager(reply):
    return Pager(lambda _service, _query: reply, "there")


@pytest.mark.parametrize("messages", [7, ["oi"], [{"seq": "one"}]])
def test_history_of_another_form_is_a_protocol_error(messages):
    with pytest.raises(ProtocolError, match="there did not send a valid history"):
        pager({"messages": messages}).history({"channel": "geral"}, 10)
    with pytest.raises(ProtocolError, match="there did not send a valid history"):
        read_page("there", SimpleNamespace(topic="geral", direct=False), {"messages": messages})


def test_conversations_of_another_form_are_a_protocol_error():
    with pytest.raises(ProtocolError, match="there did not send a valid list of conversations"):
        pager({"places": 7}).places({"user": "ana"}, with_omitted=False)


def test_server_whose_topics_never_fit_is_not_asked_forever():
    with pytest.raises(ClientError, match="there"):
        pager({"channels": ["geral"], "topics": {"geral": "t" * LIST_BYTES_MAX}}).channel_details("topics")


def test_list_of_servers_that_is_no_list_is_empty():
    assert read_list(7) == []


def test_error_for_an_unknown_server_names_the_live_ones():
    with pytest.raises(RefusedError, match=r"rank s9\. Live servers: s1 \(1\)"):
        find([ListedServer("s1", 1, "", coordinator=False)], "s9")


def bot_whose_client_fails(method, error):
    def fail(*_arguments):
        raise error

    methods = dict.fromkeys(("login", "create_channel", "publish"), lambda *_arguments: {}) | {method: fail}
    return Bot(SimpleNamespace(**methods), "bot1", rate=10_000, messages=2)


def test_bot_counts_failed_messages_and_goes_on():
    bot = bot_whose_client_fails("publish", TimedOutError("late", "unknown"))
    bot.run()
    assert (bot.sent, bot.failed) == (0, 2)


@pytest.mark.parametrize("method", ["login", "create_channel"])
def test_bot_that_is_refused_at_its_start_ends_with_the_refusal(method):
    bot = bot_whose_client_fails(method, RefusedError("closed", "refused", "class_closed"))
    with pytest.raises(RefusedError) as caught:
        bot.run()
    assert (caught.value.rule, bot.sent) == ("class_closed", 0)


def test_codes_accept_a_name_that_the_servers_will_refuse():
    codes = Codes()
    codes.keep("", "secret")
    assert (codes.of(""), "secret" in codes, "other" in codes) == ("secret", True, False)
