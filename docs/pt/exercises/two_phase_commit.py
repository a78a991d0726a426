"""Escreva o commit em duas fases.

Cada nó recebe o seu voto numa requisição: {"transaction": "t1", "vote": True}.
Os votos de uma transação chegam em até 0,2 s. O nó 1 coordena.
Cada nó informa a decisão, e pode repeti-la:

    self.report(transaction="t1", commit=True)

1. Todas as decisões sobre uma transação são iguais, mesmo após uma queda.
2. Uma transação só é efetivada se todos os nós votaram True.
3. Ela deve ser efetivada se todos votam True e não há falhas.
4. No fim, todo nó que votou informa a decisão.
"""

NAME = "two-phase-commit"
REPORTS = [{"transaction": str, "commit": bool}]
LEVELS = {
    "uma rede perfeita": [],
    "uma rede ruim": ["losses", "delays", "duplicates"],
    "quedas e reinícios": ["losses", "delays", "duplicates", "restarts"],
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
            run.fail(f"{name} foi efetivada e também abortada.", earlier)
    if commit and not all_agreed(run, name):
        votes = about(name, run.requests)
        run.fail(f"{name} foi efetivada sem que todos votassem True.", *votes)


def check_end(run):
    for vote in run.requests:
        name = vote.data["transaction"]
        own = [r for r in about(name, run.reports) if r.node == vote.node]
        if not own:
            run.fail(f"o nó {vote.node} não decidiu {name}", vote)
        must_commit = all_agreed(run, name) and not run.has_faults
        if must_commit and not own[0].data["commit"]:
            run.fail(f"{name} foi abortada sem motivo", own[0])
