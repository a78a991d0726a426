"""A worker's reply carries records, and can't make the parent run anything else."""

import base64
import io
import pickle
from pathlib import Path

import pytest

from coreto.exercises.catalogue import EXERCISES
from coreto.exercises.source_map import HelperLine
from coreto.exercises.trace import Failure, StepKind
from coreto.exercises.workers.replies import REPLY_MARK, Crashed, Stopped, read_reply, write_reply


def sent(reply):
    stream = io.BytesIO()
    write_reply(stream, reply)
    return read_reply(stream.getvalue().strip())


def test_records_of_the_simulator_arrive_unchanged():
    reply = [Stopped(Failure("memory", "too much", line=3)), EXERCISES, StepKind.CRASH]
    assert sent(reply) == reply


def test_failure_in_a_helper_module_arrives_with_its_file():
    line = HelperLine(2)
    line.path = Path("lab/util.py")
    assert sent(Stopped(Failure("exception", "division by zero", line=line))).failure.line.path == line.path


def test_reply_that_would_call_a_function_is_refused(tmp_path):
    class Forged:
        def __reduce__(self):
            return open, (str(tmp_path / "written"), "w")

    assert isinstance(sent(Forged()), Crashed)
    assert not (tmp_path / "written").exists()


def test_reply_that_reads_an_attribute_of_a_record_is_refused():
    assert isinstance(sent(Failure("memory", "too much")._asdict), Crashed)


@pytest.mark.parametrize(
    ("module", "name"),
    [("coreto.exercises.trace", "dataclass"), ("coreto.exercises.trace", "Step.__init__"), ("builtins", "eval")],
)
def test_reply_that_names_an_import_or_an_attribute_is_refused(module, name):
    pickled = pickle.PROTO + b"\x04" + pickle.GLOBAL + f"{module}\n{name}\n".encode() + pickle.STOP
    assert read_reply(REPLY_MARK + base64.b64encode(pickled)) == Crashed(
        f"UnpicklingError: a reply may not contain {module}.{name}"
    )
