"""The step that moves the coordinator's time, on fake servers."""

from unittest.mock import Mock

from coreto.projects.check.programs import berkeley_step
from coreto.projects.check.programs.network import TcpSegment


def test_coordinator_is_found_if_the_first_packet_answers_an_earlier_request(monkeypatch):
    reply = TcpSegment("127.0.0.1", "127.0.0.1", 40_000, False, b"", 6000)
    request = reply._replace(port=6000, source_port=40_001)
    seen: list[TcpSegment] = []

    def keep_busy(_seconds, condition, **_options):
        for packet in (reply, request):
            seen.append(packet)
            if condition(None):
                return

    group = Mock(callers={1: Mock(), 2: Mock()}, keep_busy=keep_busy)
    group.copies.number_at.return_value = 2
    group.sniffer.clock_packets.return_value = seen
    monkeypatch.setattr(berkeley_step, "listening_ports", lambda _pid: [6000])
    assert berkeley_step.BerkeleyStep(group, Mock(), 10)._find_coordinator() == (2, "tcp://127.0.0.1:6000")
