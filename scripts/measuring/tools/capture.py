"""How fast `coreto tap` reads a capture, and in how much memory: for one size, and for ten times that size.

The capture is that of a whole system of the course. Times are processor seconds of the whole command. Even
these depend on what else the machine does, so the small file is read ten times while the large one is read once.
With `--live`: how long after its packet a message of a running project is on the page. This needs Docker on Linux.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.support.captures import ACK, SYN, System, pcap

MEGABYTES_OF_300_000 = 66
PAIRS = 3
LIVE_SECONDS = 15
DELAYS = """(seconds) => new Promise((done) => {
  const delays = [];
  const [day, seen] = [86_400_000, new Set(document.querySelectorAll(".tap-log tbody tr"))];
  new MutationObserver(() => {
    for (const row of document.querySelectorAll(".tap-log tbody tr:has(button)")) {
      const sent = Date.parse(`1970-01-01T${row.querySelector("time").textContent}Z`);
      if (!seen.has(row)) delays.push(((Date.now() - sent) % day) / 1000);
      seen.add(row);
    }
  }).observe(document.querySelector(".tap-log tbody"), { childList: true });
  setTimeout(() => done(delays), seconds * 1000);
})"""
"""For each new row of a message in the tab Logs, the seconds since the time of its packet."""


def acknowledgment(packet):
    end = packet.sequence + len(packet.data) + bool(packet.flags & SYN)
    return packet._replace(
        source=packet.target, target=packet.source, sequence=packet.acknowledged, acknowledged=end, flags=ACK, data=b""
    )


def write(path, form, megabytes):
    """Write a capture, and return its size in bytes when it had reached a tenth of the size."""
    system, tenth = System(form), 0
    with path.open("wb") as file:
        file.write(pcap([]))
        while file.tell() < megabytes * 10**6:
            packets = system.chat(99).wire.packets
            # Each segment is acknowledged by a packet of its own: more than TCP sends.
            acks = map(acknowledgment, packets)
            pairs = zip(packets, acks, strict=True)
            file.write(pcap(one for both in pairs for one in both[: 1 + (both[0].flags != SYN)])[24:])
            packets.clear()
            tenth = tenth or (file.tell() if file.tell() >= megabytes * 10**5 else 0)
    return tenth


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


def compare(folder, form, megabytes):
    small, large = folder / "small.pcap", folder / "large.pcap"
    tenth = write(large, form, 10 * megabytes)
    with large.open("rb") as file:
        small.write_bytes(file.read(tenth))
    with ThreadPoolExecutor(1) as pool:
        of_large = pool.submit(measure, large)
        of_small = [statistics.mean(column) for column in zip(*(measure(small) for _run in range(10)), strict=True)]
    for size, (messages, seconds, memory) in ((megabytes, of_small), (10 * megabytes, of_large.result())):
        rate = messages / seconds
        print(f"{form} {size:g} MB: {messages:,.0f} messages, {seconds:.1f} s, {rate:,.0f}/s, {memory:.0f} MiB")
    print(f"{form}: ten times the file takes {of_large.result()[1] / of_small[1]:.1f} times as long")


def cost(*command):
    """Return the processor seconds and the peak memory, in MiB, of a command."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as child:
        _pid, status, usage = os.wait4(child.pid, 0)
    assert status == 0, command
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10)


def beside_tshark(folder, tshark):
    path, coreto = folder / "run.pcap", (sys.executable, "-m", "coreto")
    write(path, "msgpack", MEGABYTES_OF_300_000)
    ratios = []
    for _pair in range(PAIRS):
        theirs = report("tshark", tshark, "-r", path, "-d", "tcp.port==5555-5559,zmtp", "-q", "-z", "io,phs")
        ratios.append(report("coreto tap", *coreto, "tap", path) / theirs)
    print(f"coreto tap takes {statistics.median(ratios):.2f} of tshark's time (median of {PAIRS} pairs)")
    report("coreto diagram", *coreto, "diagram", path)
    write(path, "msgpack", 10 * MEGABYTES_OF_300_000)
    report("coreto tap, ten times the size", *coreto, "tap", path)


def report(name, *command):
    seconds, memory = cost(*command)
    print(f"{name}: {seconds:.1f} s, {memory:.0f} MiB", flush=True)
    return seconds


def measure_live(folder):
    from tests.support.browser import chromium
    from tests.support.engine import PROJECT
    from tests.support.lenses import tab
    from tests.support.tapping import Tapping

    with Tapping(shutil.copytree(PROJECT, folder / "project"), folder) as tap:
        with chromium() as browser, tab(browser, tap.address()) as page:
            page.click("[data-tab=logs]")
            page.wait_for_selector(".tap-log button")
            page.evaluate(DELAYS, 3)  # the browser first catches up
            delays = sorted(page.evaluate(DELAYS, LIVE_SECONDS))
        tap.leave()
    median, slow = statistics.median(delays), delays[len(delays) * 99 // 100]
    print(f"{len(delays)} messages on the page: median {median:.2f} s, 99% {slow:.2f} s, at most {delays[-1]:.2f} s")


def main():
    parser = argparse.ArgumentParser(prog="scripts/measure capture", description=__doc__)
    parser.add_argument("--megabytes", type=float, default=10, help="size of the smaller capture (default: 10)")
    parser.add_argument("--formats", default="msgpack,json,protobuf")
    parser.add_argument("--live", action="store_true", help="measure a running project instead")
    parser.add_argument("--tshark", metavar="PROGRAM", help="read 300,000 messages beside tshark 4.4 or newer instead")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        if options.live:
            measure_live(Path(folder))
            return
        if options.tshark:
            beside_tshark(Path(folder), options.tshark)
            return
        for form in options.formats.split(","):
            compare(Path(folder), form, options.megabytes)


if __name__ == "__main__":
    main()
