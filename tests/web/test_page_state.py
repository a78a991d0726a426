"""The state of a cluster that the web interface computes (`files/model`), compared with the journal."""

import itertools
from pathlib import Path

import msgspec
import pytest

from coreto.commands.cluster.health import verdict_of
from coreto.commands.cluster.state import view_of
from coreto.core.health.assess import assess
from coreto.core.health.observations import Processes
from coreto.faults.active import FaultsInForce
from coreto.journal.election_events import Promised, RoleChanged
from coreto.journal.events import Explained, FaultChanged, RoleEnded, RoleStarted, ServerLost
from coreto.journal.traffic_events import Applied, LogChanged, LoggedEntry
from coreto.texts import LANGUAGES, speaking
from coreto.web.timeline.frames import frames_of_journal, with_own_times
from coreto.web.timeline.measurement import measurement_of
from tests.support.explanations import why_coordinator
from tests.support.javascript import JavaScriptFunction
from tests.support.journals import real
from tests.support.observations import observed
from tests.support.tabs import scripted

pytestmark = pytest.mark.processes

fold = JavaScriptFunction(Path(__file__).with_name("fold.js"), seconds=60)
_close_script = fold.closing_fixture()


def folded(events, measured=None, later=()):
    """What the web interface shows after all of these events, then the result of a check, and then later events."""
    *frames, last_frame = frames_of_journal(with_own_times(events))
    frames.append(msgspec.structs.replace(last_frame, measured=measured))
    for frame in frames_of_journal(with_own_times(later)) if later else ():
        frames.append(msgspec.structs.replace(frame, number=frames[-1].number + 1))
    return fold(frames)


@pytest.fixture(scope="module", params=["kill-3.jsonl", "kill-5.jsonl"])
def journal(request):
    """A coordinator was killed, and a new coordinator was elected."""
    return real(request.param)


@pytest.fixture(scope="module")
def shown(journal):
    return folded(journal)


def test_web_interface_shows_the_coordinator_from_the_journal(journal, shown):
    last = [event for event in journal if isinstance(event, RoleChanged) and event.state == "coordinator"][-1]
    assert (shown["coordinator"], shown["epoch"]) == (last.name, last.epoch)
    assert all(last.name in sentence for sentence in shown["headline"].values())


def test_web_interface_shows_stopped_servers_and_the_number_of_running_ones(journal, shown):
    down = {event.name for event in journal if isinstance(event, RoleEnded)}
    assert {name for name, life in shown["lives"].items() if life == "down"} == down
    voters = len(shown["lives"])
    assert shown["quorum"] == {"voters": voters, "together": voters - len(down), "enough": True}


def test_web_interface_shows_the_latest_clocks_and_log_indexes(journal, shown):
    for name, clock in shown["clocks"].items():
        assert clock == max(event.clock for event in journal if event.lane == name)
    applied = [event for event in journal if isinstance(event, Applied)]
    for name in {event.name for event in applied}:
        last = max(event.first + len(event.entries) - 1 for event in applied if event.name == name)
        assert shown["commits"][name] == last


def test_web_interface_explains_an_election_with_the_same_events_as_the_why_command(journal, shown):
    chain = why_coordinator(with_own_times(journal))[1]
    assert shown["story"]["events"] == [[event.__struct_config__.tag, event.time] for event in chain]
    assert shown["story"]["events"][0][0] in ("fault_changed", "role_ended")


def test_state_at_a_given_time_is_the_same_after_playing_forwards_or_backwards(shown):
    assert shown["sameBackwards"]


def test_web_interface_shows_that_no_side_of_a_partition_has_a_majority():
    names = ["s1", "s2", "s3"]
    states = dict(zip(names, ("follower", "follower", "coordinator"), strict=True))
    roles = [
        RoleChanged(role="server", lane=name, name=name, state=state, epoch=1, reason="", time=1.0)
        for name, state in states.items()
    ]
    cuts = [
        FaultChanged(role="cluster", lane="cluster", fault="cut", source=one, target=other, time=2.0)
        for one in names
        for other in names
        if one != other
    ]
    page = folded([*roles, *cuts])
    assert page["quorum"] == {"voters": 3, "together": 1, "enough": False}
    assert page["health"] == "refused"
    assert page["faults"] == ["cut"] * 3


def test_chat_status_is_unknown_if_the_journal_covers_only_one_server():
    events, _stage = scripted(3)
    page = folded([event for event in events if event.lane == "s3"])
    assert page["headline"]["en"] == "The chat's status is unknown. s3 is the coordinator."
    assert (page["health"], page["quorum"]["together"]) == ("unknown", None)


def reign(name, epoch, time):
    event = RoleChanged(role="server", lane=name, name=name, state="coordinator", epoch=epoch, reason="", time=time)
    others = {"s1", "s2", "s3"} - {name}
    return [event, *[msgspec.structs.replace(event, lane=one, name=one, state="follower") for one in sorted(others)]]


def fault(code, target, time, source=""):
    return FaultChanged(role="cluster", lane="cluster", fault=code, source=source, target=target, time=time)


@pytest.mark.parametrize(
    ("events", "headline"),
    [
        ([], "the chat works: 3 of 3"),
        ([fault("kill", "broker", 2.0)], "only for coreto's own clients"),
        ([fault("pause", "broker", 2.0)], "only for coreto's own clients"),
        ([fault("cut", name, 2.0, source="broker") for name in ("s1", "s2", "s3")], "only for coreto's own clients"),
        ([fault("cut", "broker", 2.0, source="clients")], "only for coreto's own clients"),
        ([fault("cut", "s1", 2.0, source="broker")], "the chat works: 3 of 3"),
        ([fault("cut", "s3", 2.0, source="broker")], "through the broker are failing"),
        ([fault("pause", "s3", 2.0)], "the chat is on hold"),
        ([fault("cut", name, 2.0, source="s3") for name in ("s1", "s2")], "the chat is on hold"),
        ([fault("kill", "s1", 2.0), fault("kill", "s2", 2.0)], "the chat has stopped: no quorum"),
        ([Explained(role="cluster", title="valid", verdict="valid", time=2.0)], "its cluster has stopped"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_headline_says_what_would_happen_to_a_new_message(events, headline):
    assert headline in folded([*reign("s3", 1, 1.0), *events])["headline"]["en"].lower()


@pytest.mark.parametrize(
    ("condition", "seen", "health", "headline"),
    [
        ({}, {}, "healthy", "It can survive losing any one of them. s3 is the coordinator."),
        ({"cut_off": ["s1"]}, {}, "degraded", "One more failure could stop it. s3 is the coordinator. s1 is cut off."),
        (
            {"alive": ["s2", "s3"]},
            {},
            "degraded",
            "One more failure will stop it. s3 is the coordinator. s1 is not responding.",
        ),
        ({"reaches_proxy": False}, {}, "degraded", "The proxy is cut off from s1, s2, s3:"),
        ({}, {"listed": ("s1", "s3")}, "degraded", "The reference is cut off from s2:"),
        ({}, {"has_proxy": False}, "degraded", "The proxy is not responding:"),
        ({}, {"listed": None}, "degraded", "The reference is not responding:"),
        ({}, {"broker": "silent"}, "unsent", "own clients. s3 is the coordinator. The broker is not responding."),
        ({}, {"confirmation": None}, "unknown", "Too few servers responded in time to form a majority."),
    ],
)
def test_status_headline_reflects_a_health_check_even_without_new_events(condition, seen, health, headline):
    state = assess(msgspec.structs.replace(observed(**condition), **seen))
    shown = folded(reign("s3", 1, 1.0), measurement_of(state, time=5.0))
    assert shown["health"] == health
    assert headline in shown["headline"]["en"]
    assert ("s3 is the coordinator" in shown["headline"]["en"]) == (health != "unknown")


@pytest.mark.parametrize(("stopped", "may_work"), [((), True), (("s2",), False)])
def test_headline_says_an_unreachable_majority_may_still_be_working_unless_it_was_killed(stopped, may_work):
    seen = observed(["s1"], no_quorum=True)
    state = assess(seen, Processes(seen.began_at + 1, dict.fromkeys(stopped, "killed")))
    headline = folded(reign("s3", 1, 1.0), measurement_of(state, time=5.0))["headline"]
    assert ("the others may still be storing" in headline["en"]) == may_work
    assert ("O chat parou aqui" in headline["pt"]) == may_work


@pytest.mark.parametrize(
    ("faults", "report"),
    [
        ([], {}),
        ([fault("kill", "s1", 2.0)], {"states": {"s1": "killed"}}),
        ([fault("kill", "s3", 2.0)], {"states": {"s3": "killed"}}),
        ([fault("kill", name, 2.0) for name in ("s1", "s2")], {"states": {"s1": "killed", "s2": "killed"}}),
        ([fault("kill", "broker", 2.0)], {"states": {"broker": "killed"}}),
        ([fault("kill", "proxy", 2.0)], {"states": {"proxy": "killed"}}),
        ([fault("cut", "proxy", 2.0, "s3")], {"states": {"s3": "running"}, "cuts": (("s3", "proxy"),)}),
        ([fault("cut", "s3", 2.0, "broker")], {"states": {}, "cuts": (("broker", "s3"),)}),
    ],
)
def test_status_line_is_shown_with_and_without_a_health_check(faults, report):
    seen = observed(reaches_proxy=("s3", "proxy") not in report.get("cuts", ()))  # a server reports this cut itself
    state = assess(seen, Processes(0.0, position=1, **({"states": {}} | report)))
    events = [*reign("s3", 1, 1.0), *faults]
    checked, recorded = folded(events, measurement_of(state, time=5.0)), folded(events)
    for language in LANGUAGES:
        with speaking(language):
            verdict = verdict_of(view_of(state))
        assert len(verdict.line) <= 60
        assert checked["headline"][language].startswith(f"{verdict.line} {verdict.margin}".strip())
        assert checked["headline"][language].endswith(" ".join(verdict.details))
        assert recorded["headline"][language].startswith(verdict.line)


def test_health_check_overrides_state_inferred_from_events():
    """The events that end these faults were missed."""
    events = [*reign("s2", 1, 1.0), fault("pause", "s2", 2.0), fault("kill", "s1", 2.0), fault("cut", "s3", 2.0, "s1")]
    shown = folded(events, measurement_of(assess(observed()), 5.0, FaultsInForce((), ())))
    assert (shown["health"], shown["coordinator"], shown["faults"], shown["lasting"]) == ("healthy", "s3", [], [])
    assert set(shown["lives"].values()) == {"up"}


@pytest.mark.parametrize(
    ("condition", "seen", "later", "headline"),
    [
        ({"cut_off": ["s2"]}, {}, [fault("pause", "s3", 6.0)], "The chat is on hold"),
        ({"cut_off": ["s2"]}, {}, [fault("kill", "s1", 6.0)], "The chat has stopped"),
        ({"cut_off": ["s2"]}, {}, [fault("skew", "s1", 6.0)], "The chat works: 2 of 3"),
        ({}, {}, [fault("cut", "s2", 6.0, "s3")], "The chat works: 2 of 3"),
        ({}, {}, [fault("kill", "broker", 6.0), fault("kill", "s3", 6.0)], "The chat is on hold"),
        ({}, {}, [ServerLost(role="broker", name="s3", reason="silence", time=6.0)], "The chat works: 3 of 3"),
        (
            {},
            {},
            [fault("restart", "s3", 6.0), RoleStarted(role="cluster", name="s3", time=6.1)],
            "The chat is on hold",
        ),
        ({}, {"confirmation": None}, [fault("skew", "s1", 6.0)], "The chat's status is unknown"),
        ({}, {"broker": "stranded"}, [fault("skew", "s1", 6.0)], "The chat works only for"),
        ({}, {"broker": "refuses"}, [fault("skew", "s1", 6.0)], "Messages sent through the broker are failing"),
    ],
)
def test_status_headline_combines_the_last_health_check_with_later_events(condition, seen, later, headline):
    state = assess(msgspec.structs.replace(observed(**condition), **seen))
    shown = folded(reign("s3", 1, 1.0), measurement_of(state, time=5.0), later)
    assert shown["headline"]["en"].startswith(headline)


@pytest.mark.parametrize(("share", "promised"), [(1.0, ["s2", "s1"]), (0.3, ["s2", "s1", "s3"])])
def test_election_view_does_not_count_a_promise_sent_over_a_fully_lossy_link(share, promised):
    loss = msgspec.structs.replace(fault("drop", "s2", 2.0, "s3"), amount=share)
    promises = [
        Promised(role="server", name=name, candidate="s2", epoch=2, epoch_id="b", time=3.0) for name in ("s1", "s3")
    ]
    assert folded([*reign("s3", 1, 1.0), loss, *promises])["promised"] == promised


def test_health_check_during_an_election_does_not_reset_the_proposed_epoch():
    proposal = msgspec.structs.replace(reign("s3", 5, 2.0)[0], state="establishing")
    check = measurement_of(assess(observed(has_coordinator=False)), 5.0)
    check.roles["s3"] = msgspec.structs.replace(check.roles["s3"], part="establishing")
    assert folded([*reign("s3", 4, 1.0), proposal], check)["epochs"] == {"s1": 4, "s2": 4, "s3": 5}


def test_restart_clears_a_pause_fault_when_replaying_a_journal():
    started = RoleStarted(role="cluster", lane="cluster", name="s2", time=3.0)
    shown = folded([*reign("s3", 1, 1.0), fault("pause", "s2", 2.0), started])
    assert (shown["health"], shown["faults"], shown["lasting"]) == ("healthy", [], [])


def test_removed_server_is_not_shown_as_a_fault_on_the_timeline():
    removed = RoleEnded(role="cluster", lane="cluster", name="s2", reason="removed", time=3.0)
    assert folded([*reign("s3", 1, 1.0), removed])["lasting"] == []


def test_committed_entry_is_shown_on_a_majority_even_before_all_servers_report_it():
    entries = (LoggedEntry(1, "s3", 7, "publish", "ana", "geral"),)
    report = LogChanged(role="server", lane="s1", name="s1", last=1, durable=1, commit=1, entries=entries, time=2.0)
    assert folded([*reign("s3", 1, 1.0), report])["firstEntry"] == {"verdict": "committed", "count": 2, "isLeast": True}


def test_election_panel_follows_the_coordinator_at_the_current_playback_time():
    kills = [fault("kill", "s3", 10.0), fault("kill", "s2", 30.0)]
    shown = folded([*reign("s3", 1, 1.0), kills[0], *reign("s2", 2, 12.0), kills[1], *reign("s1", 3, 32.0)])
    assert [name for name, _ in itertools.groupby(shown["elected"])] == ["s3", "s2", "s1"]


def test_election_after_a_lost_majority_begins_when_the_coordinator_steps_down():
    stepped_down = msgspec.structs.replace(reign("s3", 1, 20.0)[0], state="follower", reason="no_quorum")
    kills = [fault("kill", name, 18.0) for name in ("s1", "s2")]
    events = [*reign("s3", 1, 1.0), *kills, stepped_down]
    assert folded(events)["story"] == {"winner": "", "events": [["role_changed", 20.0]]}
    assert folded([*events, *reign("s2", 2, 26.0)])["story"]["events"][0] == ["role_changed", 20.0]


@pytest.mark.parametrize(("meanwhile", "refusal"), [(["s1"], 10.0), (["s1", "s2", "s3"], 0)], ids=["same", "new"])
def test_refused_message_from_an_earlier_outage_is_not_shown_in_a_later_one(meanwhile, refusal):
    (first,) = frames_of_journal(with_own_times(reign("s3", 1, 1.0)))

    def checked(time, answering, refused=0.0):
        check = measurement_of(assess(observed(answering, no_quorum=len(answering) == 1)), time)
        return msgspec.structs.replace(first, number=int(time), time=time, told=[], measured=check, refused=refused)

    frames = [first, checked(10.0, ["s1"], refused=10.0), checked(20.0, meanwhile), checked(30.0, ["s1"])]
    assert fold(frames)["refusal"] == refusal


def test_killed_nats_server_is_not_shown_as_a_server_of_the_chat():
    server = RoleChanged(role="server", lane="s1", name="s1", state="coordinator", epoch=1, reason="", time=1.0)
    killed = FaultChanged(role="cluster", lane="cluster", fault="kill", target="n1", time=2.0)
    assert folded([server, killed])["lives"] == {"s1": "up"}


@pytest.mark.parametrize(("earlier_check_time", "since"), [(None, 0), (98.0, 100.0), (5.0, 0)])
def test_silent_since_time_is_shown_only_if_a_recent_health_check_reached_the_server(earlier_check_time, since):
    (frame,) = frames_of_journal(with_own_times(reign("s3", 1, 1.0)))
    earlier = earlier_check_time and measurement_of(assess(observed()), earlier_check_time)
    later = measurement_of(assess(observed(["s2", "s3"])), 100.0)
    replace = msgspec.structs.replace
    frames = [replace(frame, measured=earlier), replace(frame, number=frame.number + 1, told=[], measured=later)]
    assert fold(frames)["silentSince"] == {"s1": since, "s2": None, "s3": None}
