"""Nothing that a release offered may disappear: commands, flags, settings, names, keys, routes, the Python API."""

import http.client
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from coreto.cli.parser import parse
from coreto.net.security import make_key
from tests.compatibility.surface import declared, observed, on_files
from tests.support.pages import ANSWER_SECONDS, headers_of, shown_cluster

pytestmark = pytest.mark.processes

RELEASED = {
    line
    for path in Path(__file__).with_name("files").glob("surface-*.txt")
    for line in path.read_text("utf-8").splitlines()
}
ROUTES = (
    "GET /", "GET /phone", "GET /files/icon.svg", "GET /live", "GET /drawing/lanes", "GET /guide",
    "GET /guide/en/ten-minutes", "GET /guide/pt/dez-minutos", "POST /run", "POST /lesson", "POST /play",
)  # fmt: skip
"""The released routes of the web interface. `POST /share` would open it to the network; tests/page holds it."""


def test_every_public_name_from_earlier_releases_still_exists():
    released = {line for line in RELEASED if not line.startswith(("json ", "files "))}
    assert len(released) > 1000
    assert sorted(released - set(declared())) == []


@pytest.mark.timeout(400)
def test_every_released_json_key_is_still_printed():
    released = {line for line in RELEASED if line.startswith("json ")}
    assert len(released) > 100
    assert sorted(released - set(observed())) == []


def test_offline_commands_keep_their_released_exit_codes_columns_and_json_keys():
    released = {line for line in RELEASED if line.startswith("files ")}
    assert len(released) > 100
    assert sorted(released - set(on_files())) == []


def test_every_released_route_still_exists():
    def status(route):
        method, path = route.split()
        with closing(
            http.client.HTTPConnection(urlsplit(cluster.address).netloc, timeout=ANSWER_SECONDS)
        ) as connection:
            connection.request(
                method, f"{path}?lang=en", "{}" if method == "POST" else None, headers_of(cluster.address)
            )
            return connection.getresponse().status

    with shown_cluster() as cluster:
        assert status("GET /nowhere") == 404
        assert [route for route in ROUTES if status(route) in (404, 405)] == []


@pytest.mark.parametrize("command", ["members", "promote s4", "remove s4"])
def test_commands_for_members_accept_a_join_code(command):
    assert callable(parse([*command.split(), "--join", make_key().code]).run)
