"""Events that are shown without a request."""

import pytest

from coreto.journal.events import AddressChanged, ClockJumped, ClockReading, ClockRound
from coreto.launcher.monitoring.notices import first_machine_notice, notice


def compared(*clocks, agreed=True):
    return ClockRound(role="server", name="s3", epoch=1, round=1, agreed=agreed, clocks=clocks)


def test_notice_names_the_server_whose_clock_disagrees_with_the_others():
    said = notice(compared(ClockReading("s3"), ClockReading("s2", 3600.0, left_out="disagrees"), ClockReading("s1")))
    assert "s2" in said
    assert "s1" not in said


@pytest.mark.parametrize("reason", ["", "no_answer", "round_trip", "foreign"])
def test_clock_that_could_not_be_compared_is_not_reported_as_wrong(reason):
    assert notice(compared(ClockReading("s3"), ClockReading("s2", left_out=reason))) == ""


def test_wrong_clock_is_reported_only_if_a_majority_of_the_clocks_agree():
    assert notice(compared(ClockReading("s3"), ClockReading("s2", left_out="disagrees"), agreed=False)) == ""


@pytest.mark.parametrize(
    ("kind", "fields"),
    [
        (ClockJumped, {"name": "", "seconds": 600.0}),
        (AddressChanged, {"former": "10.0.0.2", "host": "", "followed": True}),
        (AddressChanged, {"former": "10.0.0.2", "host": "10.0.0.3", "followed": True}),
    ],
)
def test_notice_about_a_change_on_a_remote_machine_names_that_machine(kind, fields):
    assert "lab-02's machine" in first_machine_notice(kind(role="server", lane="lab-02", **fields))
    assert "this machine" in first_machine_notice(kind(role="cluster", lane="cluster", **fields)).lower()
