"""What `users`, `channels` and `history` answer (protocol.md §2)."""

import pytest

from coreto.wire.limits import ANSWER_BYTES_MAX, FRAME_BYTES_CLIENT, HISTORY_ROWS_DEFAULT
from tests.core.server.chat_server import ChatServer
from tests.support.machines import ROUTE, request


@pytest.fixture
def chat_server():
    return ChatServer()


def texts(answer):
    return [row["message"] for row in answer["messages"]]


def test_names_are_sorted_and_returned_in_pages(chat_server):
    for user in ("caio", "Ana", "duda"):
        chat_server.send("login", user=user)
    assert chat_server.send("users")["users"] == ["Ana", "ana", "bia", "caio", "duda"]
    assert chat_server.send("users", after="ana", limit=2)["users"] == ["bia", "caio"]
    assert chat_server.send("users", after="zeca")["users"] == []


def test_channel_names_are_also_returned_in_a_field_called_users(chat_server):
    """Clients that follow the course text read the names under `users`."""
    chat_server.send("channel", channel="avisos")
    answer = chat_server.send("channels")
    assert answer["channels"] == answer["users"] == ["avisos", "geral"]


def test_answer_to_a_read_contains_the_server_name_and_the_log_index(chat_server):
    answer = chat_server.send("users")
    assert (answer["server"], answer["index"]) == ("a", chat_server.node.chat.applied)


def test_history_contains_all_fields_of_a_message(chat_server):
    chat_server.send("publish", user="ana", channel="geral", message="oi", id="mine")
    (row,) = chat_server.send("history", channel="geral")["messages"]
    assert row.keys() == {"seq", "index", "id", "user", "message", "timestamp", "clock"}
    assert (row["seq"], row["id"], row["user"], row["message"]) == (1, "mine", "ana", "oi")


def test_message_without_an_id_gets_its_log_index_as_id(chat_server):
    stored = chat_server.publish("oi")
    (row,) = chat_server.send("history", channel="geral")["messages"]
    assert row["id"] == stored["id"] == str(row["index"])


def test_history_without_bounds_returns_the_latest_messages(chat_server):
    for number in range(HISTORY_ROWS_DEFAULT + 3):
        chat_server.publish(str(number))
    answer = chat_server.send("history", channel="geral")
    assert texts(answer) == [str(number) for number in range(3, HISTORY_ROWS_DEFAULT + 3)]
    assert answer["more"] is True


@pytest.mark.parametrize(
    ("bounds", "seqs", "more"),
    [
        ({}, [1, 2, 3, 4, 5, 6], False),
        ({"limit": 2}, [5, 6], True),
        ({"after": 0, "limit": 2}, [1, 2], True),
        ({"after": 4, "limit": 2}, [5, 6], False),
        ({"after": 6}, [], False),
        ({"before": 3}, [1, 2], False),
        ({"before": 6, "limit": 2}, [4, 5], True),
        ({"after": 2, "before": 5}, [3, 4], False),
        ({"limit": 6}, [1, 2, 3, 4, 5, 6], False),
    ],
)
def test_history_is_read_in_pages_by_message_number_in_both_directions(chat_server, bounds, seqs, more):
    for number in range(1, 7):
        chat_server.publish(str(number))
    answer = chat_server.send("history", channel="geral", **bounds)
    assert ([row["seq"] for row in answer["messages"]], answer["more"]) == (seqs, more)


def test_direct_messages_can_be_filtered_by_receiver_or_by_conversation(chat_server):
    chat_server.message("ana", "bia", "oi")
    chat_server.send("login", user="caio")
    chat_server.message("caio", "bia", "tudo bem?")
    chat_server.message("bia", "ana", "sim")
    assert texts(chat_server.send("history", user="bia")) == ["oi", "tudo bem?"]
    assert texts(chat_server.send("history", user="ana", peer="bia")) == ["oi", "sim"]
    assert texts(chat_server.send("history", user="bia", peer="ana")) == ["oi", "sim"]
    row = chat_server.send("history", user="bia")["messages"][0]
    assert (row["src"], row["dst"], row["seq"]) == ("ana", "bia", 1)


def test_conversation_is_read_in_pages_by_log_index(chat_server):
    chat_server.message("ana", "bia", "oi")
    first = chat_server.send("history", user="ana", peer="bia")["messages"][0]["index"]
    chat_server.message("bia", "ana", "sim")
    assert texts(chat_server.send("history", user="ana", peer="bia", after=first)) == ["sim"]


@pytest.mark.parametrize("data", [{"channel": "nowhere"}, {"user": "nobody"}])
def test_history_of_an_unknown_name_is_an_error(chat_server, data):
    answer = chat_server.send("history", **data)
    assert (answer["status"], answer["code"]) == ("erro", "refused")


@pytest.mark.parametrize("bounds", [{"after": 0}, {}])
def test_long_history_is_cut_to_one_frame_and_can_be_continued(chat_server, bounds):
    for _ in range(30):
        chat_server.publish("é" * 2048)
    chat_server.ask(request("history", channel="geral", **bounds))
    chat_server.node.wake(chat_server.time.now)
    chat_server.node.on_request(ROUTE, request("history", channel="geral", **bounds), chat_server.time.now)
    chat_server.end_turn()
    raw = chat_server.replies.pop().body
    assert ANSWER_BYTES_MAX * 0.8 < len(raw) < FRAME_BYTES_CLIENT
    answer = chat_server.send("history", channel="geral", **bounds)
    assert answer["more"] is True
    seqs = [row["seq"] for row in answer["messages"]]
    assert seqs == (list(range(1, len(seqs) + 1)) if bounds else list(range(31 - len(seqs), 31)))


def positions(chat_server, *channels):
    """Create the channels, and return what a client that has read nothing sends about them."""
    for channel in channels:
        chat_server.send("channel", channel=channel, user="ana")
    return [
        {"channel": name, "after": 0, "created": chat_server.send("history", channel=name)["created"]}
        for name in channels
    ]


def test_multi_channel_history_returns_only_channels_that_changed(chat_server):
    others = positions(chat_server, "quiet", "busy", "moved", "gone")
    chat_server.publish("oi", "busy")
    chat_server.send("change_channel", user="ana", channel="moved", rename="new")
    chat_server.send("change_channel", user="ana", channel="gone", remove=True)
    chat_server.send("channel", channel="gone")
    others += [{"channel": "busy"}, {"channel": "ana"}]
    quiet, busy, moved, gone, latest, user = chat_server.send("history", channel="geral", others=others)["others"]
    assert (quiet, texts(busy), texts(latest)) == (None, ["oi"], ["oi"])
    assert (moved["renamed"], gone["removed"]) == ("new", True)
    assert user["rule"] == "channel_unknown", "direct messages are read only with `user`, and its code"


@pytest.mark.parametrize(("text", "count"), [("é" * 2048, 5), ("", 200)])
def test_multi_channel_history_shares_one_size_limit_across_all_channels(chat_server, text, count):
    others = positions(chat_server, *"abcd")
    for channel in "abcd" * count:
        chat_server.publish(text or "x", channel)
    pages = chat_server.send("history", channel="geral", limit=500, others=others)["others"]
    rows = [row for page in pages for row in page["messages"]]
    assert 0 < len(rows) <= 500
    assert sum(len(row["message"].encode()) for row in rows) <= ANSWER_BYTES_MAX
    assert [page["more"] for page in pages] == [len(page["messages"]) < count for page in pages]
    assert pages[-1]["messages"] == []


def test_multi_channel_history_reports_no_more_messages_for_a_removed_channel(chat_server):
    others = positions(chat_server, *"abcd", "gone")
    for channel in "abcd" * 5:
        chat_server.publish("é" * 2048, channel)
    chat_server.send("change_channel", user="ana", channel="gone", remove=True)
    *_, crowded_out, gone = chat_server.send("history", channel="geral", others=others)["others"]
    assert (crowded_out["more"], gone["more"]) == (True, False)


@pytest.mark.parametrize("others", ["geral", ["geral"], [{"channel": "geral"}] * 101])
def test_multi_channel_history_refuses_a_malformed_channel_list(chat_server, others):
    assert chat_server.send("history", channel="geral", others=others)["rule"] == "history_others"


def test_history_can_be_read_after_a_restart(chat_server):
    for number in range(700):
        chat_server.publish(str(number))
    chat_server.start()
    chat_server.turn()
    chat_server.turn()
    assert texts(chat_server.send("history", channel="geral", after=0, limit=2)) == ["0", "1"]
