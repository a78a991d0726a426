"""The roles and the checks of a card (`card-models.js`), for five voters `a` to `e` and a learner `z`."""

from itertools import permutations
from pathlib import Path

import msgspec
import pytest

from coreto.core.health.state import ClusterState, Voter
from coreto.teaching.lesson_roles import DEFAULT_SERVERS_BY_ROLE
from coreto.web.timeline.measurement import measurement_of
from tests.support.javascript import JavaScriptFunction

pytestmark = pytest.mark.processes

card_models = JavaScriptFunction(Path(__file__).with_name("card-models.js"), seconds=120)
_close_script = card_models.closing_fixture()


def log(name, durable, commit):
    return {"event": "log_changed", "name": name, "last": durable, "durable": durable, "commit": commit}


def fault(name, target, **fields):
    return {"event": "fault_changed", "fault": name, "target": target, **fields}


def cure(event):
    return "/cure" if event.get("on", True) and event.get("fault") != "fill_disk" else ""


def written(user="ana"):
    """A message gets its ✓ from c, d and e."""
    entries = {"entries": [[1, "e", 9, "publish", user, "geral", 0]]}
    return [report | entries for report in (log("e", 5, 4), log("d", 5, 4), log("c", 5, 4), log("e", 5, 5))]


def after(*events, facts=(), ahead=None, ago=0, voters="abcde", learners="z", ways=(), typed=(), measured=None):
    """Return what the web interface computes after these events, each in a frame of its own. With `measured`, the web
    interface has seen no election."""
    names = [*voters, *learners]
    start = [{"event": "server_listed", "name": name, "rank": rank} for rank, name in enumerate(names, 1)]
    start += [{"event": "members_changed", "voters": list(voters)}, *(log(name, 4, 4) for name in names)]
    if measured is None:
        start += [{"event": "role_changed", "name": voters[-1], "state": "coordinator", "epoch": 1}]
    frames = []
    for time, group in enumerate([start, *([event] for event in events)], 1):
        timed = [event | {"time": time} for event in group]
        told = [
            {"event": event, "words": {}, "cure": cure(event)} for event in timed if event["event"] != "log_changed"
        ]
        reports = [event for event in timed if event["event"] == "log_changed"]
        clocks = {report["name"]: time for report in reports}
        frames.append({"clocks": clocks, "number": time, "time": time, "ways": ways, "told": told, "reports": reports})
    frames[-1 - ago]["ahead"] = ahead
    frames[-1]["measured"] = measured
    return card_models(frames, list(facts), typed)


def test_web_interface_and_file_validation_assign_the_same_roles():
    cast = after(voters=("s1", "s2", "s3"), learners="")["cast"]
    assert cast == {role: list(names) for role, names in DEFAULT_SERVERS_BY_ROLE.items()}


def test_lesson_majority_placeholder_excludes_learners_and_dead_voters():
    cast = after({"event": "role_ended", "name": "d"})["cast"]
    assert {role: "".join(names) for role, names in cast.items()} == {
        "coordinator": "e", "follower": "a", "followers": "abcz", "majority": "bce", "minority": "a",
        "critical": "ce", "voters": "abcde", "servers": "abcez", "down": "d",
    }  # fmt: skip


def test_lesson_role_placeholders_still_resolve_after_a_health_check_timeout():
    state = ClusterState("unknown", "", 1, voters=dict.fromkeys("abcde", Voter("alive")), sides=(tuple("abcde"),))
    elected = {"event": "role_changed", "name": "e", "state": "coordinator", "epoch": 1}
    cast = after(elected, log("e", 4, 4), measured=msgspec.to_builtins(measurement_of(state, 3.0)))["cast"]
    assert (cast["coordinator"], cast["followers"]) == (["e"], list("abcd"))


def test_coordinator_comes_from_a_health_check_if_no_election_was_seen():
    state = ClusterState("working", "c", 7, voters=dict.fromkeys("abcde", Voter("alive")), broker="works")
    state = msgspec.structs.replace(state, has_proxy=True, has_reference=True, sides=(tuple("abcde"),), contact_count=5)
    page = after(measured=msgspec.to_builtins(measurement_of(state, 2.0)))
    assert (page["cast"]["coordinator"], page["health"]["level"]) == (["c"], "healthy")
    assert after(measured=msgspec.to_builtins(measurement_of(ClusterState(), 2.0)))["health"]["level"] == "starting"


def test_voters_connected_only_through_a_learner_do_not_form_a_majority():
    ways = permutations("abcde", 2)
    cuts = [{"event": "fault_changed", "fault": "cut", "source": one, "target": other} for one, other in ways]
    assert after(*cuts)["health"] == {"level": "refused", "count": 1, "all": 5}


def test_unplugged_server_is_not_counted_as_healthy_until_it_reports_again():
    lost = {"event": "server_lost", "name": "a", "reason": "silence"}
    assert after(lost)["health"] == {"level": "degraded", "count": 4, "all": 5}
    report = log("a", 4, 4)
    assert after(lost, report)["health"]["level"] == "degraded", "this may be its farewell"
    assert after(lost, report, report)["health"]["level"] == "healthy"


@pytest.mark.parametrize(("host", "gone"), [("10.0.0.1", ["c"]), ("10.0.0.2", ["a", "c"])])
def test_lesson_treats_a_silent_server_as_already_down_only_if_it_is_remote(host, gone):
    places = [{"event": "timer_set", "name": name, "host": at} for name, at in (("a", host), ("b", "10.0.0.1"))]
    lost = {"event": "server_lost", "name": "a", "reason": "silence"}
    assert after(*places, lost, {"event": "role_ended", "name": "c"})["gone"] == gone


def test_each_lesson_assertion_passes_or_reports_what_happened_instead():
    seen_instead = {
        "stored": "",
        "refused": "stored",
        "waiting": "stored",
        "disks 3": "",
        "disks 4": "disks c d e",
        "has b,e": "",
        "has a,e": "lacks a",
        "lacks a": "",
        "lacks a,b": "has b",
        "coordinator d,e": "",
        "coordinator a,b": "coordinator e",
        "coordinator none": "coordinator e",
        "corrected e": "",
        "corrected a,e": "corrected e",
        "corrected none": "corrected e",
        "ahead +5s": "",
        "ahead 0s": "ahead a",
    }
    writes = [*(log(name, 5, 4) for name in "ezdc"), log("e", 5, 5), log("b", 5, 5)]
    clocks = {"event": "clock_round", "clocks": [{"name": "e", "adjustment": 5}, {"name": "a", "adjustment": 0.002}]}
    seen = after(*writes, clocks, facts=seen_instead, ahead=dict.fromkeys("abcdez", 5.01))["seen"]
    assert dict(zip(seen_instead, seen, strict=True)) == seen_instead


def test_lesson_partition_assertion_ignores_links_to_learners():
    cuts = [{"event": "fault_changed", "fault": "cut", "source": "a", "target": other} for other in "bz"]
    assert [after(cut, facts=["cut"])["seen"] for cut in cuts] == [[""], ["uncut"]]


def test_lesson_clock_skew_assertion_holds_only_after_a_full_sync_interval():
    seconds, asked = [log("a", 4, 4)] * 9, {"facts": ["apart 3s", "apart 4s"], "ahead": {"a": 2.99}}
    assert after(*seconds, ago=7, **asked)["seen"] == ["", "together"]
    assert after(*seconds, ago=4, **asked)["seen"] == ["together", "together"]


def test_lesson_assertions_ignore_the_last_report_of_an_unplugged_server():
    lost = {"event": "server_lost", "name": "e", "reason": "silence"}
    found = after(log("e", 5, 5), lost, facts=["coordinator e", "coordinator none", "believers 1", "has e"])
    assert found["seen"] == ["coordinator", "", "believers", "lacks e"]


def test_silent_remote_server_stops_counting_as_healthy_even_if_the_broker_has_not_noticed():
    timers = [{"event": "timer_set", "name": name, "host": f"10.0.0.{ord(name)}"} for name in "abc"]
    beats = [log(name, 4, 4) for _round in range(8) for name in "bc"]
    three = {"voters": "abc", "learners": "", "ways": [[name, "c", "beat", 1, 0, [], 0] for name in "ab"]}
    assert after(*timers, *beats[:4], **three)["health"]["count"] == 3
    assert after(*timers, *beats, **three)["health"]["count"] == 2
    assert after(*timers, *beats, log("a", 4, 4), **three)["health"]["count"] == 3


KILLED = [fault("kill", "e"), {"event": "role_ended", "name": "e", "reason": "killed"}]
FILLED = [fault("fill_disk", "e"), {"event": "role_ended", "name": "e", "reason": "stays_down"}]
CAUGHT_UP = [log("a", 5, 5), log("b", 5, 5)]
ATTEMPTS = {
    "slow disk that has caught up": ("stored;missing 1", [fault("slow_disk", "a"), *written(), *CAUGHT_UP], []),
    "cut that was healed afterwards": (
        "stored;missing 1",
        [fault("cut", "a", source="e"), *written(), fault("cut", "a", source="e", on=False), *CAUGHT_UP],
        [],
    ),
    "copy that follows a repair": (
        "has a",
        [fault("cut", "a", source="e"), *written(), fault("cut", "a", source="e", on=False), *CAUGHT_UP],
        [],
    ),
    "healthy disks that were the last": ("stored;missing 1", [*written(), *CAUGHT_UP], ["everywhere"]),
    "message of a bot": ("stored", written("bot1"), ["unwritten"]),
    "kill after the message": ("stored;killed 1", [*written(), *KILLED], ["unwritten"]),
    "kill": ("killed 1;alive", KILLED, ["stopped"]),
    "full disk": ("killed 1;alive", FILLED, ["killed"]),
    "right author": ("author caio", written("caio"), []),
    "other author": ("author caio", written(), ["author"]),
}


@pytest.mark.parametrize(("facts", "events", "objections"), ATTEMPTS.values(), ids=ATTEMPTS)
def test_lesson_challenge_is_evaluated_against_journal_events(facts, events, objections):
    assert after(*events, facts=facts.split(";"))["objections"] == objections


def test_restoring_a_lesson_card_reapplies_its_faults_and_heals_all_others():
    asked = [fault("kill", "e"), fault("delay", "b", source="a", amount=0.2, spread=0.05, kind="append")]
    others = [fault("kill", "a"), fault("fill_disk", "b"), fault("pause", "c"), fault("cut", "b", source="d")]
    delay = "/delay a -> b 200ms±50ms --kind append"
    assert after(*asked, *others, typed=["/kill e", "/delay a->b 0.2s±50 --kind append"])["restoring"] == {
        "healthy": ["/kill e", delay],
        "now": ["/heal", "/restart a", "/restart b", "/cure", delay],
    }


def test_lesson_playback_pauses_before_the_next_fault_or_an_unexpected_election():
    elected = {"event": "role_changed", "name": "d", "state": "coordinator", "epoch": 2}
    assert after(*CAUGHT_UP)["held"] == 0
    assert after(*CAUGHT_UP, *KILLED)["held"] == after(*CAUGHT_UP, elected)["held"] == 3.5
    assert after(*CAUGHT_UP, elected, typed=["/drop e d 90%"])["held"] == 0
