"""A project on a real engine: what is seen of it, the faults, the walls around it, and what is left afterwards."""

import secrets
import shutil
import textwrap
import time
from collections import defaultdict

import msgpack
import pytest
import zmq

from coreto.faults.links import Delay, Drop, Partition
from coreto.projects.compose import helper_image
from coreto.projects.compose.builds import BuildError
from coreto.projects.compose.engine import ComposeError, Engine
from coreto.projects.compose.engine_clock_and_disk import DiskWatch
from coreto.projects.compose.files import Files
from coreto.projects.compose.plan import RUN_LABEL, ProjectLimits
from coreto.projects.compose.run import ProjectRun
from coreto.projects.compose.workspace import Workspace
from tests.support.engine import PROJECT, left_behind
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)
SECONDS = 120
"""Maximum wait for a state, on a busy machine."""


class Seen:
    """Keeps what a run reports."""

    def __init__(self):
        self.captured = defaultdict(bytearray)
        self.names, self.lives, self.lines = {}, defaultdict(list), defaultdict(list)
        self.is_finished = False

    def feed(self, data, source=0):
        self.captured[source] += data

    def name(self, address, name):
        self.names[address] = name

    def started(self, name, time):
        self.lives[name].append("started")
        self.began = time

    def logged(self, name, text, time):
        self.lines[name].append(text)

    def exited(self, name, status, time, killed=False):
        self.lives[name].append("killed" if killed else status)

    def tick(self, now):
        self.now = now

    def finish(self):
        self.is_finished = True


def files_of(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}


def name_of(run):
    return run.folder.parents[1].name


def small_project(folder, services):
    (folder / "compose.yaml").write_text("services:\n" + textwrap.indent(textwrap.dedent(services), "  "))
    return folder


def wait_for_line(run, name, text, count=1):
    wait_until(lambda: sum(text in line for line in run.observer.lines[name]) >= count, f"{name}: {text}", SECONDS)


def test_compose_project_runs_with_traffic_capture_and_faults_and_is_cleaned_up(engine, tmp_path, context):
    folder = shutil.copytree(PROJECT, tmp_path / "Trabalho $1 ção")
    before, seen, events, progress = files_of(folder), Seen(), [], []
    with ProjectRun(engine, folder, seen, sink=events.append) as run:
        assert sorted(run.containers) == ["alfa", "beta", "bot-1", "bot-2", "broker", "proxy", "reference"]
        run.build(progress.append)
        assert ("beta", "bot", "broker", "first", "proxy", "reference") in [
            one.services for one in progress if one.state == "built"
        ]
        run.start(hold=["bot-2"])
        assert run.state("bot-2") == "created"
        wait_for_line(run, "alfa", "alfa leads")
        wait_for_line(run, "bot-1", "by beta")
        assert b"READY\x0bSocket-Type\x00\x00\x00\x04XPUB" in seen.captured[0]
        assert run.addresses().items() <= seen.names.items()

        with context.socket(zmq.REQ) as socket:
            socket.connect(run.forward("broker", 5555))
            socket.send(msgpack.packb({"text": "from outside"}))
            assert socket.poll(SECONDS * 1000)
            server = msgpack.unpackb(socket.recv())["by"]
        assert b"from outside\n" in run.read_files(server, "/data").contents["/data/texts"]
        assert run.read_files(server, "/nothing") == Files({}, is_whole=True)

        times = seen.lines["beta"].count("beta leads")
        run.inject(Partition.read("alfa | beta"))
        wait_for_line(run, "beta", "beta leads", times + 1)
        run.restart("beta")
        wait_for_line(run, "beta", "beta is ready", 2)
        wait_for_line(run, "beta", "beta leads", times + 2)
        run.heal()
        assert run.faults().links == ()

        run.inject(Drop.read("bot-1 -> broker 30%"))
        with pytest.raises(ComposeError, match="Only /partition and /drop"):
            run.inject(Delay.read("alfa beta 1s"))
        if engine.traits.can_pause:
            run.pause("alfa")
            assert run.state("alfa") == "paused"
            run.resume("alfa")
        run.kill("alfa")
        with pytest.raises(ComposeError, match="alfa is down" if engine.traits.can_pause else "cannot pause"):
            run.pause("alfa")
        run.restart("bot-2")
        assert run.join("bot") == "bot-3"
        wait_for_line(run, "bot-2", "by beta")
        wait_for_line(run, "bot-3", "by beta")
        assert run.state("alfa") == "killed"
        assert seen.lines["beta"].count("beta is ready") == 2
        assert len(left_behind(engine, name_of(run))) >= 11
        run.stop("bot-2", "bot-3")
        assert [run.state(f"bot-{number}") for number in (1, 2, 3)] == ["running", "killed", "killed"]

    assert (seen.lives["alfa"], seen.lives["beta"]) == (["started", "killed"], ["started", "killed", "started"])
    assert seen.is_finished
    assert [(event.fault, event.on) for event in events if event.target == "alfa"] == [
        ("cut", True), ("cut", False), *[("pause", True), ("pause", False)] * engine.traits.can_pause, ("kill", True)
    ]  # fmt: skip
    assert left_behind(engine, name_of(run)) == []
    assert not run.folder.parents[1].exists()
    assert files_of(folder) == before


WALLS = """
walls:
  image: python:3.11-slim
  environment: [TEACHER, "SEEN=${TEACHER}${HOME}${PATH}${DOCKER_HOST}", "OWN=${OWN}", "PRICE=$$5"]
  volumes: ["./:/all"]
  command: [python, /all/walls.py]
inner:
  image: python:3.11-slim
  volumes: ["./deep/data:/data"]
  command: [python, -c, "bytearray(b'x') * (300 << 20)"]
flood:
  image: python:3.11-slim
  command: [python, -c, "print('x' * 100_000); print('line\\\\n' * 5000); raise KeyError(3)"]
"""
WALLS_PROGRAM = """
import os, pathlib, socket, threading, time
print(*(repr(os.environ.get(name)) for name in ("TEACHER", "SEEN", "OWN", "PRICE")))
for path in ("/all/deep/data", "/all/deep"):
    try:
        os.rename(path, "/all/moved")
    except OSError:
        print("fixed", path)
pathlib.Path("/outside").write_text("x")
try:
    socket.create_connection((socket.gethostbyname("walls").rpartition(".")[0] + ".1", 9), 1)
except OSError as error:
    pathlib.Path("/gateway").write_text(type(error).__name__)
try:
    for count in range(200):
        threading.Thread(target=time.sleep, args=(600,), daemon=True).start()
except RuntimeError:
    print("threads", count < 50)
"""


def test_project_stays_inside_its_sandbox(engine, tmp_path, monkeypatch):
    monkeypatch.setenv("TEACHER", "secret")
    (tmp_path / ".env").write_text("OWN=theirs\r\n", "utf-16")
    (tmp_path / "walls.py").write_text(WALLS_PROGRAM)
    seen, limited = Seen(), engine.traits.can_limit
    with ProjectRun(
        engine, small_project(tmp_path, WALLS), seen, limits=ProjectLimits(memory_mib=100, processes=50)
    ) as run:
        run.build()
        run.start()
        wait_until(lambda: {run.state(name) for name in run.containers} == {"down"}, "all have exited", SECONDS)
        assert "/outside" in run.changed_files("walls")
        is_answered = run.read_files("walls", "/gateway").contents["/gateway"] == b"ConnectionRefusedError"
        if engine.traits.is_podman and not engine.traits.is_rootless:  # only there is the first address the machine's
            assert not is_answered
        network = engine.run("network", "inspect", "--format={{.Internal}} {{.Options}}", f"{name_of(run)}-default")
    assert network.startswith("true ")
    assert "inhibit_ipv4:true" in network or engine.traits.is_podman
    assert seen.lines["walls"] == [
        "None '' 'theirs' '$5'", "fixed /all/deep/data", "fixed /all/deep", *["threads True"] * limited
    ]  # fmt: skip
    assert seen.lives == {"walls": ["started", 0], "inner": ["started", 137 * limited], "flood": ["started", 1]}
    assert "KeyError: 3" in seen.lines["flood"][-10:]
    assert max(map(len, seen.lines["flood"])) <= 2000
    left_out = [int(line.split()[1]) for line in seen.lines["flood"] if "were omitted" in line]
    assert left_out
    assert sum(left_out) + seen.lines["flood"].count("line") >= 4990  # the traceback may have cut a line in two
    assert not run.folder.exists()


def test_failing_build_names_the_service_and_its_last_lines(engine, tmp_path):
    mark = secrets.token_hex(8)
    (tmp_path / "Dockerfile").write_text(f"FROM python:3.11-slim\nRUN echo missing-$((6 * 7)) >&2 && false {mark}\n")
    with ProjectRun(engine, small_project(tmp_path, "server: {build: .}")) as run, pytest.raises(BuildError) as failure:
        run.build()
    assert str(failure.value) == "The image for server could not be built or downloaded."
    assert any("missing-42" in line for line in failure.value.lines)
    assert "\x1b" not in "".join(failure.value.lines)  # the classic builder shows a step's errors in red
    assert left_behind(engine, name_of(run)) == []
    assert mark not in engine.run("ps", "--all", "--no-trunc", "--format={{.Command}}")


def test_container_that_is_created_during_the_removal_is_removed_too(engine, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    space, run = Workspace.open(engine), Engine.run
    label = f"--label={RUN_LABEL}={space.name}"
    engine.run("network", "create", "--internal", label, space.name)
    late = [("run", "--detach", label, f"--network={space.name}", "python:3.11-slim", "sleep", "600")]

    def run_late(self, *arguments):
        if late and arguments[:2] == ("network", "ls"):
            run(self, *late.pop())
        return run(self, *arguments)

    monkeypatch.setattr(Engine, "run", run_late)
    space.remove()
    assert (late, left_behind(engine, space.name)) == ([], [])


def test_container_that_fails_to_start_leaves_the_others_running_until_the_time_limit(engine, tmp_path):
    services = """
    good: {image: "python:3.11-slim", command: sleep 600}
    bad: {image: "python:3.11-slim", command: no-such-program, depends_on: [good]}
    """
    with ProjectRun(engine, small_project(tmp_path, services), Seen(), limits=ProjectLimits(run_seconds=1)) as run:
        run.build()
        with pytest.raises(ComposeError, match=r"Some containers did not start.*no-such-program"):
            run.start()
        assert (run.state("good"), run.state("bad")) == ("running", "created")
        assert run.ended.wait(SECONDS)
        assert run.end_reason == "The project was stopped because it had been running for 1 s."
        assert not engine.inspect(f"{name_of(run)}-good")[0]["State"]["Running"]


PINGING = """
import socket, sys, time
own = socket.socket(type=socket.SOCK_DGRAM)
own.bind(("", 7000))
while sys.argv[1] == "sender":
    time.sleep(0.5)
    try:
        address = socket.gethostbyname("quiet"), 7000
    except OSError:
        continue
    lost = 0
    for _ in range(2000):
        try:
            own.sendto(b"", address)
        except PermissionError:
            lost += 1
    print("lost a third" if 400 < lost < 800 else f"lost {lost}")
time.sleep(600)
"""


@pytest.mark.nightly("only real containers lose packets, and a full disk ends the run, so it can't share CI's")
def test_compose_run_injects_packet_loss_accurately_and_stops_when_the_disk_fills(engine, tmp_path, monkeypatch):
    true_time, seen, events = time.time, Seen(), []
    monkeypatch.setattr(time, "time", lambda: true_time() + 86_400)
    (tmp_path / "a.py").write_text(PINGING)
    services = "".join(
        f"{name}: {{image: 'python:3.11-slim', volumes: ['.:/p'], command: python /p/a.py {name}}}\n"
        for name in ("sender", "quiet")
    )
    with ProjectRun(engine, small_project(tmp_path, services), seen, sink=events.append) as run:
        run.build()
        run.start()
        run.inject(Drop.read("sender -> quiet 30%"))
        wait_for_line(run, "sender", "lost a third")  # of 2000, 600 ± 10 standard deviations
        assert max(abs(moment - seen.began) for moment in (seen.now, events[0].time)) < 3600
        monkeypatch.setattr(DiskWatch, "is_nearly_full", lambda *_reading: True)
        assert run.ended.wait(SECONDS)
        assert "the disk is filling up" in run.end_reason
        assert not any(one["State"]["Running"] for one in engine.inspect(*(f"{name_of(run)}-{n}" for n in seen.lives)))
        with pytest.raises(ComposeError, match="disk is filling up"):
            run.restart("quiet")


BUILDING = """
base: {build: base, image: group-base, scale: 0}
a: {build: {context: ., secrets: [s]}, command: cat /found}
"""


def test_image_build_gets_its_own_secret_and_base_image_but_not_the_hosts_build_cache(engine, tmp_path, monkeypatch):
    if engine.traits.builder == "classic":
        pytest.skip("the classic builder has no secrets and no caches")
    monkeypatch.setenv("DOCKER_TEST_MARK", "variable of the user")
    cache, folder = f"--mount=type=cache,target=/cache,id={secrets.token_hex(8)}", tmp_path / "project"
    (folder / "base").mkdir(parents=True)
    (tmp_path / "Dockerfile").write_text(f"FROM python:3.11-slim\nRUN {cache} touch /cache/of-the-user\n")
    engine.run("rmi", engine.run("build", "--quiet", "--no-cache", tmp_path).strip())
    # A new base makes the step run. `no_cache` would too, but it also empties the cache mount.
    (folder / "base/Dockerfile").write_text(f"FROM python:3.11-slim\nENV BASE=base NEW={secrets.token_hex(8)}\n")
    step = f"RUN {cache} --mount=type=secret,id=s echo $BASE $(cat /run/secrets/s) $(ls /cache) >/found"
    (folder / "Dockerfile").write_text(f"FROM group-base\n{step}\n")
    secret = "s,type=env,src=,env=DOCKER_TEST_MARK"
    (folder / secret).write_text("secret")
    with (small_project(folder, BUILDING) / "compose.yaml").open("a") as file:
        file.write(f"secrets: {{s: {{file: '{secret}'}}}}\n")
    with ProjectRun(engine, folder, Seen()) as run:
        run.build()
        run.start()
        wait_until(lambda: run.state("a") == "down", "it has printed", SECONDS)
    assert run.observer.lines["a"] == ["base secret"]


def test_failure_to_capture_traffic_is_reported_before_any_image_is_built(engine, tmp_path, monkeypatch):
    arguments, progress = helper_image.tcpdump_arguments, []
    monkeypatch.setattr(
        helper_image, "tcpdump_arguments", lambda traits, run, _bridge: arguments(traits, run, "elsewhere")
    )
    (tmp_path / "Dockerfile").write_text("FROM python:3.11-slim\n")
    with (
        ProjectRun(engine, small_project(tmp_path, "a: {build: .}")) as run,
        pytest.raises(ComposeError, match="be captured"),
    ):
        run.build(progress.append)
    assert [one for one in progress if one.services == ("a",)] == []
