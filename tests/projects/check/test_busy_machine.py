"""On a busy machine programs have more time, and a failure counts only if it comes again."""

import itertools
import os
import struct
import sys
import threading
import time
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import zmq

from coreto.net.sandbox import EnclosureError
from coreto.projects.check.program_record import Exited, ProgramMessage, ProgramRecord
from coreto.projects.check.programs.cpu_deadlines import CpuDeadline, TooSlowError
from coreto.projects.check.programs.limits import ProgramLimits, process_table
from coreto.projects.check.programs.network import CheckNetwork, TcpSegment
from coreto.projects.check.programs.program import Launch, Program
from coreto.projects.check.programs.recorder import CheckRecorder, StuckError
from coreto.projects.check.programs.report import RULES, CheckJob, Recipe
from coreto.projects.check.programs.request_sender import RequestSender
from coreto.projects.check.programs.server_calls import ProgramCaller
from coreto.projects.check.programs.server_group_steps import GroupSteps
from coreto.projects.check.programs.shell import CommandError
from coreto.projects.check.programs.stand_ins import PacketSniffer
from coreto.projects.check.programs.steps import TRIES, CheckStep, take_steps
from coreto.projects.check.rules.judging import judge
from coreto.teaching.scenarios.stage import StallMeter
from coreto.wire.codec import encode
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

STALL = 10.0


def test_wait_is_extended_by_the_time_lost_on_a_busy_machine():
    meter = StallMeter()
    calm, disturbed = CpuDeadline(0.01, meter), CpuDeadline(0.01, meter)
    wait_until(lambda: calm.is_over, "the end of a wait")
    meter.seconds += STALL
    assert not disturbed.is_over


def failing(times, *, busy):
    """Do a step in which a reference gives no reply `times` times; return the attempts and the result."""
    meter = StallMeter()
    recorder, attempts = CheckRecorder(meter), list[int]()

    def step():
        attempts.append(len(attempts))
        meter.seconds += STALL if busy else 0.0
        recorder.record_action("disturbed")
        if len(attempts) <= times:
            recorder.record_action("unanswered", service="list", ended="")

    job = CheckJob("reference", Recipe(()), only=("R3",))
    take_steps(job, [CheckStep(step, {"R3"})], recorder)
    (verdict,) = judge(RULES["reference"], recorder.snapshot(), job.edition, job.only)
    return len(attempts), verdict.result


def test_failed_check_is_not_repeated_on_an_idle_machine():
    assert failing(1, busy=False) == (1, "wrong")


def test_failed_check_is_repeated_on_a_busy_machine():
    assert failing(1, busy=True) == (2, "ok")
    assert failing(TRIES, busy=True) == (TRIES, "wrong")


def too_busy(_recorder):
    raise TooSlowError("busy")


def out_of_memory(recorder):
    recorder.add(Exited(time=0.0, program="reference", reason="512 MiB", is_check_at_fault=True))


@pytest.mark.parametrize("trouble", [too_busy, out_of_memory])
@pytest.mark.parametrize("troubled_rules", [{"R3"}, {"R2"}], ids=["its own step", "an earlier step"])
def test_rule_whose_test_step_was_interrupted_gets_no_verdict(trouble, troubled_rules):
    """A reference that hangs on garbage passed R3 whenever the machine was too busy to wait for the missing reply."""
    recorder, job = CheckRecorder(StallMeter()), CheckJob("reference", Recipe(()))

    def register():
        for clock, sent in ((1, False), (2, True)):
            frames = (encode({"service": "rank", "data": {"rank": 1, "timestamp": 1.0, "clock": clock}}, "msgpack"),)
            recorder.add(ProgramMessage(time=0.0, program="reference", hop="server", sent=sent, frames=frames))

    steps = [CheckStep(register), CheckStep(lambda: trouble(recorder), troubled_rules), CheckStep(lambda: None, {"R3"})]
    with pytest.raises(StuckError):
        take_steps(job, steps, recorder)
    results = {one.rule: one.result for one in judge(RULES["reference"], recorder.snapshot(), job.edition)}
    assert (results["R3"], results["R4"]) == ("no verdict", "ok")


@pytest.mark.parametrize(
    ("asked", "port", "exchange"),
    [("10.77.0.3", 6000, ""), ("10.77.0.1", 5560, ""), ("127.0.0.1", 5560, ""), ("10.77.0.12", 5560, "clock")],
    ids=["reference by name", "unknown name", "loopback", "another copy"],
)
def test_time_request_to_the_reference_does_not_count_as_server_to_server_clock_sync(asked, port, exchange):
    network = CheckNetwork.__new__(CheckNetwork)  # without a namespace
    network._prefix = "10.77.0."
    eavesdropper = PacketSniffer(lambda packet: network.is_with_reference(packet, {5560}))
    payload = encode({"service": "clock", "data": {}}, "msgpack")
    eavesdropper.on_packet(TcpSegment("10.77.0.11", asked, port, is_opening=False, payload=payload, source_port=40000))
    eavesdropper.on_packet(TcpSegment(asked, "10.77.0.11", 40000, is_opening=False, payload=payload, source_port=port))
    assert eavesdropper.time_exchange(ProgramRecord(())) == exchange


def test_spinning_program_times_out_despite_deadline_extensions(context):
    class Stalled(StallMeter):
        extension = property(lambda _self: time.monotonic())

    used, recorder = itertools.count(), CheckRecorder(Stalled())
    spinning = SimpleNamespace(is_alive=True, processor_seconds=lambda: next(used), kill=lambda: None)
    with context.socket(zmq.DEALER) as socket:
        socket.linger = 0
        socket.connect("inproc://spinning")
        caller = ProgramCaller(RequestSender(socket, "server", "reference", recorder), recorder, lambda: spinning)
        assert caller.ask_unspecified(b"\xc1") is None
    assert next(used) > 30, "it had the processor for twice the wait"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells it")
def test_processor_time_of_a_process_is_known():
    before = time.process_time()
    (own,) = (process for process in process_table() if process.pid == os.getpid())
    assert before - 0.1 <= own.seconds <= time.process_time() + 0.1


@pytest.mark.parametrize(
    ("fields", "exchange"),
    [
        ({"clock": 0x6F70, "timestamp": 1}, ""),
        ({"timestamp": struct.unpack(">d", b"\x41\xda\xcb\xe0\x27\xb0op")[0], "clock": 1}, ""),
        ({"timestamp": int.from_bytes(b"\x6b\xb0op"), "clock": 1}, ""),
        ({"timestamp": int.from_bytes(b"\0\0\1\xa2\xb0cmd"), "clock": 1}, ""),
        ({"op": "get_time"}, "other"),
        ({"timestamp": 1.5, "op": "get_time"}, "other"),
        ({"clock": 0xCB, "time": 1.5}, "other"),
        ({"clock": 0xCB, "op": "get_time"}, "other"),
    ],
)
def test_sniffer_does_not_mistake_the_bytes_of_a_number_for_a_time_field_name(fields, exchange):
    eavesdropper = PacketSniffer(lambda _packet: False)
    eavesdropper.on_packet(
        TcpSegment(
            "10.77.0.11", "10.77.0.1", 5557, is_opening=False, payload=encode(fields, "msgpack"), source_port=40000
        )
    )
    assert eavesdropper.time_exchange(ProgramRecord(())) == exchange


def test_checker_sees_an_announcement_sent_between_two_slow_kills():
    recorder = CheckRecorder(StallMeter())
    frames = b"servers", encode({"service": "election", "data": {"coordinator": "s2"}}, "msgpack")

    def stop(number):
        if number == 1:
            recorder.add(ProgramMessage(time=0.0, program="server", hop="proxy", sent=True, frames=frames))
        time.sleep(0.02)

    group = SimpleNamespace(
        callers=dict.fromkeys((1, 2, 3)),
        name_of="s{}".format,
        stop=stop,
        announced_coordinator=lambda: "",
        keep_busy=lambda _seconds, holds, messages: holds(recorder.snapshot()),
    )
    killed, told = GroupSteps(group, recorder, CheckJob("server", Recipe(("true",), ".")))._kill_and_listen([1, 3])
    assert (killed, [message.frames for message in told]) == (["s1", "s3"], [frames])


@pytest.mark.parametrize(("failure", "raised"), [(OSError(), CommandError), (EnclosureError("No."), EnclosureError)])
def test_program_that_cannot_be_started_leaves_no_thread(monkeypatch, tmp_path, failure, raised):
    monkeypatch.setattr("coreto.projects.check.programs.program._start", Mock(side_effect=failure))
    recorder, earlier_threads = CheckRecorder(StallMeter()), set(threading.enumerate())
    with pytest.raises(raised):
        Program("client", Launch(["client"], tmp_path, {}), ProgramLimits(), recorder)
    wait_until(lambda: set(threading.enumerate()) <= earlier_threads, "the threads end")
    assert recorder.snapshot().entries == ()
