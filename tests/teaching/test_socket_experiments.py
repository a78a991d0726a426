"""The experiments of the Sockets tab, on real sockets."""

import json
import random

import msgpack
import pytest

from coreto.teaching.lesson_file import read_plan
from coreto.teaching.sockets.run import run_moves
from coreto.texts.user_text import UnreadableError
from tests.support.shipped_lessons import shipped_lessons

pytestmark = pytest.mark.processes

CARDS = {
    f"{lesson.name}-{number}": card
    for lesson in shipped_lessons("en")
    for number, card in enumerate((*lesson.cards, lesson.challenge), 1)
    if card.tab.startswith("sockets")
}
PLAN = (
    "<!-- lesson format 4 -->\n# T\n### C\n```sandbox\nrequest ana s1 Oi\n```\n```check\ngot s1 1\n```\n**Sockets.** R"
)


def seen(trace, name, kind):
    return next((program.seen.get(kind, []) for program in trace.programs if program.name == name), [])


@pytest.mark.parametrize("name", CARDS)
def test_answer_to_each_socket_lesson_question_matches_real_socket_behaviour(name):
    card = CARDS[name]
    trace = run_moves(card.moves)
    claims = [(fact.choice, fact.kind, *fact.value.split()) for fact in card.facts]
    refuted = {choice for choice, kind, who, count in claims if len(seen(trace, who, kind)) != int(count)}
    assert claims
    assert refuted == set(range(len(card.choices))) - {card.answer}


@pytest.mark.parametrize(
    "text", ["oi", 'a "b" \\ <c>', "ação 🎉", "🎉" * 30], ids=["plain", "signs", "accents", "long"]
)
def test_displayed_message_bytes_match_the_real_messagepack_and_json_encodings(text):
    encoded = run_moves([f"request ana s1 {text}"]).encoded
    pieces = [piece for line in encoded.lines for piece in line.pieces]
    raw = bytes.fromhex("".join(piece.head + "".join(own for _letter, own in piece.letters) for piece in pieces))
    written = "".join(line.json for line in encoded.lines).encode()
    message = {"service": "publish", "data": {"user": "ana", "message": text}}
    assert (msgpack.unpackb(raw), json.loads(written)) == (message, message)
    assert (encoded.msgpack_bytes, encoded.json_bytes) == (len(raw), len(written))


@pytest.mark.parametrize("seed", range(4))
def test_random_readers_receive_exactly_what_matches_their_subscriptions(seed):
    chance, moves = random.Random(seed), []
    topics, expected = {"ana": [], "bia": []}, {"ana": [], "bia": []}
    for number in range(20):
        who, topic = chance.choice(list(topics)), chance.choice(["a", "ab", "ba"])
        verb = chance.choice(["subscribe", "subscribe", "publish", "publish", "leave"])
        moves.append(f"{verb} " + {"subscribe": f"{who} {topic}", "leave": who}.get(verb, f"s1 {topic} {number}"))
        if verb != "publish":
            topics[who] = [*topics[who], topic] if verb == "subscribe" else []
        for name, prefixes in topics.items():
            expected[name] += [str(number)] * (verb == "publish" and topic.startswith(tuple(prefixes)))
    trace = run_moves(moves)
    assert {name: seen(trace, name, "got") for name in topics} == expected


@pytest.mark.parametrize("seed", range(4))
def test_socket_experiment_with_random_requests_accounts_for_every_reply(seed):
    target = ("s1", "broker")[seed % 2]
    offered = [f"request {who} {target} x{key}" for who in ("ana", "bia") for key in ("", " id=1")]
    trace = run_moves(random.Random(seed).choices([*offered, "reply s1", "reply s2", "lose s1", "reopen ana"], k=20))
    assert {row.move for row in trace.rows} == set(range(20))
    arrived = sum(len(seen(trace, name, "sent")) - len(seen(trace, name, "lost")) for name in ("s1", "s2"))
    assert arrived == len(seen(trace, "ana", "got") + seen(trace, "bia", "got"))


def test_socket_experiment_commands_are_case_insensitive_except_for_message_text():
    typed = PLAN.replace("request ana s1", "Request  Ana S1").replace("got s1", "Got  S1")
    assert read_plan("a.md", typed).lesson == read_plan("a.md", PLAN).lesson
    assert read_plan("a.md", typed).lesson.cards[0].moves == ("request ana s1 Oi",)


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        ("ana s1", "eva s1", "line 5: a move must look like"),
        ("Oi", "o" * 31, "line 5: .* up to 30 characters"),
        ("Oi", "Oi\nleave ana", "line 6: .* only one of these"),
        ("Oi", "Oi\nrequest ana broker x", "line 6: .* only one of these"),
        ("Oi", "Oi" + "\nreply s1" * 30, "line 35: .* at most 30 moves"),
        ("got s1 1", "stored", "line 8: counts such as .* work only in"),
        ("request ana s1 Oi", "", "line 10: .* need a `sandbox`"),
    ],
    ids=["name", "text", "mixed", "targets", "many", "fact", "empty"],
)
def test_error_in_an_experiment_is_reported_with_its_line(old, new, cause):
    with pytest.raises(UnreadableError, match=cause):
        read_plan("a.md", PLAN.replace(old, new))
