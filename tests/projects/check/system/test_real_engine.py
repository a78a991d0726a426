"""`coreto check system` on a real engine."""

import json
import shutil
import subprocess
import sys

import msgpack
import pytest
import zmq

from coreto.projects.check.editions import read_edition
from coreto.projects.check.system.record import Record, Recording
from coreto.projects.check.system.time_shift import SHIFT_SECONDS, overwrites
from coreto.projects.compose.run import ProjectRun
from tests.projects.check.system.simulation import PROJECT


@pytest.mark.timeout(900)
def test_project_using_json_fails_only_the_serialization_rule_also_when_rechecked(engine, tmp_path):
    shutil.copytree(PROJECT, tmp_path / "group/src")
    (tmp_path / "group/src/.env").write_text("HABITS=json\n")

    def check(*words):
        command = [sys.executable, "-m", "coreto", "check", "system", *words, "--json", "--lang", "en"]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 1, done.stdout + done.stderr
        return json.loads(done.stdout)["rules"]

    rules = check("group", "--part", "1")
    assert [rule["rule"] for rule in rules if rule["result"] == "wrong"] == ["P9"]
    assert check("group-check") == rules
    assert (tmp_path / "group-check/replay.jsonl").stat().st_size
    assert not (tmp_path / "group/src/data").exists()


@pytest.mark.timeout(600)
@pytest.mark.nightly("only a real engine's nftables can rewrite a reply, and it needs a project's image")
def test_checker_can_shift_the_time_in_replies_on_an_already_open_connection(engine):
    recording = Recording(Record(edition=read_edition("2026")))
    with ProjectRun(engine, PROJECT, recording) as run, zmq.Context() as context, context.socket(zmq.REQ) as socket:
        socket.linger = 0
        run.build()
        run.start(hold=set(run.containers) - {"reference"})
        socket.connect(run.forward("reference", 5559))

        def told():
            socket.send(msgpack.packb({"op": "clock"}))
            return msgpack.unpackb(socket.recv())["time"]

        now = told()
        while not recording.traffic.replies:
            assert not run.ended.wait(0.1)
        run.overwrite("reference", overwrites(*recording.traffic.replies.values(), now))
        assert told() == pytest.approx(now + SHIFT_SECONDS, abs=SHIFT_SECONDS / 4)
