"""The examples of the manual, as a reader would run them. `test_readme.py` keeps the Portuguese ones the same."""

import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

import coreto
from coreto import Client
from tests.embedded.programs import SECONDS, run_python

pytestmark = pytest.mark.processes

ROOT = Path(__file__).parents[2]


def examples(page):
    return re.findall(r"^```python\n(.*?)^```$", (ROOT / page).read_text("utf-8"), re.MULTILINE | re.DOTALL)


FIRST, BOT, FIXTURE, NOTEBOOK, ASYNCIO, POLLING = examples("docs/en/python.md")


def test_readme_example_prints_its_message_and_leaves_no_files(tmp_path):
    assert examples("README.md") == [FIRST]
    folder = tmp_path / "empty"
    folder.mkdir()
    assert run_python(folder, "-c", FIRST) == "still here\n"
    assert not list(folder.iterdir())


def test_documented_bot_example_replies_to_a_direct_message(local, ana):
    with subprocess.Popen([sys.executable, "-c", BOT, local.broker], stdout=subprocess.PIPE, text=True) as bot:
        try:
            assert bot.stdout
            assert bot.stdout.readline() == "ready\n"
            answers = ana.subscribe(user="ana")
            local.execute("/message eco oi", user="ana")
            assert answers.receive(SECONDS).message == "OI"
        finally:
            bot.kill()


def test_documented_pytest_fixture_example_passes(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "test_chat.py").write_text(FIXTURE, "utf-8")
    assert "1 passed" in run_python(tmp_path, "-m", "pytest", "test_chat.py")


def test_documented_notebook_example_draws_an_election_diagram(tmp_path):
    run_python(tmp_path, "-c", NOTEBOOK)
    assert "announces itself as coordinator" in (tmp_path / "election.svg").read_text("utf-8")


def test_documented_asyncio_example_receives_messages_from_two_channels(tmp_path):
    assert sorted(run_python(tmp_path, "-c", ASYNCIO).splitlines()) == ["lab oi", "sala oi"]


def test_polling_example_receives_pending_messages(tmp_path):
    patient = "import coreto.client.subscription_driver as driver; driver.REPLY_GRACE = 60.0\n"
    assert run_python(tmp_path, "-c", patient + POLLING) == "0\n1\n2\n3 stored\n"


@pytest.mark.nightly("however few the examples, mypy first has to analyse all of the client, which takes half a minute")
def test_examples_pass_strict_mypy(tmp_path):
    files = []
    for number, example in enumerate(examples("docs/en/python.md")):
        files.append(tmp_path / f"example_{number}.py")
        files[-1].write_text(example, "utf-8")
    options = ["--strict", "--config-file=", "--follow-imports=silent", f"--cache-dir={ROOT / '.cache/mypy-manual'}"]
    environment = os.environ | {"MYPYPATH": str(ROOT / "app")}
    command = [sys.executable, "-m", "mypy", *options, *files]
    checked = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert checked.stdout == f"Success: no issues found in {len(files)} source files\n", checked.stderr


def test_client_docstring_example_can_run_twice_on_a_new_cluster(local, ana):
    example = textwrap.dedent(str(Client.__doc__).split("\n\n")[1]).replace("tcp://127.0.0.1:5555", local.broker)
    exec(f"{example}\n{example}", {"Client": Client})
    assert [row.message for row in ana.history(channel="geral")] == ["oi", "oi"]


def test_manual_uses_only_exported_names():
    page = (ROOT / "docs/en/python.md").read_text("utf-8")
    imported = ", ".join(re.findall(r"from coreto import (.+)", page)).split(", ")
    for name in {*imported, *re.findall(r"\bcoreto\.(\w+)", page)}:
        assert name in coreto.__all__
        assert getattr(coreto, name)


def test_importing_coreto_does_not_import_zmq_or_msgspec(tmp_path):
    assert run_python(tmp_path, "-c", "import coreto, sys; print({'zmq', 'msgspec'} & set(sys.modules))") == "set()\n"
