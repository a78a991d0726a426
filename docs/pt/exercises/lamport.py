"""Escreva um relógio de Lamport.

A requisição de um cliente é {"to": 2, "text": "m1"}. Envie o texto a esse nó e informe o relógio nas duas pontas:

    self.report(sent="m1", clock=1)        em quem envia
    self.report(received="m1", clock=2)    em quem recebe

1. Um envio tem relógio maior do que tudo o que o mesmo nó informou antes.
2. Um recebimento tem pelo menos o relógio do envio, e o relógio de um nó nunca volta, nem depois de uma queda.

Não é preciso somar 1 ao receber (Lamport soma; a disciplina, não), reenviar o que se perdeu, nem descartar duplicatas.

Este arquivo roda, e falha. Veja por quê: coreto simulate lamport.py
O que um nó pode fazer: coreto guide exercises
"""

from coreto import Node


class LamportClock(Node):
    exercise = "lamport"

    def on_start(self):
        self.clock = 0

    def on_request(self, request):
        self.clock += 1
        self.send(request["to"], {"text": request["text"]})
        self.report(sent=request["text"], clock=self.clock)

    def on_message(self, sender, message):
        self.report(received=message["text"], clock=self.clock)
