"""What `diagram`, `open` and `export page` cost for a large journal: processor seconds, and memory.

Without `--journal`, the messages of a recorded run are repeated before that run until the file has the wanted size.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

RECORDED = Path(__file__).parents[2] / "docs/pictures/plot-kill.jsonl"
TRAFFIC = ("sent", "received", "applied")


def write(path, megabytes):
    header, *lines = RECORDED.read_text("utf-8").splitlines()
    traffic = [event for event in map(json.loads, lines) if event["event"] in TRAFFIC]
    first = traffic[0]["time"]
    rounds = int(megabytes * 10**6 / sum(len(json.dumps(event, separators=(",", ":"))) for event in traffic))
    with path.open("w", encoding="utf-8") as file:
        print(header, file=file)
        for number in range(rounds):
            for event in traffic:
                # About 8,000 events a second, as under full load.
                shift = first - event["time"] + (event["time"] - first) / (traffic[-1]["time"] - first) * 0.2
                shift += 0.2 * (number - rounds) - 1
                moved = {key: event[key] + shift for key in ("time", "app") if key in event}
                named = {key: f"{event[key]}-{number}" for key in ("id", "message") if key in event}
                print(json.dumps(event | moved | named, separators=(",", ":")), file=file)
        print(*lines, sep="\n", file=file)


def measure(words, code):
    """`code` is the folder with the package to measure. `open` is stopped when it has printed its address."""
    command, pipe = [sys.executable, "-m", "coreto", *map(str, words)], subprocess.PIPE
    with subprocess.Popen(
        command, stdout=subprocess.DEVNULL, stderr=pipe, env=os.environ | {"PYTHONPATH": code}
    ) as child:
        assert child.stderr is not None
        said = child.stderr.readline()
        if words[0] == "open":
            assert b"http://" in said, said
            child.kill()
        _pid, status, usage = os.wait4(child.pid, 0)
    assert words[0] == "open" or not status, said
    megabytes = usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024) / 10**6
    return f"{usage.ru_utime + usage.ru_stime:.1f} s, {megabytes:.0f} MB"


def main():
    parser = argparse.ArgumentParser(prog="scripts/measure reading", description=__doc__)
    parser.add_argument("--megabytes", type=float, default=100, help="size of the journal (default: 100)")
    parser.add_argument("--journal", type=Path, help="measure this journal")
    parser.add_argument("--beside", type=Path, help="another checkout, measured in turn with this one")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        path = options.journal or Path(folder, "large.jsonl")
        if not options.journal:
            write(path, options.megabytes)
        for words in (["diagram"], ["open", "--no-browser"], ["export", "page"]):
            other = f"; beside: {measure([*words, path], str(options.beside / 'app'))}" if options.beside else ""
            print(f"{' '.join(words)}: {measure([*words, path], '')}{other}", flush=True)


if __name__ == "__main__":
    main()
