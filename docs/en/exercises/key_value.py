"""Write a linearizable key-value store.

Any node can get a write, {"id": "a1", "key": "x", "write": 417}, or a read,
{"id": "a2", "key": "x"}. It answers once, with the value written or read:

    self.report(id="a2", value=417)

1. Each request takes effect at one instant before its answer.
2. A key that was never written has the value None.
3. Every request is answered, unless its node crashes.
"""

import functools

NAME = "key-value"
REPORTS = [{"id": str, "value": int | None}]
NETWORK = ["losses", "delays", "duplicates", "long-partitions"]
LEVELS = {
    "a perfect network": [],
    "a bad network": NETWORK,
    "crashes": [*NETWORK, "restarts", "permanent-crashes", "lossy-crashes"],
}


def client(name, nodes, random):
    for number in range(5):
        request = {"id": f"{name}{number}", "key": random.choice("xxxy")}
        if random.random() < 0.4:
            request["write"] = random.randrange(1000)
        yield random.uniform(0, 0.3), random.choice(nodes), request


def requests(nodes, random):
    for name in "abc":
        yield random.uniform(0.1, 1), client(name, nodes, random)
    yield "final", client("z", nodes, random)


def apply(state, request):
    """One key on a single computer: return the new state and the answer."""
    state = request.get("write", state)
    return state, state


def is_linearizable(calls, answers, events):
    """Search for an order. An unanswered call may take effect, or never."""
    position = {event: index for index, event in enumerate(events)}

    @functools.cache
    def search(state, left):
        ends = [position[answers[call]] for call in left if call in answers]
        if not ends:
            return True
        for call in left:
            new_state, value = apply(state, call.data)
            fits = call not in answers or answers[call].data["value"] == value
            is_next = fits and position[call] < min(ends)
            if is_next and search(new_state, left - {call}):
                return True
        return False

    return search(None, frozenset(calls))


def check_report(run, report):
    by_id = {request.data["id"]: request for request in run.requests}
    answers = {by_id[earlier.data["id"]]: earlier for earlier in run.reports}
    request = by_id.get(report.data["id"])
    if request is None or request in answers:
        run.fail("No request is waiting for this answer.")
    answers[request] = report
    key = request.data["key"]
    calls = [call for call in run.requests if call.data["key"] == key]
    if not is_linearizable(calls, answers, [*run.events, report]):
        history = [*calls, *(answers[c] for c in calls if c in answers)]
        run.fail(f"No order of the requests for {key} explains this.", *history)


def check_end(run):
    """Coreto itself fails a solution that leaves a client waiting."""
