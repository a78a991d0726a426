"""Escreva uma eleição por maioria.

Sempre que um nó descobre quem é o coordenador, mesmo que seja ele próprio, chama self.report(coordinator=3, epoch=1).
A época (o "term" do Raft) é um número que você escolhe para cada eleição. Qualquer nó pode vencer.

1. Uma época nunca tem dois coordenadores.
2. Um nó só vence se alcança a maioria de todos os nós, contando com ele mesmo.
3. As épocas que um nó informa nunca diminuem, nem depois de uma queda.
4. Até 10 s depois da última falha, todos os nós no ar informaram o mesmo coordenador, que também está no ar.
   Depois disso, eles não trocam mais de coordenador.

Uma minoria dos nós pode ficar fora do ar para sempre. Um nó que reinicia precisa informar de novo. Não há requisições.

Este arquivo inicial roda, mas ainda não passa. Para ver por quê: coreto simulate majority_election.py
O que um nó pode fazer: coreto guide exercises
"""

import random

from coreto import Node


class MajorityElection(Node):
    exercise = "majority-election"

    def on_start(self):
        self.epoch = 0
        self.votes = 0
        self.set_timer("silence", random.uniform(0.6, 1.2))

    def on_timer(self, name):
        self.epoch += 1
        self.votes = 1
        for peer in self.peers:
            self.send(peer, {"type": "request vote", "epoch": self.epoch})

    def on_message(self, sender, message):
        if message["type"] == "request vote":
            self.cancel_timer("silence")
            self.send(sender, {"type": "vote", "epoch": message["epoch"]})
        elif message["type"] == "vote":
            self.votes += 1
            if self.votes > (len(self.peers) + 1) / 2:
                self.report(coordinator=self.id, epoch=self.epoch)
                for peer in self.peers:
                    self.send(peer, {"type": "heartbeat", "epoch": self.epoch})
        elif message["type"] == "heartbeat":
            self.report(coordinator=sender, epoch=message["epoch"])
