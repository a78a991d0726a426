"""When heartbeats are recorded."""

from coreto.journal.heartbeat_window import HeartbeatWindow


def test_heartbeat_recording_window_is_wider_for_receives_than_for_sends():
    now = 100.0
    window = HeartbeatWindow(always=False, now=lambda: now)
    assert (window.records_sent, window.records_received) == (False, False)
    window.extend(10)
    seen = []
    for now in (100.0, 101.0, 110.5, 120.0):  # noqa: B007 -- the window reads it
        seen.append((window.records_sent, window.records_received))
    assert seen == [(False, True), (True, True), (False, True), (False, False)]


def test_extending_the_heartbeat_recording_window_never_shortens_or_interrupts_it():
    now = 100.0
    window, always = (HeartbeatWindow(always=always, now=lambda: now) for always in (False, True))
    window.extend(10)
    now = 105.0
    for one in (window, always):
        one.extend(1)
    assert window.records_sent
    assert window.seconds_left == 5
    now = 1e6
    assert always.records_sent
