"""`coreto bench`, as users and scripts run it."""

import csv
import json

import pytest

from coreto.cli.clients.bench import _running_target
from coreto.cli.parser import parse
from tests.support.program import run

pytestmark = pytest.mark.processes

SECONDS = 110.0
SHORT = ("--runs", "1", "--seconds", "0.5", "--warmup", "0.2", "--lang", "en")
FURTHER = pytest.mark.nightly("a further benchmark; CI runs publish, startup and memory")


def test_bench_publish_starts_its_own_cluster(tmp_path):
    plot = tmp_path / "plot.svg"
    done = run("bench", "publish", "--clients", "2", "--window", "1,8", "--svg", plot, *SHORT, seconds=SECONDS)
    assert done.returncode == 0, done.stderr
    assert len(done.stdout.splitlines()) == 5, "title, heads, two cases, the machine"
    assert "Traceback" not in done.stderr
    assert plot.read_text("utf-8").startswith("<svg")


def test_benchmark_does_not_exceed_the_requested_rate(run_cli):
    done = run_cli("bench", "publish", "--rate", "50", "--clients", "2", "--window", "20", "--csv", *SHORT)
    assert done.returncode == 0, done.stderr
    (row,) = csv.DictReader(done.stdout.splitlines())
    assert 0 < float(row["rate"]) <= 60, "never faster than told, however fast it is answered"


def test_addresses_of_a_running_cluster_are_computed_from_its_host_and_base_port():
    found = _running_target(parse(["bench", "publish", "--host", "10.0.0.7", "--base-port", "6000"]))
    assert found is not None
    assert (found.broker, found.proxy) == ("tcp://10.0.0.7:6000", "tcp://10.0.0.7:6003")
    assert _running_target(parse(["bench", "publish"])) is None


def test_startup_time_is_printed_as_json(tmp_path):
    done = run("bench", "startup", "--data", tmp_path, "--json", *SHORT, seconds=SECONDS)
    assert done.returncode == 0, done.stderr
    (figure,) = json.loads(done.stdout)["figures"]
    assert figure["medians"]["ready_s"] > 0
    assert figure["runs"][0]["machine"]["sync_ms"] > 0
    assert list(tmp_path.iterdir()) == [], "nothing is left behind"


@pytest.mark.parametrize(
    ("work", "value", "flags"),
    [
        pytest.param("fanout", "deliveries", ("--subscribers", "3", "--window", "8"), marks=FURTHER),
        pytest.param("history", "rate", ("--clients", "1", "--messages", "500"), marks=FURTHER),
        pytest.param(
            "failover",
            "gap_s",
            ("--processes",),
            marks=FURTHER,
        ),
        ("memory", "after_mib", ("--messages", "500")),
    ],
)
def test_every_benchmark_prints_a_positive_number(work, value, flags):
    done = run("bench", work, *flags, "--csv", *SHORT, seconds=SECONDS)
    assert done.returncode == 0, done.stderr
    (row,) = csv.DictReader(done.stdout.splitlines())
    assert float(row[value]) > 0
    assert row["void"] == ""


@pytest.mark.parametrize(
    ("arguments", "status", "word"),
    [
        (["no-such-work"], 2, "no-such-work"),
        (["failover", "--host", "127.0.0.1"], 2, "leave out --host"),
        (["publish", "--clients", "1,x"], 2, "'x' is not a number"),
        (["publish", "--size", "5000"], 2, "'5000' is not a number"),
        (["fanout", "--rate", "5"], 2, "--rate works with publish only"),
        (["publish", "--data", "no-such-folder"], 2, "does not exist"),
        (["publish", "--broker", "tcp://127.0.0.1:9"], 4, "No response from tcp://127.0.0.1:9"),
        (["publish", "--host", "127.0.0.1", "--base-port", "1024"], 4, "No response from tcp://127.0.0.1:1024"),
        (["load"], 2, "can only be started by `coreto bench`"),
        (["load", "--job", "{}"], 2, "can only be started by `coreto bench`"),
    ],
)
def test_invalid_flags_give_one_clear_error(arguments, status, word, run_cli):
    done = run_cli("bench", *arguments, *SHORT)
    assert done.returncode == status
    assert word in done.stderr
    assert len(done.stderr.splitlines()) == 1
    assert done.stdout == ""


def test_benchmark_json_output_is_not_wrapped_in_a_narrow_terminal(run_cli, monkeypatch):
    monkeypatch.setattr("coreto.cli.printing.columns", lambda stream: 30)
    monkeypatch.setattr("coreto.cli.clients.bench.as_json", lambda figures: json.dumps({"void": "many words " * 9}))
    (line,) = run_cli("bench", "startup", "--runs", "1", "--json").stdout.splitlines()
    assert json.loads(line)["void"]
