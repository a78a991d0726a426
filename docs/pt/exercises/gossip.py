"""Espalhe números por gossip, com poucas mensagens.

Um nó só pode enviar aos nós de self.setup["neighbours"].
Ele recebe números em requisições: {"number": 417}. Dez segundos após a última
requisição ou falha, recebe {"read": True} e informa todos os que conhece:

    self.report(numbers=[417, 902])

1. A leitura final tem todos os números recebidos pelos nós, e nenhum outro.
2. Sem falhas, os primeiros 12 s podem usar, em média, 30 mensagens por nó.
"""

NAME = "gossip"
REPORTS = [{"numbers": list[int]}]
LEVELS = {
    "uma rede perfeita": [],
    "uma rede ruim": ["losses", "delays", "duplicates", "restarts"],
    "um cluster grande": {"nodes": 25, "faults": []},
    "um cluster grande dividido": {"nodes": 25, "faults": ["partitions"]},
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
            run.fail(f"Ninguém enviou {number}.")
    for number, request in given.items():
        if number not in report.data["numbers"]:
            run.fail(f"O nó {report.node} não conhece {number}.", request)


def check_end(run):
    for message in run.messages:
        if message.receiver not in run.setup[message.sender]["neighbours"]:
            run.fail(f"O nó {message.receiver} não é vizinho.", message)
    counted = [message for message in run.messages if message.time < 12]
    count, budget = len(counted), 30 * len(run.nodes)
    if count > budget and not run.has_faults:
        run.fail(f"{count} mensagens; o limite é {budget}.", *counted)
    last = {report.node: report.time for report in run.reports}
    for request in run.requests:
        if "read" in request.data and last.get(request.node, 0) < request.time:
            run.fail(f"o nó {request.node} não respondeu", request)
