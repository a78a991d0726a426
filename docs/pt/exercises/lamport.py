"""Escreva um relógio de Lamport.

A requisição de um cliente é {"to": 2, "text": "m1"}. Envie o texto a esse nó e informe o relógio nas duas pontas:

    self.report(sent="m1", clock=1)        no remetente
    self.report(received="m1", clock=2)    no destinatário

1. O timestamp de um envio é maior que todos os que o nó já informou.
2. O timestamp de um recebimento é maior ou igual ao do envio. O relógio de um nó nunca volta, nem após uma queda.

Não é preciso somar 1 ao receber (Lamport soma; a disciplina, não), reenviar o que se perdeu, nem descartar duplicatas.

Este arquivo inicial roda, mas ainda não passa. Para ver por quê: coreto simulate lamport.py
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
