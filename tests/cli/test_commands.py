"""Commands that need no cluster."""

import json
import re
import subprocess
import sys

import pytest

from coreto.wire.request_readers import READERS
from tests.support.program import environment, run

pytestmark = pytest.mark.processes

NODE_KINDS = {"array", "boolean", "integer", "null", "number", "object", "string"}


@pytest.fixture(scope="module")
def document():
    finished = run("schema")
    assert (finished.returncode, finished.stderr) == (0, "")
    return json.loads(finished.stdout)


def walk(node):
    """Yield every map inside a document."""
    if isinstance(node, dict):
        yield node
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from walk(child)


def resolved(document, schema):
    """Return the definition that a reference points to."""
    reference = schema.get("$ref")
    if reference is None:
        return schema
    assert reference.startswith("#/$defs/")
    return document["$defs"][reference.removeprefix("#/$defs/")]


def test_schema_command_prints_a_valid_json_schema(document):
    assert document["$schema"] == "https://json-schema.org/draft/2020-12/schema"
    for node in walk(document):
        if isinstance(node.get("$ref"), str):
            resolved(document, node)
        if isinstance(node.get("type"), str):
            assert node["type"] in NODE_KINDS
        if isinstance(node.get("properties"), dict):
            assert set(node.get("required", ())) <= set(node["properties"])


def test_the_schema_names_every_service(document):
    requests = [resolved(document, schema) for schema in document["requests"]]
    named = {value for request in requests for value in request["properties"]["type"]["enum"]}
    assert named == set(READERS)


def test_protocol_schema_covers_request_publication_peer_and_backend_messages(document):
    for family in ("requests", "publications", "peers", "backend"):
        assert document[family]


@pytest.mark.parametrize("last", [0, pytest.param(1, marks=pytest.mark.nightly("CI simulates one seed"))])
def test_simulation_prints_its_seeds_and_then_its_results(last):
    finished = run("simulate", "--seeds", f"0-{last}", "--servers", "3", "--lang", "en", seconds=60.0)
    assert (finished.returncode, finished.stderr) == (0, "")
    first, *rest = finished.stdout.splitlines()
    assert re.match(rf"seeds 0 to {last}, 3 servers", first)
    assert "violations: 0" in rest
    assert f"runs: {last + 1}" in rest


@pytest.mark.parametrize(("language", "words"), [("pt", "laboratório"), ("en", "distributed systems lab")])
def test_help_is_in_the_language_set_in_the_environment(monkeypatch, language, words):
    plain = environment()
    monkeypatch.setattr("tests.support.program.environment", lambda: {**plain, "CORETO_LANG": language})
    finished = run("--help")
    assert finished.returncode == 0
    assert words in finished.stdout


def test_usage_error_is_printed_to_standard_error():
    finished = run("up", "--servers", "many", "--lang", "en")
    assert (finished.returncode, finished.stdout) == (2, "")
    assert "many" in finished.stderr
    assert "See coreto up --help." in finished.stderr


HEAVY = ["zmq", "msgpack", "msgspec", "prompt_toolkit", "coreto.client.client", "coreto.core"]


def test_help_does_not_import_large_modules():
    look = "import sys, coreto.cli.parser as p; p.build(); print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", look], check=True, capture_output=True, text=True).stdout.split()
    assert [name for name in HEAVY if name in loaded] == []


LOADED_WHEN_USED = {
    "coreto.simulator",
    "coreto.teaching.scenarios",
    "nats",
    "coreto.launcher.jetstream.nats",
    "coreto.launcher.offline.backup",
    "coreto.launcher.supervision.process_runner",
    "coreto.roles.external_servers",
    "coreto.views.why",
    "coreto.views.picture.event_selection",
    "coreto.commands.chat.export_formats",
}


def test_cluster_startup_does_not_import_rarely_used_modules():
    look = "import sys, coreto.cli.launch.up, coreto.prompt.run; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", look], check=True, capture_output=True, text=True).stdout.split()
    assert LOADED_WHEN_USED.isdisjoint(loaded), LOADED_WHEN_USED.intersection(loaded)
