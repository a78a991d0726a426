"""Escreva o algoritmo de Berkeley.

Cada nó tem o seu relógio, self.now(). Eles diferem em até 10 s, e você não pode acertá-los: guarde um ajuste (offset).
O coordenador é o nó de maior id. Se cair, ele reinicia; já outro nó pode ficar fora do ar para sempre.

Os clientes enviam {"type": "time"} com frequência. Responda na hora, com self.report(time=self.now() + self.offset).

1. Até 10 s depois da última falha, todos os nós no ar informam a mesma hora, com tolerância de 0,01 s.
2. Essa hora fica entre o relógio mais atrasado e o mais adiantado, a mais de 0,1 s dos dois. Com falhas, pode ficar
   em um extremo, ou menos de 0,1 s além dele. Qualquer média assim passa, mesmo sem o relógio do coordenador.
3. Em uma execução sem quedas, relógios já sincronizados nunca mais diferem em mais de 0,1 s.

Entre dois nós, uma mensagem leva até 0,05 s, o mesmo tempo nos dois sentidos. Um atraso soma pelo menos 0,3 s.
A partir do nível 2, uma mensagem pode chegar duas vezes: uma correção como "some 3 s" seria aplicada em dobro.

Este arquivo inicial roda, mas ainda não passa. Para ver por quê: coreto simulate berkeley.py
O que um nó pode fazer: coreto guide exercises
"""

from coreto import Node


class Berkeley(Node):
    exercise = "berkeley"

    def on_start(self):
        self.offset = 0.0
        if self.id > max(self.peers):
            for peer in self.peers:
                self.send(peer, {"type": "set", "time": self.now()})

    def on_message(self, sender, message):
        self.offset = message["time"] - self.now()

    def on_request(self, request):
        self.report(time=self.now() + self.offset)
