"""Spread numbers by gossip, with few messages.

A node may send only to the nodes in self.setup["neighbours"].
It gets numbers as requests: {"number": 417}. Ten seconds after the last
request or fault, it gets {"read": True}, and reports all that it knows:

    self.report(numbers=[417, 902])

1. The final read has every number that was given, and no other.
2. Without faults, the first 12 s may use 30 messages per node, on average.
"""

NAME = "gossip"
REPORTS = [{"numbers": list[int]}]
LEVELS = {
    "a perfect network": [],
    "a bad network": ["losses", "delays", "duplicates", "restarts"],
    "a large cluster": {"nodes": 25, "faults": []},
    "a large cluster that splits": {"nodes": 25, "faults": ["partitions"]},
}


def requests(nodes, random):
    for node in nodes:
        tree = [n for n in nodes if n == node // 2 or n // 2 == node]
        yield "setup", node, {"neighbours": tree}
        yield "final", node, {"read": True}
    for number in random.sample(range(100, 1000), 30):
        yield random.uniform(0, 2), random.choice(nodes), {"number": number}


def check_report(run, report):
    given = {r.data["number"]: r for r in run.requests if "number" in r.data}
    for number in report.data["numbers"]:
        if number not in given:
            run.fail(f"Nobody gave {number}.")
    for number, request in given.items():
        if number not in report.data["numbers"]:
            run.fail(f"Node {report.node} never learned {number}.", request)


def check_end(run):
    for message in run.messages:
        if message.receiver not in run.setup[message.sender]["neighbours"]:
            run.fail(f"Node {message.receiver} is not a neighbour.", message)
    counted = [message for message in run.messages if message.time < 12]
    count, budget = len(counted), 30 * len(run.nodes)
    if count > budget and not run.has_faults:
        run.fail(f"{count} messages; the budget is {budget}.", *counted)
    last = {report.node: report.time for report in run.reports}
    for request in run.requests:
        if "read" in request.data and last.get(request.node, 0) < request.time:
            run.fail(f"node {request.node} has not answered", request)
