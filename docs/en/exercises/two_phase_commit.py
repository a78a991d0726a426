"""Write two-phase commit.

Each node gets its vote as a request: {"transaction": "t1", "vote": True}.
The votes on a transaction come within 0.2 s. Node 1 coordinates.
Each node reports the decision, and may repeat it:

    self.report(transaction="t1", commit=True)

1. All decisions on a transaction are the same, even after a crash.
2. A transaction commits only if every node has voted True.
3. It must commit if all vote True and no fault happens.
4. In the end, every node that has voted reports the decision.
"""

NAME = "two-phase-commit"
REPORTS = [{"transaction": str, "commit": bool}]
LEVELS = {
    "a perfect network": [],
    "a bad network": ["losses", "delays", "duplicates"],
    "crashes and restarts": ["losses", "delays", "duplicates", "restarts"],
}


def requests(nodes, random):
    for name in ("t1", "t2", "t3"):
        start = random.uniform(0, 4)
        for node in nodes:
            request = {"transaction": name, "vote": random.random() < 0.9}
            yield start + random.uniform(0, 0.2), node, request


def about(name, events):
    return [event for event in events if event.data["transaction"] == name]


def all_agreed(run, name):
    votes = [vote.data["vote"] for vote in about(name, run.requests)]
    return votes.count(True) == len(run.nodes)


def check_report(run, report):
    name, commit = report.data["transaction"], report.data["commit"]
    for earlier in about(name, run.reports):
        if earlier.data["commit"] != commit:
            run.fail(f"{name} was both committed and aborted.", earlier)
    if commit and not all_agreed(run, name):
        votes = about(name, run.requests)
        run.fail(f"{name} was committed, but not all voted True.", *votes)


def check_end(run):
    for vote in run.requests:
        name = vote.data["transaction"]
        own = [r for r in about(name, run.reports) if r.node == vote.node]
        if not own:
            run.fail(f"node {vote.node} has not decided {name}", vote)
        must_commit = all_agreed(run, name) and not run.has_faults
        if must_commit and not own[0].data["commit"]:
            run.fail(f"{name} is aborted for no reason", own[0])
