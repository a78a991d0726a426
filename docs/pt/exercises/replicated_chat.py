"""Escreva um chat replicado que não perde nenhum ✓. Resolva majority-election antes e reaproveite o código.

A requisição de um cliente é {"text": "m1"}; cada cliente tem um texto diferente. Até receber o ✓, ele repete a
requisição a cada 0,25 s, sempre para o nó seguinte. Por isso, um nó que não é o coordenador pode ignorar requisições.

    self.report(confirmed="m1")       dá o ✓ ao cliente; qualquer nó pode fazer isso
    self.report(chat=["m1", "m2"])    mostra o chat inteiro deste nó; chame sempre que o chat crescer

1. Dados dois chats mostrados em quaisquer momentos, um é prefixo do outro. Nenhum texto se repete em um chat.
2. Até 10 s depois da última falha, todo texto tem o seu ✓ e está no chat de todos os nós no ar.

Uma minoria dos nós pode ficar fora do ar para sempre. Um nó que reinicia precisa mostrar o chat de novo.

Este arquivo inicial roda, mas ainda não passa. Para ver por quê: coreto simulate replicated_chat.py
O que um nó pode fazer: coreto guide exercises
"""

from coreto import Node


class ReplicatedChat(Node):
    exercise = "replicated-chat"

    def on_start(self):
        self.chat = []

    def on_request(self, request):
        self.show(request["text"])
        self.report(confirmed=request["text"])
        for peer in self.peers:
            self.send(peer, {"text": request["text"]})

    def on_message(self, sender, message):
        self.show(message["text"])

    def show(self, text):
        self.chat.append(text)
        self.report(chat=self.chat)
