"""The period that a picture of another group's system shows, and the reason if there is none."""

import pytest

from coreto.journal import events as ev
from coreto.views.picture.windows import NothingToShowError, tapped_elections, window_around

HOSTS = [
    ev.HostSeen(role=role, name=name, time=0) for name, role in {"a": "server", "b": "server", "bot": "client"}.items()
]
NO_KILL = "No kill or crash was recorded."
NO_ANNOUNCEMENT = "No coordinator announcement was seen."


def announced(name, time):
    return ev.CoordinatorNamed(role="server", name=name, coordinator=name, how="named", time=time)


def disconnected(name, time):
    return ev.RoleEnded(role="cluster", name=name, reason="disconnected", time=time)


def shown(window):
    return round(window.since, 2), round(window.until, 2), window.caption


@pytest.mark.parametrize(
    ("topic", "events", "reasons"),
    [
        ("kill", [announced("b", 10)], [NO_KILL]),
        ("kill", [], [NO_KILL, NO_ANNOUNCEMENT]),
        ("coordinator", [disconnected("b", 10)], [NO_ANNOUNCEMENT]),
    ],
)
def test_missing_picture_is_explained_only_by_what_the_recording_lacks(topic, events, reasons):
    with pytest.raises(NothingToShowError) as refusal:
        window_around([*HOSTS, *events], topic)
    assert [reason for reason in (NO_KILL, NO_ANNOUNCEMENT) if reason in str(refusal.value)] == reasons


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        ([disconnected("b", 20), announced("a", 28)], (19.98, 28.5, "the crash of b")),
        ([disconnected("b", 20), announced("a", 28), disconnected("bot", 40)], (19.98, 28.5, "the crash of b")),
        ([disconnected("a", 20)], (19.98, 23.05, "the crash of a")),
        ([disconnected("bot", 20)], (19.98, 23.05, "the crash of bot")),
    ],
    ids=["election follows", "client leaves later", "no election follows", "only a client leaves"],
)
def test_picture_of_a_kill_lasts_until_the_next_announcement(events, expected):
    assert shown(window_around([*HOSTS, announced("b", 10), *events], "kill")) == expected


def test_each_election_begins_at_its_cause_and_includes_rival_announcements():
    restarted = ev.RoleStarted(role="cluster", name="b", time=40)
    events = [announced("a", 10), announced("b", 11), disconnected("b", 20), announced("a", 28)]
    events += [restarted, announced("b", 45), announced("a", 60)]
    assert [shown(window) for window in tapped_elections([*HOSTS, *events])] == [
        (7, 11.5, "the announcement of b"),
        (19.98, 28.5, "the announcement of a"),
        (39.98, 45.5, "the announcement of b"),
        (57, 60.5, "the announcement of a"),
    ]
