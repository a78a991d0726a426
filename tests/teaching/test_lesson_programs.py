"""Every program and solution that a lesson prints runs, and every excerpt is in the starter."""

import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from coreto import LocalCluster
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.processes, pytest.mark.parametrize("language", ["en", "pt"])]

DOCS = Path(__file__).parents[2] / "docs"
STARTER = (DOCS / "protocol/starters/client.py").read_text("utf-8")
BLOCK_COUNTS = {"own-client": 4, "publish-subscribe": 4, "request-reply": 4}


def lesson_text(language, lesson):
    return (DOCS / language / "lessons" / f"{lesson}.md").read_text("utf-8")


def python_blocks(language, lesson):
    return re.findall(r"```python\n(.*?)```", lesson_text(language, lesson), re.DOTALL)


@pytest.fixture
def start(tmp_path):
    """Return a function that starts a program, with free ports in place of the lessons'."""
    addresses = {f"tcp://127.0.0.1:{port}": free_address() for port in (7001, 7002)}
    with ExitStack() as stack:

        def start_program(source):
            for printed, free in addresses.items():
                source = source.replace(printed, free)
            output = tmp_path / f"output-{len(list(tmp_path.iterdir()))}"
            stdout = stack.enter_context(output.open("w"))
            command = [sys.executable, "-u", "-c", source]
            process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=stdout, bufsize=0))
            stack.callback(process.kill)
            return process, output

        yield start_program


def test_no_lesson_has_a_program_that_these_tests_miss(language):
    counts = {path.stem: len(python_blocks(language, path.stem)) for path in (DOCS / language / "lessons").glob("*.md")}
    assert {lesson: count for lesson, count in counts.items() if count} == BLOCK_COUNTS


@pytest.mark.parametrize("servers", [[1], [2, 3]], ids=["direct", "through the broker"])
def test_request_gets_its_reply(language, start, servers):
    blocks = python_blocks(language, "request-reply")
    *_broker, (_server, received) = [start(blocks[number]) for number in servers]
    client, reply = start(blocks[0])
    assert client.wait(30) == 0
    assert (received.read_text(), reply.read_text()) == ("m1\n", "OK\n")


def test_publications_reach_their_subscribers(language, start):
    _proxy, (_lab, in_lab), (publisher, _), (_ana, for_ana) = map(start, python_blocks(language, "publish-subscribe"))

    def have_arrived():
        publisher.stdin.write(b"lab m1\nana m2\n")  # again and again, because a late subscriber misses them
        return in_lab.read_text().endswith("\n") and for_ana.read_text().endswith("\n")

    wait_until(have_arrived, "both publications")
    assert in_lab.read_text().startswith("[b'lab', b'm1']\n")
    assert for_ana.read_text().startswith("[b'ana', b'm2']\n")


def test_excerpts_are_in_the_starter(language):
    *excerpts, _solution = python_blocks(language, "own-client")
    assert [line for line in "".join(excerpts).splitlines() if line not in STARTER] == []


def test_solution_lists_the_users_and_still_sends_direct_messages(language, tmp_path):
    solution = python_blocks(language, "own-client")[-1]
    solved, count = re.subn(r" +for line in .*\n +if .*\n", lambda _match: solution, STARTER)
    assert count == 1
    (tmp_path / "client.py").write_text(solved, "utf-8")
    prefix = re.search(r"(?:begins with|começa com)\s+`(.+?)`", lesson_text(language, "own-client"))[1]
    with LocalCluster(servers=1) as cluster, cluster.client() as client:
        client.login("bia")
        command = [sys.executable, tmp_path / "client.py", "caio", "geral", cluster.broker, cluster.proxy]
        typed = f"?\n{prefix} bia segredo\noi\n"
        ran = subprocess.run(command, input=typed, capture_output=True, text=True, timeout=30, check=False)
        assert "bia, caio" in ran.stdout, ran.stderr
        assert [message.message for message in client.history(user="bia")] == ["segredo"]
        assert [message.message for message in client.history(channel="geral")] == ["oi"]
