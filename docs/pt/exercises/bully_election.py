"""Escreva a eleição do valentão (bully).

Sempre que um nó descobre quem é o coordenador, mesmo que seja ele próprio, chama self.report(coordinator=3).

1. Até 10 s depois da última falha, todo nó no ar informou o maior nó que está no ar, e não muda mais de ideia.
2. Um nó nunca se declara coordenador se um nó maior está no ar desde o início ou há pelo menos 3 s.

A rede não perde nada, e uma mensagem leva no máximo 0,05 s. As quedas não são avisadas: detecte-as por timeout.
Um nó que reinicia precisa informar de novo. Não há requisições.

Este arquivo inicial roda, mas ainda não passa. Para ver por quê: coreto simulate bully_election.py
O que um nó pode fazer: coreto guide exercises
"""

from coreto import Node


class Bully(Node):
    exercise = "bully-election"

    def on_start(self):
        for peer in self.peers:
            if peer > self.id:
                self.send(peer, {"type": "ELECTION"})
        self.set_timer("no answer", 0.2)

    def on_message(self, sender, message):
        if message["type"] == "ELECTION":
            self.send(sender, {"type": "OK"})
        elif message["type"] == "COORDINATOR":
            self.report(coordinator=sender)

    def on_timer(self, name):
        self.report(coordinator=self.id)
        for peer in self.peers:
            self.send(peer, {"type": "COORDINATOR"})
