"""Malformed files: every command reports them with one sentence."""

import pytest

from coreto.cli import main
from coreto.cli.statuses import DONE, INTERNAL

pytestmark = pytest.mark.processes

DEPTH = 5_000
JSON = b'{"journal": "coreto", "token": "x", "more": ' + b"[" * DEPTH
FILES = {
    "deep TOML": b"x = " + b"[" * DEPTH,
    "deep JSON": JSON,
    "deep second line": b'{"journal":"coreto","version":1,"program":"1","command":"up","started":1}\n' + JSON + b"\n",
    "no text": b"\xff\xfe\x80\n",
    "zero bytes": b"\0" * 100,
    "nothing": b"",
}
READERS = {
    "scenario": ("x.toml", ["scenario", "check", "{file}"]),
    "settings": ("coreto.toml", ["doctor"]),
    "diagram": ("x.jsonl", ["diagram", "{file}"]),
    "plot": ("x.jsonl", ["plot", "{file}"]),
    "export": ("x.jsonl", ["export", "shiviz", "{file}"]),
    "replay": ("x.json", ["simulate", "--replay", "{file}"]),
    "backup": ("backup.json", ["restore", "{folder}", "--new-cluster", "--data", "{folder}/new"]),
    "control file": ("control.json", ["exec", "--data", "{folder}", "/servers"]),
    "key": ("cluster.key", ["key", "--data", "{folder}"]),
}
"""Each kind of file that a command reads, with that command."""


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("content", FILES.values(), ids=FILES.keys())
def test_malformed_file_gives_a_clear_error(reader, content, tmp_path, capsys, monkeypatch):
    name, command = READERS[reader]
    file = tmp_path / name
    file.write_bytes(content)
    file.chmod(0o600)
    monkeypatch.setenv("CORETO_CONFIG", str(file) if reader == "settings" else "")
    try:
        status = main([word.format(file=file, folder=tmp_path) for word in command])
    except SystemExit as ended:  # argparse refuses it
        status = int(ended.code or 0)
    said = capsys.readouterr()
    assert status not in (DONE, INTERNAL) or (reader, content) == ("settings", b"")
    assert said.out + said.err
