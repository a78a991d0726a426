"""Which lines of a container are shown."""

import pytest

from coreto.projects.compose.logs import LEFT_OUT, Throttle
from coreto.texts import speaking


def burst(throttle, count):
    return [text for number in range(count) for text, _time in throttle.add_line(str(number), 7.5)]


@pytest.mark.parametrize("language", ["en", "pt"])
def test_log_throttle_keeps_the_first_and_last_lines_of_a_burst(language):
    throttle = Throttle()
    assert burst(throttle, 1000) == [str(number) for number in range(200)]
    assert throttle.flush(7.9) == []
    with speaking(language):
        note, *last = (text for text, _time in throttle.flush(8.0))
    assert LEFT_OUT.match(note)
    assert " 750 " in note
    assert last == [str(number) for number in range(950, 1000)]
    assert throttle.flush(9.0) == []


def test_log_throttle_flushes_buffered_lines_in_order_without_reporting_a_loss():
    throttle = Throttle()
    burst(throttle, 202)
    assert throttle.add_line("next", 8.1) == [("200", 7.5), ("201", 7.5), ("next", 8.1)]
