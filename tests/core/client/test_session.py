"""The session of our client: a request takes effect at most once (replication.md §7, "The client key")."""

import itertools
from random import Random

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from coreto.core.client.round_trips import RoundTrips
from coreto.core.client.session import ATTEMPTS_MAX, RETRY_PAUSE, RequestResult, Session
from coreto.core.settings import DEFAULTS

NOW = 50.0
OK = {"status": "sucesso", "index": 7}
FINAL = ["ok", "refused", "bad_request"]


def made():
    numbers = itertools.count(1)
    return Session(lambda: f"id {next(numbers)}", DEFAULTS)


@pytest.fixture
def session():
    return made()


def write(session, now=NOW):
    return session.submit("publish", {"user": "ana", "channel": "geral", "message": "oi"}, now)


def ids(session):
    return [attempt.data.get("id", "") for attempt in session.take()]


def failure(code):
    return {"status": "erro", "code": code}


def ended(session):
    return [(end.number, end.code) for end in session.ended()]


def test_each_write_has_a_unique_id_and_reads_have_none(session):
    write(session)
    write(session)
    session.submit("users", {}, NOW)
    assert ids(session) == ["id 1", "id 2", ""]


def test_request_id_given_by_the_caller_is_kept(session):
    session.submit("login", {"user": "ana", "id": "mine"}, NOW)
    assert ids(session) == ["mine"]


def test_every_attempt_has_the_same_request_id(session):
    write(session)
    for moment in (0.0, DEFAULTS.client_attempt, 2 * DEFAULTS.client_attempt):
        session.tick(NOW + moment)
        assert ids(session) == ["id 1"]


@pytest.mark.parametrize("code", FINAL)
def test_definite_answer_ends_a_request(session, code):
    number = write(session)
    (attempt,) = session.take()
    session.on_answer(attempt.token, OK if code == "ok" else failure(code), NOW)
    assert ended(session) == [(number, code)]


@pytest.mark.parametrize("code", ["no_coordinator", "overloaded", "unknown"])
def test_request_that_failed_temporarily_is_repeated_after_a_pause(session, code):
    write(session)
    (attempt,) = session.take()
    session.on_answer(attempt.token, failure(code), NOW)
    assert session.ended() == []
    assert session.deadline() == NOW + RETRY_PAUSE
    session.tick(NOW + RETRY_PAUSE)
    assert ids(session) == ["id 1"]


def test_request_refused_for_lack_of_a_quorum_is_not_retried(session):
    number = write(session)
    (attempt,) = session.take()
    session.on_answer(attempt.token, failure("no_quorum"), NOW)
    assert ended(session) == [(number, "no_quorum")]


def test_outcome_stays_unknown_if_a_later_attempt_fails(session):
    """§7: a failure is definite only if every attempt definitely failed."""
    number = write(session)
    (attempt,) = session.take()
    session.on_answer(attempt.token, failure("unknown"), NOW)
    session.tick(NOW + 1)
    (attempt,) = session.take()
    session.on_answer(attempt.token, failure("no_quorum"), NOW + 1)
    assert session.ended() == []
    session.tick(NOW + DEFAULTS.client_deadline)
    assert ended(session) == [(number, "unknown")]


def test_outcome_is_unknown_if_the_time_limit_passes_during_a_retry(session):
    """The failure of an earlier attempt says nothing about the latest one, which may be in the log."""
    number = write(session)
    late = NOW + DEFAULTS.client_deadline - 2 * RETRY_PAUSE
    (first,) = session.take()
    session.on_answer(first.token, failure("no_coordinator"), late)
    session.tick(late + RETRY_PAUSE)
    assert len(session.take()) == 1
    session.tick(NOW + DEFAULTS.client_deadline)
    assert ended(session) == [(number, "unknown")]


def test_success_after_an_unknown_outcome_is_reported_as_success(session):
    number = write(session)
    (attempt,) = session.take()
    session.on_answer(attempt.token, failure("unknown"), NOW)
    session.tick(NOW + 1)
    session.on_answer(attempt.token, OK, NOW + 1)
    assert ended(session) == [(number, "ok")]


def test_client_ignores_a_refusal_of_an_earlier_attempt_while_a_retry_is_pending(session):
    """The newest attempt may still be executed: for example if the user logged in after the refusal."""
    number = write(session)
    (first,) = session.take()
    session.tick(NOW + DEFAULTS.client_attempt)
    (second,) = session.take()
    session.on_answer(first.token, failure("refused"), NOW + DEFAULTS.client_attempt)
    assert session.ended() == []
    session.on_answer(second.token, OK, NOW + DEFAULTS.client_attempt)
    assert ended(session) == [(number, "ok")]


def test_unanswered_request_times_out(session):
    number = write(session)
    session.tick(NOW + DEFAULTS.client_deadline)
    assert ended(session) == [(number, "silence")]


def test_open_requests_are_repeated_immediately_with_the_same_ids_after_a_disconnect(session):
    write(session)
    write(session)
    assert ids(session) == ["id 1", "id 2"]
    session.on_disconnected(NOW + 1)
    session.tick(NOW + 1)
    assert ids(session) == ["id 1", "id 2"]


@pytest.mark.parametrize(
    ("has_coreto_servers", "code", "is_repeated"),
    [(True, "", True), (None, "", True), (None, "unknown", True), (False, "", False), (False, "unknown", False)],
)
def test_write_is_repeated_only_if_the_servers_deduplicate(has_coreto_servers, code, is_repeated):
    session = Session(str, DEFAULTS, has_coreto_servers=lambda: has_coreto_servers)
    write(session)
    session.submit("login", {}, NOW)
    attempt, _login = session.take()
    if code:
        session.on_answer(attempt.token, failure(code), NOW)
    session.on_disconnected(NOW)
    session.tick(NOW + DEFAULTS.client_attempt)
    repeats = [("publish", True)] * is_repeated + [("login", False)]
    assert [(attempt.service, attempt.is_repeated_write) for attempt in session.take()] == repeats


def test_answer_to_a_finished_request_is_ignored(session):
    number = write(session)
    (attempt,) = session.take()
    session.on_answer(attempt.token, OK, NOW)
    session.on_answer(attempt.token, failure("refused"), NOW)
    assert ended(session) == [(number, "ok")]


def test_idle_client_session_schedules_no_timer(session):
    assert session.deadline() == float("inf")


codes = st.sampled_from(["ok", "refused", "no_quorum", "no_coordinator", "overloaded", "unknown", "bad_request"])
steps = st.lists(
    st.one_of(
        st.tuples(st.just("write"), st.just("")),
        st.tuples(st.just("answer"), codes),
        st.tuples(st.just("wait"), st.just("")),
        st.tuples(st.just("wait long"), st.just("")),
        st.tuples(st.just("break"), st.just("")),
    ),
    max_size=40,
)


@given(steps, st.randoms(use_true_random=False))
@example([("write", ""), ("answer", "no_coordinator"), ("wait long", "")], Random(1))
def test_request_gets_one_outcome_and_is_reported_as_failed_only_if_that_is_certain(given_steps, random):
    """A failure is called definite only if no attempt had an unknown outcome."""
    session, now = made(), NOW
    sent: dict[int, list[str]] = {}
    waiting: list[int] = []
    submitted, results = [], []
    for step, code in [*given_steps, *[("wait", "")] * 40]:
        if step == "write":
            submitted.append(write(session, now))
        elif step == "answer" and waiting:
            token = waiting.pop(random.randrange(len(waiting)))
            codes_of = sent[token // ATTEMPTS_MAX]
            codes_of.remove("open")
            codes_of.append(code)
            session.on_answer(token, {**OK} if code == "ok" else {**failure(code), "index": 3}, now)
        elif step in ("wait", "wait long"):
            now += 1.0 if step == "wait" else DEFAULTS.client_deadline - 0.5
            session.tick(now)
        elif step == "break":
            session.on_disconnected(now)
        for attempt in session.take():
            sent.setdefault(attempt.token // ATTEMPTS_MAX, []).append("open")
            waiting.append(attempt.token)
        for end in session.ended():
            results.append(end.number)
            if end.code in ("no_quorum", "no_coordinator", "overloaded"):
                assert not {"open", "unknown"} & set(sent[end.number]), (end, sent)
    assert sorted(results) == submitted


def test_forbidden_write_after_a_lost_attempt_has_an_unknown_outcome():
    """The lost attempt may still arrive, when the class is open again."""
    forbidden = {"status": "erro", "code": "refused", "rule": "class_closed"}
    for is_lost, code in ((False, "refused"), (True, "unknown")):
        session = Session(lambda: "id", DEFAULTS)
        session.submit("publish", {}, 0.0)
        if is_lost:
            session.take()
            session.on_disconnected(1.0)
            session.tick(1.0)
        session.on_answer(session.take()[-1].token, forbidden, 1.0)
        assert [ended.code for ended in session.ended()] == [code]


# Endpoints.


@pytest.mark.parametrize(
    ("first", "second", "result"), [(False, False, "refused"), (True, False, "unknown"), (False, True, "unknown")]
)
def test_refused_retry_has_an_unknown_outcome_if_the_lost_attempt_could_still_commit(session, first, second, result):
    number = write(session)
    session.take(is_direct=first)
    session.on_disconnected(NOW)
    session.tick(NOW)
    (attempt,) = session.take(is_direct=second)
    session.on_answer(attempt.token, failure("refused") | {"index": 9}, NOW, is_direct=second)
    assert ended(session) == [(number, result)]


def test_request_queued_while_disconnected_is_sent_once_and_gets_a_definite_outcome(session):
    number = write(session)
    session.tick(NOW + DEFAULTS.client_attempt)
    session.on_disconnected(NOW + DEFAULTS.client_attempt)
    assert session.is_idle
    (attempt,) = session.take(is_direct=True)
    assert not session.is_idle
    session.on_answer(attempt.token, failure("refused") | {"index": 9}, NOW, is_direct=True)
    assert ended(session) == [(number, "refused")]


def test_request_that_has_ended_is_not_sent(session):
    write(session)
    session.tick(NOW + DEFAULTS.client_deadline)
    assert session.take() == []


def test_reads_are_linearizable_until_the_broker_catches_up_with_a_server(session):
    def level(index, *, is_direct=False, **asked):
        session.submit("users", asked, NOW)
        (attempt,) = session.take(is_direct=is_direct)
        session.on_answer(attempt.token, {"index": index}, NOW, is_direct=is_direct)
        return attempt.data.get("level")

    assert level(5) is None
    assert level(8, is_direct=True, min_index=2) == "linear"
    assert level(6, level="local") == "local"
    assert level(8) == "linear"
    assert level(8) is None


def test_client_session_sends_a_request_and_completes_it_with_the_reply(session):
    number = write(session)
    (attempt,) = session.take()
    assert (attempt.service, session.deadline()) == ("publish", NOW + DEFAULTS.client_attempt)
    session.on_answer(attempt.token, OK, NOW)
    assert session.ended() == [RequestResult(number, "publish", "ok", OK)]


@pytest.mark.parametrize(("way", "level"), [({}, None), ({"is_direct": True}, "linear")])
def test_read_through_the_broker_is_linearizable_after_a_write_that_bypassed_it(session, way, level):
    write(session)
    session.on_answer(session.take(**way)[0].token, {"index": 1}, NOW, **way)
    session.submit("users", {}, NOW)
    assert session.take()[0].data.get("level") == level


@pytest.mark.parametrize(
    ("reply", "result"), [({"status": "erro"}, "refused"), (failure("overloaded") | {"final": True}, "overloaded")]
)
def test_error_reply_that_is_final_or_has_no_error_code_is_not_retried(session, reply, result):
    number = write(session)
    session.on_answer(session.take()[0].token, reply, NOW)
    assert ended(session) == [(number, result)]


@pytest.mark.parametrize("more", [{"index": 9, "rule": "channel_unknown"}, {}])
def test_refusal_through_the_broker_is_definite_after_a_lost_attempt(session, more):
    number = write(session)
    session.take()
    session.on_disconnected(NOW)
    session.tick(NOW)
    session.on_answer(session.take()[0].token, failure("refused") | more, NOW)
    assert ended(session) == [(number, "refused")]


@pytest.mark.parametrize(("service", "is_sent_again"), [("login", False), ("users", True)])
def test_request_with_no_possible_effect_reports_its_last_error_on_timeout(session, service, is_sent_again):
    number = session.submit(service, {}, NOW)
    session.on_answer(session.take()[0].token, failure("overloaded"), NOW)
    assert session.is_idle
    if is_sent_again:
        session.tick(NOW + RETRY_PAUSE)
        assert session.take()
    session.tick(NOW + DEFAULTS.client_deadline)
    assert ended(session) == [(number, "overloaded")]


def test_slow_network_prolongs_each_attempt_and_the_time_limit():
    trips = RoundTrips()
    trips.add(0.5)
    session = Session(lambda: "id", DEFAULTS, trips)
    write(session)
    assert session.deadline() == NOW + DEFAULTS.client_attempt + 0.5
    while not session.ended():
        now = session.deadline()
        session.tick(now)
    assert now == NOW + DEFAULTS.client_deadline + trips.allowance


def test_client_session_timer_is_set_to_the_earliest_request_timeout(session):
    write(session)
    write(session, NOW + 1)
    assert session.deadline() == NOW + DEFAULTS.client_attempt


def test_refused_clients_retry_with_jitter_and_backoff():
    def pauses(seed):
        session, now = Session(str, DEFAULTS, random=Random(seed)), NOW
        session.submit("users", {}, now)
        for _ in range(5):
            (attempt,) = session.take()
            session.on_answer(attempt.token, failure("overloaded"), now)
            yield session.deadline() - now
            now = session.deadline()
            session.tick(now)

    rounds = list(zip(*map(pauses, range(100)), strict=True))
    assert [sum(waits) / 100 for waits in rounds] == pytest.approx([0.2, 0.4, 0.8, 1.6, 1.6], rel=0.1)
    assert all(max(waits) > 2 * min(waits) for waits in rounds)


@pytest.mark.parametrize(("reply", "code"), [(OK, "ok"), (failure("no_coordinator"), "no_coordinator")])
def test_replaced_read_is_not_sent_again_but_still_gets_a_result(session, reply, code):
    number = session.submit("users", {}, NOW)
    (attempt,) = session.take()
    session.stop_retrying(number)
    assert session.is_idle
    session.on_answer(attempt.token, reply, NOW + 1)
    session.on_disconnected(NOW + 1)
    session.tick(NOW + 2)
    assert session.take() == []
    session.tick(NOW + DEFAULTS.client_deadline)
    assert ended(session) == [(number, code)]
