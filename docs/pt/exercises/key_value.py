"""Escreva um banco chave-valor linearizável.

Qualquer nó pode receber uma escrita, {"id": "a1", "key": "x", "write": 417},
ou uma leitura, {"id": "a2", "key": "x"}. Ele responde uma só vez, com o valor
escrito ou lido:

    self.report(id="a2", value=417)

1. Cada requisição tem efeito em um único instante, antes da resposta.
2. Uma chave que nunca foi escrita vale None.
3. Toda requisição é respondida, a menos que o seu nó caia.
"""

import functools

NAME = "key-value"
REPORTS = [{"id": str, "value": int | None}]
NETWORK = ["losses", "delays", "duplicates", "long-partitions"]
LEVELS = {
    "uma rede perfeita": [],
    "uma rede ruim": NETWORK,
    "quedas": [*NETWORK, "restarts", "permanent-crashes", "lossy-crashes"],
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
    """Uma chave em um só computador: devolve o novo estado e a resposta."""
    state = request.get("write", state)
    return state, state


def is_linearizable(calls, answers, events):
    """Procura uma ordem. Uma chamada sem resposta pode ter efeito, ou não."""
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
        run.fail("Nenhuma requisição espera esta resposta.")
    answers[request] = report
    key = request.data["key"]
    calls = [call for call in run.requests if call.data["key"] == key]
    if not is_linearizable(calls, answers, [*run.events, report]):
        history = [*calls, *(answers[c] for c in calls if c in answers)]
        run.fail(f"Nenhuma ordem dos acessos a {key} explica isto.", *history)


def check_end(run):
    """O próprio Coreto reprova a solução que deixa um cliente esperando."""
