"""Runs many commands on a small input and on one ten times as large, and lists those that scale badly.

Each command runs on a terminal. Its time is the processor time of the command and the cluster together. It is *bad* if
it fails, works silently for over a second, needs over 256 MiB, or slows down more than its job explains. An input past
a limit must be refused, as quickly when it is ten times as far past it. The exit status is 1 if a command is bad.

Library calls and web requests are measured in a second chat, the *school*, whose users and channels grow with its
messages. By default, only the smaller one's busiest channel fits into a server's message cache.

Run by `scripts/measure survey`; needs Linux.
"""

import argparse
import random
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import chdir
from functools import partial
from pathlib import Path
from typing import NamedTuple

from coreto.benchmark.load import LoadGenerator
from coreto.client.client import Client
from coreto.net.sockets import make_context
from coreto.web.chat.shared_state import HOME_CHANNEL
from coreto.wire.envelope import write_request
from scripts.measuring.flood import CHANNEL, USER, Flood, prepare
from scripts.measuring.steps import cpu_seconds, peak_mib
from scripts.measuring.terminal import WATCH_SECONDS, Usage, terminal
from tests.projects.tap.group import Group
from tests.support.captures import pcap
from tests.support.cluster import Cluster
from tests.support.pages import ShownCluster
from tests.support.waiting import wait_until

FIXED, LINEAR = 3, 15
"""How many times as long the larger input may take: if the answer's size is fixed, and if it grows with the input."""
NOISE_SECONDS = 0.1
SILENCE_SECONDS_MAX = 1.0
MIB_MAX = 256
OPEN_REQUESTS = 10
"""Few, so that the journal has many small messages, as that of a class does."""
SCHOOL_OPEN_REQUESTS = 500
MESSAGES_PER_NAME = 33
"""The school has a user and a channel for every this many messages."""
SECONDS_OF_PHASE_MIN = 10
"""The tap needs this long to see that a server is down."""
SOLUTION = Path(__file__).parents[3] / "docs/exercises/lamport.py"
CALLS = 3
"""A call's time is the mean of this many. They may go to different servers, each with its own cache."""

type Request = tuple[str, dict[str, object]]


class Job(NamedTuple):
    """A command line or a call's name, how much it may slow down, and whether it must exit with a failure."""

    words: str
    growth_max: int
    must_fail: bool = False


AT_THE_PROMPT = (
    Job("servers", FIXED),
    Job(f"publish {CHANNEL} oi", FIXED),
    Job(f"history {CHANNEL} 50", FIXED),
    Job("search agulha", FIXED),
    Job("unread", FIXED),
    Job("read", FIXED),
    Job("why coordinator", FIXED),
    Job("diagram coordinator", FIXED),
    Job("trace 20 messages", FIXED),
    Job(f"export chat.csv {CHANNEL}", LINEAR),
)
IN_THE_SHELL = (
    Job("diagram run.jsonl", LINEAR),
    Job(f"diagram --channel {CHANNEL} run.jsonl", LINEAR),
    Job("plot run.jsonl", LINEAR),
    Job("export lines run.jsonl --output lines.jsonl", LINEAR),
    Job("export shiviz run.jsonl --output shiviz.log", LINEAR),
    Job("export page run.jsonl --output page.html", LINEAR),
    Job("backup saved --data data", LINEAR),
    Job("restore saved --new-cluster --data restored", LINEAR),
    Job("erase agulha --yes --data data", LINEAR),
    Job("play script.txt --to-the-end", LINEAR),
    Job("export lines cut.jsonl --output cut-lines.jsonl", LINEAR),
    Job("tap group.pcap --journal group.jsonl", LINEAR),
    Job("export report group.jsonl --output report.md", LINEAR),
    Job("diagram --around kill group.jsonl", LINEAR),
    Job("plot --only clocks group.jsonl", LINEAR),
    Job("learn project --in python,javascript,go,java", FIXED),
    Job("learn kafka-log", FIXED),
    Job("simulate kafka_log_node.py --data data", FIXED, must_fail=True),
    Job("simulate class --seeds 0-1 --csv grades.csv", LINEAR),
    Job("play huge.txt --to-the-end", FIXED, must_fail=True),
    Job("learn huge.md", FIXED, must_fail=True),
    Job("scenario check huge.toml", FIXED, must_fail=True),
    Job("simulate huge.py", FIXED, must_fail=True),
    Job("plot huge.jsonl", FIXED, must_fail=True),
)


def main() -> int:
    """Measure and print; return the exit status."""
    parser = argparse.ArgumentParser(prog="scripts/measure survey", description=__doc__)
    parser.add_argument("--messages", type=int, default=5_000, help="in the smaller chat (default: 5000)")
    messages = parser.parse_args().messages
    small_runs = dict(survey(messages))
    bad_count = 0
    for job, large in survey(10 * messages):
        small = small_runs[job]
        faults = ", ".join(broken_rules(job, small, large))
        bad_count += bool(faults)
        print(f"{job.words:46}{small.cpu:6.2f} s{large.cpu:7.2f} s{large.mib:5} MiB  {faults}".rstrip(), flush=True)
    sizes = f"{messages} and {10 * messages} messages, and twice as many in the school"
    print(f"{bad_count} of {len(small_runs)} commands and calls are bad, with {sizes}")
    return 1 if bad_count else 0


def broken_rules(job: Job, small: Usage, large: Usage) -> Iterator[str]:
    for status in {small.status, large.status}:
        if bool(status) != job.must_fail:
            yield f"exit status {status}"
    if large.cpu > job.growth_max * small.cpu + NOISE_SECONDS:
        yield f"over {job.growth_max} times as slow"
    if large.silence > SILENCE_SECONDS_MAX:
        yield f"silent for {large.silence:.1f} s"
    if large.mib > MIB_MAX:
        yield f"over {MIB_MAX} MiB"


def survey(messages: int) -> Iterator[tuple[Job, Usage]]:
    """Fill a chat, and run every job: first in the running cluster, and then on the files that it leaves."""
    with tempfile.TemporaryDirectory(prefix="coreto-figures-") as folder, chdir(folder):
        with Cluster(Path(folder), "--data", "data", "--journal", "run.jsonl") as cluster:
            fill(cluster, messages)
            for job in AT_THE_PROMPT:
                cluster_before = cpu_seconds(cluster.pid)
                usage = at_the_prompt(job.words)
                yield job, usage._replace(cpu=usage.cpu + cpu_seconds(cluster.pid) - cluster_before)
        write_inputs(messages)
        write_group_inputs(messages)
        for job in IN_THE_SHELL:
            yield job, run(job.words.split())
        yield from survey_school(Path(folder), 2 * messages)


def survey_school(folder: Path, messages: int) -> Iterator[tuple[Job, Usage]]:
    with Cluster(folder, "--data", "school") as cluster:
        fill_school(cluster, messages)
    # After a restart the caches are empty, whatever the size.
    with Cluster(folder, "--data", "school") as cluster, Client(cluster.broker) as client:
        page = ShownCluster(cluster.ready["page"], cluster.broker, folder, cluster.pid)
        wait_until(partial(is_idle, cluster), "the servers have indexed the log", WATCH_SECONDS)
        ask_page(page, "enter", user="aluno1")  # the first request imports the web server
        # A list of conversations has ten times as many rows in the larger school.
        calls: dict[Job, Callable[[], object]] = {
            Job("web: enter", FIXED): partial(ask_page, page, "enter"),
            Job("Client.places", LINEAR): partial(client.places, USER),
            Job("Client.history, the latest", FIXED): partial(client.history, channel=HOME_CHANNEL),
            Job("Client.history, all", LINEAR): partial(client.history, channel=HOME_CHANNEL, after=0, limit=messages),
            Job("Client.search", FIXED): partial(client.search, USER, "agulha"),
            Job("web: history", FIXED): partial(ask_page, page, "history", place=HOME_CHANNEL),
            Job("web: places", LINEAR): partial(ask_page, page, "places"),
        }
        for job, call in calls.items():
            yield job, usage_of_call(cluster, call)


def fill_school(cluster: Cluster, messages: int) -> None:
    """One channel has half the messages. `USER` is in a tenth of the others, and hears from a tenth of the users."""
    count = max(2, messages // MESSAGES_PER_NAME)
    users = [f"aluno{number}" for number in range(count)]
    channels = [HOME_CHANNEL, *(f"sala{number}" for number in range(count))]
    send_all(cluster, [("login", {"user": user}) for user in (USER, *users)])
    send_all(cluster, [("channel", {"channel": channel}) for channel in channels])
    send_all(cluster, [("place", {"user": USER, "place": channel, "joined": True}) for channel in channels[::10]])
    chance = random.Random(1)
    requests: list[Request] = []
    for number in range(messages):
        text = f"prova de redes, item{number}" if number else "agulha"
        if number % 20 == 19:
            requests.append(("message", {"src": chance.choice(users[::10]), "dst": USER, "message": text}))
        else:
            channel = chance.choice(channels) if number % 2 else HOME_CHANNEL
            requests.append(("publish", {"user": chance.choice(users), "channel": channel, "message": text}))
    send_all(cluster, requests)
    cluster.wait_applied()


def send_all(cluster: Cluster, requests: list[Request]) -> None:
    bodies = [write_request(service, data, 0, 0.0) for service, data in requests]

    def body(number: int) -> bytes:
        """A busy machine may refuse some requests. The generator then sends as many more."""
        return bodies[(number - 1) % len(bodies)]

    with make_context() as context:
        LoadGenerator(context, cluster.broker, body, window=SCHOOL_OPEN_REQUESTS, total=len(bodies)).run()


def is_idle(cluster: Cluster) -> bool:
    """Whether the cluster uses under a tenth of a core, for the next second."""
    before = cpu_seconds(cluster.pid)
    time.sleep(1)
    return cpu_seconds(cluster.pid) - before < 0.1


def ask_page(page: ShownCluster, route: str, **fields: object) -> None:
    answer = page.ask(f"/chat/{route}", {"lang": "en", "user": USER, **fields})
    assert "error" not in answer, answer


def usage_of_call(cluster: Cluster, call: Callable[[], object]) -> Usage:
    before = time.process_time() + cpu_seconds(cluster.pid)
    for _call in range(CALLS):
        call()
    cpu = time.process_time() + cpu_seconds(cluster.pid) - before
    return Usage(status=0, cpu=cpu / CALLS, mib=peak_mib(cluster.pid), silence=0.0)


def fill(cluster: Cluster, messages: int) -> None:
    with make_context() as context:
        prepare(context, cluster.broker)
        at_the_prompt(f"publish {CHANNEL} agulha")
        Flood(context, cluster.broker, messages, OPEN_REQUESTS).run()
    cluster.wait_applied()


def write_inputs(messages: int) -> None:
    """Write a protocol script, a damaged journal, and files that are too large, whose zeros take no room on disk."""
    Path("cut.jsonl").write_bytes(Path("run.jsonl").read_bytes()[:-20])
    opening = "stage 3 broker\nrun 1\nlogin ana\nchannel ana geral\nrun 1\n"
    Path("script.txt").write_text(opening + "publish ana geral oi\nrun 0.05\n" * (messages // 100), "utf-8")
    for suffix in ("txt", "md", "toml", "py", "jsonl"):
        with Path(f"huge.{suffix}").open("wb") as file:
            file.truncate(messages << 22)


def write_group_inputs(messages: int) -> None:
    """Write a group's capture with a kill and a restart, and a class's solutions, each in two files."""
    seconds = max(SECONDS_OF_PHASE_MIN, messages // 100)
    group = Group().work(seconds).kill("s1").work(seconds).start("s1").work(seconds)
    Path("group.pcap").write_bytes(pcap(group.wire.packets))
    for student in range(max(2, messages // 500)):
        folder = Path("class", f"aluno{student}")
        folder.mkdir(parents=True)
        (folder / "lamport.py").write_text(f"import student\n{SOLUTION.read_text('utf-8')}", "utf-8")
        (folder / "student.py").write_text(f"NUMBER = {student}\n", "utf-8")


def at_the_prompt(line: str) -> Usage:
    return run(["exec", "--data", "data", "--user", USER, line])


def run(arguments: list[str]) -> Usage:
    with terminal(arguments) as screen:
        return screen.watch_to_the_end()


if __name__ == "__main__":
    sys.exit(main())
