"""What `diagram`, `open` and `export page` cost for a large journal: processor seconds, and memory.

Without `--journal`, a cluster is recorded under load for 10 MB, and then its coordinator is killed. The time under load
is repeated until the file has the wanted size. With `--beside`, the other checkout records it, so both can read it.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

from coreto.net.sockets import make_context
from coreto.page.web.access_keys import KEY_HEADER, TAB_HEADER
from scripts.measuring.flood import Flood, prepare
from scripts.measuring.steps import cpu_seconds
from tests.support.cluster import Cluster
from tests.support.program import run

RECORDED_BYTES = 10_000_000
TRAFFIC = ("sent", "received", "applied", "log_changed")
_MOVED = re.compile(r'(?<="time":)[0-9.]+|(?<="app":)[0-9.]+')
_NAMED = re.compile(r'(?<="id":")|(?<="message":")')


def record(folder: Path, outstanding: int) -> Path:
    path, context = folder / "recorded.jsonl", make_context()
    with Cluster(folder, "--data", folder / "data", "--journal", path) as cluster:
        prepare(context, cluster.broker)
        flood = Flood(context, cluster.broker, outstanding=outstanding)
        flood.start()
        while path.stat().st_size < RECORDED_BYTES:
            time.sleep(0.05)
        run("exec", "--data", folder / "data", "/kill s3")
        time.sleep(0.5)
        flood.finish()
        cluster.end()
    context.destroy(linger=0)
    return path


def stretch(recorded: Path, path: Path, megabytes: float) -> None:
    """Repeat the messages from the first applied publication to the kill. Their log indexes repeat too."""
    lines = recorded.read_text("utf-8").splitlines(keepends=True)
    begin = next(place for place, line in enumerate(lines) if '"applied"' in line and '"publish"' in line)
    end = next(place for place, line in enumerate(lines) if '"fault_changed"' in line)
    busy = "".join(line for line in lines[begin:end] if json.loads(line)["event"] in TRAFFIC)
    seconds = json.loads(lines[end])["time"] - json.loads(lines[begin])["time"]
    rounds = max(0, round((megabytes * 1e6 - recorded.stat().st_size) / len(busy)))

    def later(text: str, number: int) -> str:
        return _MOVED.sub(lambda found: repr(float(found[0]) + number * seconds), text)

    with path.open("w", encoding="utf-8") as file:
        file.writelines(lines[:begin])
        for number in range(rounds):
            file.write(_NAMED.sub(str(number), later(busy, number)))
        file.write(later("".join(line for line in lines[begin:] if '"routine"' not in line), rounds))


def measure(words: list[str], path: Path, code: str) -> str:
    """`code` is the folder with the package to measure. `open` is stopped when it has sent its last frame."""
    command, first = [sys.executable, "-m", "coreto", *words, str(path)], ""
    with subprocess.Popen(
        command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, env=os.environ | {"PYTHONPATH": code}
    ) as child:
        assert child.stderr is not None
        said = child.stderr.readline().decode()
        if words[0] == "open":
            try:
                times = [cpu_seconds(child.pid) for _picture in _pictures(said, path.stem)]
                first = f" (its first picture after {times[0]:.1f} s)"
            finally:
                child.kill()
        _pid, status, usage = os.wait4(child.pid, 0)
    assert words[0] == "open" or not status, said
    return f"{usage.ru_utime + usage.ru_stime:.1f} s{first}, {usage.ru_maxrss * 1024 / 1e6:.0f} MB"


def _pictures(said: str, title: str) -> Iterator[None]:
    """Read the stream like a browser. Yield when the page has all frames of the beginning, and of the whole journal."""
    address, key = said.rsplit(maxsplit=1)[-1].split("#k=")
    request = urllib.request.Request(f"{address}live", headers={KEY_HEADER: key, TAB_HEADER: "0123456789abcdef"})
    while True:
        with urllib.request.urlopen(request) as stream:
            about = {"frames": 1, "title": title}  # a release without chapters has made all frames by now
            for line in stream:
                if line.startswith(b'{"recording"'):
                    about = json.loads(line)["recording"]
                elif line.startswith(f'{{"number":{about["frames"]},'.encode()):
                    yield
                    if about["title"] == title:
                        return


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure reading", description=__doc__)
    parser.add_argument("--megabytes", type=float, default=100, help="size of the journal (default: 100)")
    parser.add_argument("--outstanding", type=int, default=8, help="open requests while it is recorded (default: 8)")
    parser.add_argument(
        "--journal", type=Path, help="measure this journal; if it does not exist, keep the new one there"
    )
    parser.add_argument("--beside", type=Path, help="another checkout, measured in turn with this one")
    options = parser.parse_args()
    other = str(options.beside / "app") if options.beside else ""
    with tempfile.TemporaryDirectory() as folder:
        path = options.journal or Path(folder, "large.jsonl")
        if not path.exists():
            with mock.patch.dict(os.environ, PYTHONPATH=other):
                recorded = record(Path(folder), options.outstanding)
            stretch(recorded, path, options.megabytes)
        print(f"{path.stat().st_size / 1e6:.0f} MB")
        for words in (["diagram"], ["open", "--no-browser"], ["export", "page"]):
            beside = f"; beside: {measure(words, path, other)}" if other else ""
            print(f"{' '.join(words)}: {measure(words, path, '')}{beside}", flush=True)


if __name__ == "__main__":
    main()
