"""The broker gives reads to the servers that answer promptly (replication.md §7)."""

from tests.core.broker.dispatching import READ, opened_broker

NAMES = ("a", "b", "c")


def read(broker, count, slow="", *, is_lost=False):
    """Return who answered each read, and how many copies the slow server got. It answers 0.4 s late."""
    slow_copies = 0
    for _ in range(count):
        broker.request(READ)
        copies = broker.copies()
        for link, number in copies:
            if link != slow:
                broker.answer(link, number, "ok")
        broker.wait(0.4, *NAMES)
        for link, number in copies:
            slow_copies += link == slow
            if link == slow and not is_lost:
                broker.answer(link, number, "ok")
    replies, broker.replies = broker.replies, []
    return [data["from"] for _client, data in replies], slow_copies


def test_broker_probes_a_slow_server_while_faster_ones_answer_the_reads():
    broker = opened_broker(*NAMES)
    assert "b" in read(broker, 6, slow="b")[0]
    answerers, trials = read(broker, 12, slow="b")
    assert (len(answerers), set(answerers), trials) == (12, {"a", "c"}, 6)


def test_recovered_server_gets_reads_again_after_several_fast_probes():
    broker = opened_broker(*NAMES)
    read(broker, 6, slow="b")
    assert read(broker, 12, slow="b", is_lost=True)[1] == 1
    assert "b" not in read(broker, 4)[0]
    assert "b" in read(broker, 8)[0]


def test_server_that_reports_its_own_slowness_gets_reads_only_if_no_other_is_left():
    broker = opened_broker("a", "b")
    broker.ready("b", is_slow=True)
    broker.request(READ)
    broker.request(READ)
    assert {link for link, _number in broker.copies()} == {"a"}
    broker.broken("a")
    assert {link for link, _number in broker.copies()} == {"b"}
