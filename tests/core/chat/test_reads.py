"""What `users`, `channels` and `history` answer (protocol.md §2)."""

import pytest

from coreto.wire.limits import ANSWER_BYTES_MAX, FRAME_BYTES_CLIENT, HISTORY_ROWS_DEFAULT
from tests.core.server.chatting import Town
from tests.support.machines import ROUTE, request


@pytest.fixture
def town():
    return Town()


def texts(answer):
    return [row["message"] for row in answer["messages"]]


def test_names_are_sorted_and_returned_in_pages(town):
    for user in ("caio", "Ana", "duda"):
        town.tell("login", user=user)
    assert town.tell("users")["users"] == ["Ana", "ana", "bia", "caio", "duda"]
    assert town.tell("users", after="ana", limit=2)["users"] == ["bia", "caio"]
    assert town.tell("users", after="zeca")["users"] == []


def test_channel_names_are_also_returned_in_a_field_called_users(town):
    """Clients that follow the course text read the names under `users`."""
    town.tell("channel", channel="avisos")
    answer = town.tell("channels")
    assert answer["channels"] == answer["users"] == ["avisos", "geral"]


def test_answer_to_a_read_contains_the_server_name_and_the_log_index(town):
    answer = town.tell("users")
    assert (answer["server"], answer["index"]) == ("a", town.node.chat.applied)


def test_history_contains_all_fields_of_a_message(town):
    town.tell("publish", user="ana", channel="geral", message="oi", id="mine")
    (row,) = town.tell("history", channel="geral")["messages"]
    assert row.keys() == {"seq", "index", "id", "user", "message", "timestamp", "clock"}
    assert (row["seq"], row["id"], row["user"], row["message"]) == (1, "mine", "ana", "oi")


def test_message_without_an_id_gets_its_log_index_as_id(town):
    stored = town.publish("oi")
    (row,) = town.tell("history", channel="geral")["messages"]
    assert row["id"] == stored["id"] == str(row["index"])


def test_history_without_bounds_returns_the_latest_messages(town):
    for number in range(HISTORY_ROWS_DEFAULT + 3):
        town.publish(str(number))
    answer = town.tell("history", channel="geral")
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
def test_history_is_read_in_pages_by_message_number_in_both_directions(town, bounds, seqs, more):
    for number in range(1, 7):
        town.publish(str(number))
    answer = town.tell("history", channel="geral", **bounds)
    assert ([row["seq"] for row in answer["messages"]], answer["more"]) == (seqs, more)


def test_direct_messages_can_be_filtered_by_receiver_or_by_conversation(town):
    town.message("ana", "bia", "oi")
    town.tell("login", user="caio")
    town.message("caio", "bia", "tudo bem?")
    town.message("bia", "ana", "sim")
    assert texts(town.tell("history", user="bia")) == ["oi", "tudo bem?"]
    assert texts(town.tell("history", user="ana", peer="bia")) == ["oi", "sim"]
    assert texts(town.tell("history", user="bia", peer="ana")) == ["oi", "sim"]
    row = town.tell("history", user="bia")["messages"][0]
    assert (row["src"], row["dst"], row["seq"]) == ("ana", "bia", 1)


def test_conversation_is_read_in_pages_by_log_index(town):
    town.message("ana", "bia", "oi")
    first = town.tell("history", user="ana", peer="bia")["messages"][0]["index"]
    town.message("bia", "ana", "sim")
    assert texts(town.tell("history", user="ana", peer="bia", after=first)) == ["sim"]


@pytest.mark.parametrize("data", [{"channel": "nowhere"}, {"user": "nobody"}])
def test_history_of_an_unknown_name_is_an_error(town, data):
    answer = town.tell("history", **data)
    assert (answer["status"], answer["code"]) == ("erro", "refused")


@pytest.mark.parametrize("bounds", [{"after": 0}, {}])
def test_long_history_is_cut_to_one_frame_and_can_be_continued(town, bounds):
    for _ in range(30):
        town.publish("é" * 2048)
    town.ask(request("history", channel="geral", **bounds))
    town.node.wake(town.time.now)
    town.node.on_request(ROUTE, request("history", channel="geral", **bounds), town.time.now)
    town.end_turn()
    raw = town.replies.pop().body
    assert ANSWER_BYTES_MAX * 0.8 < len(raw) < FRAME_BYTES_CLIENT
    answer = town.tell("history", channel="geral", **bounds)
    assert answer["more"] is True
    seqs = [row["seq"] for row in answer["messages"]]
    assert seqs == (list(range(1, len(seqs) + 1)) if bounds else list(range(31 - len(seqs), 31)))


def positions(town, *channels):
    """Create the channels, and return what a client that has read nothing sends about them."""
    for channel in channels:
        town.tell("channel", channel=channel, user="ana")
    return [
        {"channel": name, "after": 0, "created": town.tell("history", channel=name)["created"]} for name in channels
    ]


def test_history_includes_other_channels_only_if_they_have_new_messages(town):
    others = positions(town, "quiet", "busy", "moved", "gone")
    town.publish("oi", "busy")
    town.tell("change_channel", user="ana", channel="moved", rename="new")
    town.tell("change_channel", user="ana", channel="gone", remove=True)
    town.tell("channel", channel="gone")
    others += [{"channel": "busy"}, {"channel": "ana"}]
    quiet, busy, moved, gone, latest, user = town.tell("history", channel="geral", others=others)["others"]
    assert (quiet, texts(busy), texts(latest)) == (None, ["oi"], ["oi"])
    assert (moved["renamed"], gone["removed"]) == ("new", True)
    assert user["rule"] == "channel_unknown", "direct messages are read only with `user`, and its code"


@pytest.mark.parametrize(("text", "count"), [("é" * 2048, 5), ("", 200)])
def test_pages_of_other_channels_share_the_limits_of_one_reply(town, text, count):
    others = positions(town, *"abcd")
    for channel in "abcd" * count:
        town.publish(text or "x", channel)
    pages = town.tell("history", channel="geral", limit=500, others=others)["others"]
    rows = [row for page in pages for row in page["messages"]]
    assert 0 < len(rows) <= 500
    assert sum(len(row["message"].encode()) for row in rows) <= ANSWER_BYTES_MAX
    assert [page["more"] for page in pages] == [len(page["messages"]) < count for page in pages]
    assert pages[-1]["messages"] == []


def test_removed_channel_reports_no_more_messages_even_in_a_full_reply(town):
    others = positions(town, *"abcd", "gone")
    for channel in "abcd" * 5:
        town.publish("é" * 2048, channel)
    town.tell("change_channel", user="ana", channel="gone", remove=True)
    *_, crowded_out, gone = town.tell("history", channel="geral", others=others)["others"]
    assert (crowded_out["more"], gone["more"]) == (True, False)


@pytest.mark.parametrize("others", ["geral", ["geral"], [{"channel": "geral"}] * 101])
def test_malformed_list_of_other_channels_is_refused(town, others):
    assert town.tell("history", channel="geral", others=others)["rule"] == "history_others"


def test_history_can_be_read_after_a_restart(town):
    for number in range(700):
        town.publish(str(number))
    town.start()
    town.turn()
    town.turn()
    assert texts(town.tell("history", channel="geral", after=0, limit=2)) == ["0", "1"]
