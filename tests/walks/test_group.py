"""A group that works on its project: it reads a capture of its programs, and checks its client."""

import pytest

from tests.projects.check.students import require_enclosure
from tests.support.tools import needs
from tests.support.waiting import wait_until
from tests.walks.steps import copy_starters


@needs("tcpdump")
def test_tap_names_the_programs_of_a_capture_and_finds_nothing_wrong(run, room):
    copy_starters(room.first, "client.py", "server.py", "reference.py")
    capture = run("tcpdump -i any -U -w run.pcap")  # with -U, the walk can wait for a packet
    capture.sees("tcpdump: listening …")
    for role in (run("coreto broker --foreign-servers"), run("coreto proxy")):
        role.sees("… is listening on ….")
    run("python reference.py")
    run("python server.py s1").sees("s1 has rank 1")
    ana = run("python client.py ana geral")
    for text in ("oi, pessoal", "that is all"):
        ana.types(text, f"geral ana: {text}")
    wait_until(lambda: b"that is all" in (room.first.home / "run.pcap").read_bytes(), "the capture has the last text")
    capture.is_interrupted()

    roles = {"ana": "client", "broker": "broker", "proxy": "proxy", "reference": "reference", "s1": "server"}
    guards = run("coreto tap run.pcap").ends(
        "Messages: …, in … s.",
        *(f"  {name} …≈ {role} …" for name, role in roles.items()),
        "Format: MessagePack",
        "Lamport field: ≈ clock …",
        "Coordinator: ≈ s1 …",
        "≈ Do the programs agree?",
        "Agree: ….",
        "Unknown, for lack of evidence: ….",
        "Findings: 0.",
        "Examined: ….",
        "The tap does not judge the assignment; only `coreto check system` does.",
    )
    assert guards == [
        "≈ marks values inferred from the traffic. Correct them under [tap] in check.toml.",
        "Not examined, or uncertain:",
    ]


@pytest.mark.nightly(
    "the tutorial's command waits out the client's real timeouts; CI checks that client with shorter ones"
)
def test_starter_client_passes_its_check(run, room):
    require_enclosure()
    copy_starters(room.first, "client.py")
    check = run("coreto check client -- python client.py {user} {channel}")
    assert check.ends("✓ part 1: …", "✓ part 2: …", "✓ part 4: …", "✓ advice, not required …", "16 ok. … s.") == []
