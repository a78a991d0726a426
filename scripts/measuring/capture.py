"""How fast `coreto tap` reads a capture, and in how much memory: for one size, and for ten times that size.

The capture is that of a whole system of the course. Times are processor seconds of the whole command.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.captures import System, pcap


def write(path, form, megabytes):
    system = System(form)
    with path.open("wb") as file:
        file.write(pcap([]))
        while file.tell() < megabytes * 10**6:
            packets = system.chat(99).wire.packets
            # Each segment is acknowledged by a packet of its own: more than TCP sends.
            acks = [one._replace(source=one.target, target=one.source, flags=0x10, data=b"") for one in packets]
            file.write(pcap(one for both in zip(packets, acks, strict=True) for one in both)[24:])
            packets.clear()


def measure(path):
    with subprocess.Popen([sys.executable, "-m", "coreto", "tap", "--json", path], stdout=subprocess.PIPE) as child:
        assert child.stdout is not None
        summary = json.loads(child.stdout.read())
        usage = os.wait4(child.pid, 0)[2]
    assert summary["lamport"], summary
    assert not summary["problems"], summary
    return (
        summary["messages"],
        usage.ru_utime + usage.ru_stime,
        usage.ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10),
    )


def main():
    parser = argparse.ArgumentParser(prog="scripts/measure capture", description=__doc__)
    parser.add_argument("--megabytes", type=float, default=10, help="size of the smaller capture (default: 10)")
    parser.add_argument("--formats", default="msgpack,json,protobuf")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "system.pcap")
        for form in options.formats.split(","):
            times = []
            for megabytes in (options.megabytes, 10 * options.megabytes):
                write(path, form, megabytes)
                messages, seconds, memory = measure(path)
                times.append(seconds)
                rate = messages / seconds
                print(
                    f"{form} {megabytes:g} MB: {messages:,} messages, {seconds:.1f} s, {rate:,.0f}/s, {memory:.0f} MiB"
                )
            print(f"{form}: ten times the file takes {times[1] / times[0]:.1f} times as long")


if __name__ == "__main__":
    main()
