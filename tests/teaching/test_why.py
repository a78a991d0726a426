"""The explanations of `/why`: for the coordinator, for a stopped role, and for a log entry."""

import threading
from collections.abc import Iterator

import msgspec
import pytest

from coreto.faults.roles import Kill, Restart
from coreto.journal.events import (
    Announced,
    ClockJumped,
    DiskRoom,
    Event,
    FaultChanged,
    FirstAcknowledged,
    HandoverChanged,
    PreVoteEnded,
    Promised,
    Received,
    RoleChanged,
    RoleEnded,
    RoleStarted,
    Sent,
    Suspected,
)
from coreto.journal.traffic_events import STREAM
from coreto.texts import activate
from coreto.views.event_descriptions import describe_event
from coreto.views.why import introduce_history, why_clock, why_confirmed_coordinator, why_order
from tests.support.explanations import local_history, why_coordinator
from tests.support.waiting import wait_until
from tests.teaching.conftest import Watched, watched

pytestmark = pytest.mark.processes


class Story:
    """The events of a cluster under load whose coordinator was killed and restarted."""

    def __init__(self, cluster: Watched) -> None:
        self.first = str(cluster.client.ask("election")["coordinator"])
        stop = threading.Event()
        load = threading.Thread(target=self._load, args=(cluster, stop))
        load.start()
        try:
            cluster.control.ask(Kill(self.first))
            wait_until(lambda: self._recovered(cluster), "a write in the next epoch")
        finally:
            stop.set()
            load.join()
        self.killed: list[Event] = cluster.control.events()
        self.since, self.until = self.killed[-3].time, self.killed[-2].time
        self.between: list[Event] = cluster.control.events(traffic=True, since=self.since, until=self.until)
        self.index = int(cluster.client.write("publish", user="ana", channel="geral", message="x")["index"])
        self.about: list[Event] = cluster.control.events(index=self.index)
        cluster.control.ask(Restart(self.first))
        self.restarted: list[Event] = cluster.control.events()
        self.violations = cluster.violations

    def _load(self, cluster: Watched, stop: threading.Event) -> None:
        while not stop.is_set():
            cluster.publish("load")

    def _recovered(self, cluster: Watched) -> bool:
        firsts = [event for event in cluster.control.events() if isinstance(event, FirstAcknowledged)]
        return len({event.epoch for event in firsts}) > 1


@pytest.fixture(scope="module")
def story() -> Iterator[Story]:
    """The explanation of its last election."""
    with watched() as cluster:
        yield Story(cluster)


def place(chain, kind, **fields):
    """Return the position of the first event of a type."""
    for number, event in enumerate(chain):
        if isinstance(event, kind) and all(getattr(event, key) == value for key, value in fields.items()):
            return number
    raise AssertionError(f"no {kind.__name__} {fields} in {[describe_event(event) for event in chain]}")


def test_why_command_for_the_coordinator_lists_events_from_the_kill_to_the_first_acknowledgement(story):
    sentence, chain = why_coordinator(story.killed)
    winner = chain[place(chain, FirstAcknowledged)].name
    steps = [
        place(chain, FaultChanged, fault="kill", target=story.first),
        place(chain, Suspected, suspect=story.first),
        place(chain, PreVoteEnded, name=winner, outcome="runs"),
        place(chain, RoleChanged, name=winner, state="candidate"),
        place(chain, Promised, candidate=winner),
        place(chain, RoleChanged, name=winner, state="establishing"),
        place(chain, RoleChanged, name=winner, state="coordinator"),
        place(chain, Announced, name=winner),
        place(chain, FirstAcknowledged, name=winner),
    ]
    assert steps == sorted(steps), [describe_event(event) for event in chain]
    assert steps[0] == 0
    assert winner in sentence
    assert story.violations == []


@pytest.mark.parametrize(
    ("language", "words"),
    [
        (
            "en",
            [
                "s3 is killed",
                "suspects",
                "starts a pre-vote",
                "wins the pre-vote",
                "promises to refuse earlier epochs",
                "noop",
                "announces itself",
                "acknowledges the first",
            ],
        ),
        (
            "pt",
            [
                "derrubado",
                "suspeita",
                "abre uma pré-votação",
                "vence a pré-votação",
                "promete recusar épocas anteriores",
                "noop",
                "se anuncia",
                "confirma a primeira",
            ],
        ),
    ],
)
def test_chain_of_causes_is_written_in_both_languages(story, language, words):
    activate(language)
    _sentence, chain = why_coordinator(story.killed)
    told = "\n".join(describe_event(event) for event in chain)
    found = [told.find(word) for word in words]
    assert -1 not in found, told
    assert found == sorted(found), told


def test_only_events_between_two_moments_are_listed(story):
    assert {event.id for event in story.killed[-3:-1]} <= {event.id for event in story.between}
    assert all(story.since <= event.time <= story.until for event in story.between)


def test_why_command_for_a_stopped_role_gives_time_and_cause(story):
    chain = local_history(story.killed, story.first, is_running=False)
    place(chain, RoleEnded, name=story.first, reason="killed")


def test_restarted_role_is_not_reported_as_down(story):
    chain = local_history(story.restarted, story.first, is_running=True)
    assert place(chain, RoleEnded) < place(chain, RoleStarted)


def test_running_role_without_events_has_no_explanation(story):
    chain = local_history(story.killed, "proxy", is_running=True)
    assert "has no record of this program failing" in introduce_history(chain, is_running=True)
    assert chain == []


def fault(time, target, *, on=True, name="cut", source="s1"):
    return FaultChanged(role="cluster", fault=name, source=source, target=target, on=on, time=time)


def test_fault_that_ended_before_an_election_is_not_given_as_its_cause():
    established = [
        RoleChanged(role="server", name=name, state="coordinator", epoch=epoch, reason="established", time=time)
        for name, epoch, time in (("s3", 1, 1.0), ("s2", 2, 9.0))
    ]
    suspected = Suspected(role="server", name="s2", suspect="s3", reason="silence", time=7.0)
    healed = [fault(2.0, "s3"), fault(3.0, "s3", on=False)]
    lasting = [fault(4.0, "s3"), fault(8.0, "s3", on=False)]
    _sentence, chain = why_coordinator([established[0], *healed, *lasting[:1], suspected, lasting[1], established[1]])
    assert chain == [lasting[0], suspected, established[1]]


def test_explanation_of_a_stopped_role_omits_earlier_faults():
    killed = fault(5.0, "s3", name="kill", source="")
    events = [fault(2.0, "s3"), fault(3.0, "s3", on=False), fault(4.0, "s3", name="skew", source=""), killed]
    assert local_history(events, "s3", is_running=False) == [killed]


def test_full_disk_on_a_remote_server_is_not_blamed_for_other_roles():
    full = DiskRoom(role="server", lane="lab-02", folder="/data", free=0, state="full")
    assert local_history([full], "lab-02", is_running=False) == [full]
    assert local_history([full], "proxy", is_running=True) == []


def test_pause_is_in_the_history_of_its_role():
    chain = local_history([fault(5.0, "s3", name="pause", source="")], "s3", is_running=False)
    assert len(chain) == 1


def test_why_command_for_an_entry_explains_its_position_in_the_log(story):
    sentence, steps = why_order(story.about, story.index)
    told = "\n".join(words for _event, words in steps)
    assert f"Log entry {story.index}" in sentence
    assert "publish" in sentence
    found = [
        told.find(words)
        for words in ("became coordinator", "sends the entry to", "on its disk", "acknowledges the entry")
    ]
    assert -1 not in found, told
    assert len([words for _event, words in steps if "applies the entry" in words]) >= 1


@pytest.mark.parametrize(
    ("first", "words"),
    [
        (7, "in message m; in the log, the previous entry is 6"),
        (5, "which contains entries 5 to 7; in the log, the previous entry is 6"),
    ],
)
def test_explanation_of_an_entry_names_the_entry_before_it(first, words):
    event = Sent(role="server", lane="s3", peer="s1", kind="append", first=first, last=7, message="m", time=1.0)
    _sentence, ((_event, told),) = why_order([event], 7)
    assert words in told


def test_unknown_entry_is_not_explained(story):
    sentence, steps = why_order([], 4)
    assert "no message about entry 4" in sentence
    assert steps == []


def test_why_command_for_the_coordinator_does_not_list_events_if_there_was_no_election():
    assert why_coordinator([])[1] == []


@pytest.mark.parametrize("language", ["en", "pt"])
def test_every_event_in_an_explanation_is_described_in_words(story, language):
    activate(language)
    for event in [*story.restarted, *story.about]:
        words = describe_event(event)
        assert words
        assert words != event.__struct_config__.tag
        assert "{" not in words


def happened(seconds, event):
    """Return an event at this time."""
    return msgspec.structs.replace(event, time=float(seconds))


ELECTED = happened(1, RoleChanged(role="server", name="s3", state="coordinator", epoch=1, reason="established"))


def test_why_command_explains_the_confirmed_coordinator_even_if_a_newer_election_is_logged():
    successor = happened(9, RoleChanged(role="server", name="s2", state="coordinator", epoch=2, reason="established"))
    assert why_confirmed_coordinator([ELECTED, successor], "s3", 1) == why_coordinator([ELECTED])
    assert why_confirmed_coordinator([successor], "s3", 1)[0].endswith("Its election is not in this machine's journal.")


def test_no_server_is_coordinator_right_after_the_coordinator_was_killed():
    kill = happened(2, FaultChanged(role="cluster", fault="kill", target="s3"))
    ended = happened(3, RoleEnded(role="cluster", name="s3", reason="killed"))
    sentence, chain = why_coordinator([ELECTED, kill, ended])
    assert sentence.startswith("The last one was s3, in epoch 1.")
    assert chain == [kill, ended]


def test_why_command_shows_a_paused_coordinator_as_coordinator_again_after_it_resumes():
    pauses = [
        happened(moment, FaultChanged(role="cluster", fault="pause", target="s3", on=on))
        for moment, on in ((2, True), (3, False))
    ]
    assert why_coordinator([ELECTED, pauses[0]])[0].startswith("The last one was s3")
    assert why_coordinator([ELECTED, *pauses])[0].startswith("s3 is the coordinator, in epoch 1.")


def test_why_command_for_a_clock_lists_its_jumps_and_faults():
    slept = happened(2, ClockJumped(role="cluster", name="", seconds=28_800.0))
    skew = happened(3, FaultChanged(role="cluster", fault="skew", target="s1", amount=5.0))
    assert why_clock([ELECTED, slept, skew]) == ("What changed the clocks:", [slept, skew])
    assert why_clock([ELECTED])[1] == []


def test_explanation_of_an_entry_in_a_nats_stream_says_that_only_nats_knows_where_it_is_stored():
    sent = Sent(role="server", lane="s3", time=1.0, peer=STREAM, kind="append", first=7, last=7, epoch=2)
    read = Received(role="server", lane="s1", time=2.0, peer=STREAM, kind="append", first=7, last=7, epoch=2)
    words = [words for _event, words in why_order([sent, read], 7)[1]]
    assert "only NATS knows" in words[0]
    assert words[1] == "s1 reads the entry from the stream: NATS has stored it"


@pytest.mark.parametrize("step", ["waits", "waits_longer"])
def test_why_command_for_the_coordinator_explains_why_a_server_of_higher_rank_waits(step):
    waits = happened(2, HandoverChanged(role="server", name="s4", asker="s4", epoch=1, step=step, seconds=20.0))
    assert why_coordinator([ELECTED, waits])[1] == [ELECTED, waits]
    assert "s4 has a higher rank" in describe_event(waits)


@pytest.mark.parametrize("is_replaced", [True, False])
def test_election_explanation_omits_earlier_unrelated_faults(is_replaced):
    follows = {"role": "server", "name": "s1", "state": "follower", "reason": "heard_coordinator"}
    earlier = [
        happened(2, FaultChanged(role="cluster", fault="drop", source="s3", target="s1", amount=0.3)),
        happened(3, FaultChanged(role="cluster", fault="pause", target="s3")),
        happened(4, Suspected(role="server", name="s1", suspect="s3", reason="silence")),
        happened(5, FaultChanged(role="cluster", fault="pause", target="s3", on=False)),
        happened(6, RoleChanged(**follows, epoch=1, coordinator="s3")),
    ]
    kill = happened(60, FaultChanged(role="cluster", fault="kill", target="s3"))
    ended = happened(61, RoleEnded(role="cluster", name="s3", reason="killed"))
    won = happened(62, RoleChanged(role="server", name="s2", state="coordinator", epoch=2, reason="established"))
    latest = [kill, ended, won] if is_replaced else [kill, ended]
    assert why_coordinator([ELECTED, *earlier, *latest])[1] == latest


def test_explanation_of_a_re_election_begins_when_the_coordinator_steps_down():
    changes = [
        RoleChanged(role="server", name="s3", state="follower", epoch=1, reason="no_quorum"),
        RoleChanged(role="server", name="s1", state="follower", epoch=2, reason="heard_coordinator", coordinator="s3"),
        RoleChanged(role="server", name="s3", state="coordinator", epoch=2, reason="established"),
    ]
    election = [happened(moment, event) for moment, event in enumerate(changes, 60)]
    assert why_coordinator([ELECTED, *election])[1] == election


def test_handover_explanation_does_not_blame_an_earlier_link_failure():
    changes = [
        FaultChanged(role="cluster", fault="cut", source="s3", target="s1"),
        Suspected(role="server", name="s1", suspect="s3", reason="silence"),
        HandoverChanged(role="server", name="s4", asker="s4", epoch=1, step="asked"),
        HandoverChanged(role="server", name="s3", asker="s4", epoch=1, step="told"),
        RoleChanged(role="server", name="s4", state="coordinator", epoch=2, reason="established"),
    ]
    events = [happened(moment, event) for moment, event in enumerate(changes, 60)]
    assert why_coordinator([ELECTED, *events])[1] == events[2:]
