"""Replies that another person's server may send, and refusals in the middle of a longer task."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from coreto.client import admin, clocks
from coreto.client.bot import Bot
from coreto.client.chat import NetworkChat
from coreto.client.direct_requests import Answer
from coreto.client.directory import Directory
from coreto.client.errors import ClientError, ProtocolError, RefusedError, TimedOutError
from coreto.client.name_codes import Codes
from coreto.client.paging import Pager
from coreto.client.reference_list import ListedServer, ServerAnswer, find, read_list
from coreto.client.refusals import read_page
from coreto.wire.server_list import ServerList


def pager(reply):
    return Pager(lambda _service, _query: reply, "there")


@pytest.mark.parametrize("messages", [7, ["oi"], [{"seq": "one"}]])
def test_malformed_history_is_a_protocol_error(messages):
    with pytest.raises(ProtocolError, match="there did not send a valid history"):
        pager({"messages": messages}).history({"channel": "geral"}, 10)
    with pytest.raises(ProtocolError, match="there did not send a valid history"):
        read_page("there", SimpleNamespace(topic="geral", direct=False), {"messages": messages})


def test_malformed_conversations_are_a_protocol_error():
    with pytest.raises(ProtocolError, match="there did not send a valid list of conversations"):
        pager({"places": 7}).places({"user": "ana"}, with_omitted=False)


def test_listing_channel_topics_fails_if_the_reply_is_always_partial():
    with pytest.raises(ClientError, match="there"):
        pager({"channels": ["geral"], "partial": True}).channel_details("topics")


def test_malformed_server_list_is_treated_as_empty():
    assert read_list(7) == []


def test_error_for_an_unknown_server_names_the_live_ones():
    with pytest.raises(RefusedError, match=r"rank s9\. Live servers: s1 \(1\)"):
        find([ListedServer("s1", 1, "", coordinator=False)], "s9")


def bot_whose_client_fails(method, error):
    def fail(*_arguments):
        raise error

    methods = dict.fromkeys(("login", "create_channel", "publish"), lambda *_arguments: {}) | {method: fail}
    return Bot(SimpleNamespace(**methods), "bot1", rate=10_000, messages=2)


def test_bot_counts_failed_messages_and_continues():
    bot = bot_whose_client_fails("publish", TimedOutError("late", "unknown"))
    bot.run()
    assert (bot.sent, bot.failed) == (0, 2)


@pytest.mark.parametrize("method", ["login", "create_channel"])
def test_bot_raises_an_error_if_a_startup_request_is_refused(method):
    bot = bot_whose_client_fails(method, RefusedError("closed", "refused", "class_closed"))
    with pytest.raises(RefusedError) as caught:
        bot.run()
    assert (caught.value.rule, bot.sent) == ("class_closed", 0)


def test_name_code_store_accepts_an_empty_user_name():
    codes = Codes()
    codes.keep("", "secret")
    assert (codes.of(""), codes.of("ana")) == ("secret", "")


S1 = ListedServer("s1", 1, "inproc://s1", coordinator=False)


def reply(**data):
    return ServerAnswer(S1, Answer(data, sent_at=0.0, received_at=0.0))


def test_reply_without_a_time_has_no_clock_offset():
    assert reply(timestamp="noon").answer.clock_offset("timestamp") is None


def test_election_request_waits_until_all_servers_report_the_same_coordinator(monkeypatch):
    split = [reply(coordinator="s1", epoch=1), reply(coordinator="s2", epoch=2)]
    rounds = iter([split, [], [reply(coordinator="s2", epoch=2)] * 2])
    monkeypatch.setattr(admin, "ask_each", lambda _context, servers, *_rest: next(rounds) if servers else [])
    outcome = admin.request_election(None, [S1])
    assert (outcome.before, outcome.after) == (None, ("s2", 2))


def test_server_of_another_cluster_at_a_known_address_is_not_listed(monkeypatch):
    theirs = {"cluster": "theirs", "coordinator": "s1", "servers": {"s1": S1.address}}
    ours = ServerList("ours", "s1", {"s1": S1.address})
    directory = Directory(ours)
    monkeypatch.setattr(directory, "_ask_status", lambda *_arguments: [reply(name="s1", rank=1, entrances=theirs)])
    assert (directory.ask_servers(None), directory.latest) == ([], ours)


def test_rate_limit_refusal_is_not_mistaken_for_a_wrong_name_code():
    def refuse(*_arguments, **_data):
        raise RefusedError("slow down", "busy", "too_fast")

    with pytest.raises(RefusedError, match="slow down"):
        NetworkChat.has_code(SimpleNamespace(background=SimpleNamespace(ask=refuse)), "ana", "code")


@pytest.mark.parametrize(
    ("rule", "key", "is_set"),
    [("clock_needs_key", "key", True), ("clock_needs_key", None, False), ("other", "key", False)],
)
def test_setting_a_clock_is_retried_with_the_teacher_key_if_required(monkeypatch, rule, key, is_set):
    def ask_direct(*_arguments, time, key=None, **_options):
        if key is None:
            raise RefusedError("no", "refused", rule)
        return reply(time=time).answer

    monkeypatch.setattr(clocks, "ask_direct", ask_direct)
    with nullcontext() if is_set else pytest.raises(RefusedError):
        assert clocks.set_clock_of(None, [S1], "s1", 7.0, key) == (S1, 7.0)
