"""Generated damage in replies, publications and files never crashes Coreto."""

import argparse
import contextlib
import io
import json
import tempfile
import tomllib
from pathlib import Path

import msgpack
import pytest
from hypothesis import strategies as st

from coreto import Client, LocalCluster, cli
from coreto.cli.clients.pubsub import _print_publication
from coreto.client.direct_requests import ask_direct
from coreto.core.consensus.bootstrap import ClusterBootstrap
from coreto.net.sockets import end_context, make_context
from coreto.wire.name_codes import new_code
from coreto.wire.publication import Publication, publication_maps
from coreto.wire.replies import skipped_part
from tests.projects.check import classes
from tests.support.damage import ONLY_IN_JSON, ONLY_IN_MESSAGEPACK, SEARCHES, damaged, search
from tests.support.machines import Server
from tests.support.student_system import StudentSystem

pytestmark = [pytest.mark.processes, SEARCHES]

JOURNAL = Path(__file__).parents[2] / "docs/pictures/kill-3.jsonl"
SCENARIOS = sorted(Path(__file__).parents[2].glob("app/coreto/teaching/scenarios/builtin/*.toml"))
CRASHED = 70
COMMANDS = {
    "login": ["/login ana"],
    "users": ["/users", "/who"],
    "channels": ["/channels", "/join geral\n/topic"],
    "channel": ["/channel sala"],
    "publish": ["/publish geral oi", "/join geral\n/me ri"],
    "message": ["/message bia oi"],
    "history": ["/history geral"],
    "search": ["/search oi"],
    "places": ["/unread", "/who"],
    "members": ["/members"],
    "moderate": ["/class mute bia", "/class hide @bia", "/class admit"],
    "list": ["/servers", "/clocks", ("list",), ("poll-clock",)],
    "clock": ["/clocks", ("poll-clock",), ("set-clock", "--server", "s1", "--time", "now")],
    "status": ["/servers", "/show s1", "/status", "/class requests", "/class", ("show", "s1")],
    "election": ["/election", ("election",)],
}
"""For each service, the lines at the prompt and the `coreto admin` commands that read its reply."""


def status_of(*arguments, typed=""):
    output = io.TextIOWrapper(io.BytesIO(), encoding="utf-8")
    with pytest.MonkeyPatch.context() as patch, contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
        patch.setattr("sys.stdin", io.StringIO(typed))
        return cli.main([str(argument) for argument in arguments])


@pytest.fixture(scope="module")
def real_replies():
    """The `data` with which one of Coreto's servers answers each service."""
    with LocalCluster(servers=1) as cluster, Client(cluster.broker, through="broker") as client:
        client.protect("bia", new_code())
        replies = {"login": client.login("ana"), "channel": client.create_channel("geral", "ana")}
        client.change_channel("ana", "geral", topic="hoje")
        client.mark_place("ana", "geral", joined=True)
        replies["publish"] = client.publish("ana", "geral", "oi")
        replies["message"] = client.message("ana", "bia", "oi")
        replies["history"] = client.ask("history", channel="geral")
        replies["search"] = client.ask("search", user="ana", text="oi")
        replies["places"] = client.ask("places", user="ana")
        context = make_context()
        for service in ("users", "channels", "status", "members", "clock", "election"):
            replies[service] = ask_direct(context, cluster.servers["s1"], service).data
        end_context(context)
    request = {"user": "bia", "digits": 12, "machine": "", "contested": False}
    replies["status"] |= {"requested": 1, "requests": [request]}
    replies["moderate"] = {
        "status": "sucesso",
        "user": "bia",
        "affected": ["caio"],
        "channels": ["x"],
        "admitted": ["y"],
    }
    return replies


def test_damaged_reply_gets_an_answer_or_an_error(real_replies, monkeypatch, is_fresh):
    monkeypatch.setattr("coreto.client.admin.AGREE_SECONDS", 0.0)

    def attempt(draw):
        service = draw(st.sampled_from(sorted(COMMANDS)))
        command = draw(st.sampled_from(COMMANDS[service]))
        as_json = draw(st.booleans())
        # An address at which nobody listens only costs time.
        data = draw(damaged(system.defaults[service], ONLY_IN_JSON if as_json else ONLY_IN_MESSAGEPACK, ["address"]))
        system.servers = [{service: json.dumps({"data": data}).encode() if as_json else data}]
        flags = draw(st.sampled_from([(), ("--json",)]))
        if isinstance(command, tuple):
            status = status_of("admin", *command, "--reference", system.address, *flags)
        else:
            status = status_of("chat", "--user", "ana", *system.chat_flags, *flags, typed=f"{command}\n")
        assert status != CRASHED

    with StudentSystem() as system:
        system.defaults |= real_replies
        search(attempt, 40, is_fresh=is_fresh)


def test_damaged_reply_of_the_reference_leaves_a_server_with_values_that_it_can_store(is_fresh):
    row = {"name": "b", "rank": 2, "address": "tcp://127.0.0.1:1", "replica": "r-b"}
    samples = [{"list": [row], "clock": 1}, {"rank": 2, "clock": 1}, {"genesis": [["r-a", "a"]], "rank": 1}]

    def attempt(draw):
        data = draw(damaged(draw(st.sampled_from(samples)), [*ONLY_IN_JSON, *ONLY_IN_MESSAGEPACK]))
        server = Server("a", ("a", "b"), rank=1, look_up=True)
        server.node.on_reference(data, server.time.now)
        founding = ClusterBootstrap("a", "r-a", 1, "tcp://127.0.0.1:1")
        founding.on_answer(data)
        msgpack.packb([founding.rank, server.node.status(server.time.now)["rank"]])
        assert skipped_part(data).isprintable()

    search(attempt, 150, is_fresh=is_fresh)


def test_damaged_publication_is_printed_safely(is_fresh):
    data, top_level = publication_maps(Publication("geral", False, "ana", "oi", 1, 5, "id", 1.7e9, 3))
    samples = [{"service": "publish", "data": data}, top_level, {"coordinator": "s1", "rank": 1, "timestamp": 1.7e9}]

    def attempt(draw):
        body = msgpack.packb(draw(damaged(draw(st.sampled_from(samples)), ONLY_IN_MESSAGEPACK)))
        options = argparse.Namespace(topics=[""], json=draw(st.booleans()))
        with contextlib.redirect_stdout(io.StringIO()) as output:
            _print_publication([draw(st.sampled_from([b"geral", b"servers"])), body], options)
        assert output.getvalue()
        assert "\x1b[2J" not in output.getvalue()

    search(attempt, 200, is_fresh=is_fresh)


def test_damaged_journal_is_drawn_or_refused(tmp_path, is_fresh):
    header, *events = map(json.loads, JOURNAL.read_text("utf-8").splitlines())
    # Each kind of event is as likely as the thousands of heartbeats.
    starts = sorted({event["event"]: number for number, event in enumerate(events)}.values())
    file = tmp_path / "damaged.jsonl"

    def attempt(draw):
        start = draw(st.sampled_from(starts))
        lines = [*events[max(0, start - draw(st.integers(0, 4))) : start], draw(damaged(events[start], ONLY_IN_JSON))]
        file.write_text("".join(f"{json.dumps(line)}\n" for line in [header, *lines, *events[start + 1 : start + 5]]))
        for command in (["diagram"], ["diagram", "--svg", "-"], ["plot"], ["plot", "--svg", "-"], ["export", "shiviz"]):
            assert status_of(*command, file) != CRASHED

    search(attempt, 40, is_fresh=is_fresh)


def as_toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {as_toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(as_toml, value)) + "]"
    if value is None:
        return "2000-01-01"  # TOML has no null, but it has dates
    return repr(value) if isinstance(value, float) else json.dumps(value)


def test_damaged_scenario_is_accepted_or_refused(tmp_path, is_fresh):
    def attempt(draw):
        scenario = draw(damaged(tomllib.loads(draw(st.sampled_from(SCENARIOS)).read_text("utf-8"))))
        text = "".join(f"{json.dumps(key)} = {as_toml(value)}\n" for key, value in scenario.items())
        (tmp_path / "damaged.toml").write_text(text)
        assert status_of("scenario", "check", tmp_path / "damaged.toml") != CRASHED

    search(attempt, 40, is_fresh=is_fresh)


def test_damaged_class_results_are_reported_or_refused(tmp_path, is_fresh):
    def attempt(draw):
        folder = Path(tempfile.mkdtemp(dir=tmp_path))
        file = next(classes.saved(folder / "results", [classes.group("ana", P23="wrong")]).glob("*.json"))
        file.write_text(json.dumps(draw(damaged(json.loads(file.read_text("utf-8"))))))
        outputs = "--csv", folder / "x.csv", "--junit", folder / "x.xml"
        assert status_of("check", "folder", folder / "results", *outputs) != CRASHED

    search(attempt, 25, is_fresh=is_fresh)
