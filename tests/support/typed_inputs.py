"""Inputs that the prompt and the browser must treat alike.

Each case begins in geral. The users bia and Rui Lima, the channel grupo and the server s1 exist. Lines are separated by
` | `, and each has one letter for its outcome:

P  published in geral, or set as its topic      D  stored as a direct message      G  published in grupo
Q  held with a question                         C  no conversation is open         .  nothing is stored or asked
"""

YES = "yes"
"""Stands for the answer to the question: a word at the prompt, and a button in the browser."""

_TABLE = r"""
.Q    /jion @bia | tirei 4 na prova
.Q    / join @bia | estou de atestado
.Q    /mesage Rui Lima | sua nota foi 3
.Q    /chat @Rui Lima | me passa a lista
.Q    /join@bia | esqueci a senha
.Q    /falar com bia | posso colar de vc?
.QQ   /conversar bia | oi sumida | vamos sair hj?
..Q   /jion @bia | /who | ele ta online, cuidado
.Q    /jion @bia | /me chora pela nota
.Q    /jion grupo | a resposta da 3 e B
.Q    /sussurrar bai | nao conta pra ninguem
.Q    /mesage bia vc viu a nota? | eu tirei 2
CC    /join @bai | reprovei de novo
CC    /msg bia | meu RA e 1234
QQ    join @bia | faltei ontem
QQ    \join grupo | nosso codigo nao roda
QQ    msg bia to sem grupo | ninguem me quer
Q.    ;msg bai que aula chata | /who
P.    @bia qual foi sua nota? | /who
.Q    /r pode ser as 15h | na minha casa
.Q    /stop s1 | o s1 caiu?
.Q    /kil s1 | alguem derruba o s1
..Q   /stauts s1 | /status | tudo no ar
.Q    /vote 2 | votei na 2
.Q    /giphy gato feliz | nao tem gif aqui
.Q    /away almoco | volto as 13h
.Q    /shrug | sei la
.Q    /remind me in 10 minutes | alguem me lembra
.Q    /slap bia | kkkk nao funciona
.Q    /whois rui | quem e o rui?
.DQ   /mesage bia chego ja | /message bia chego ja | bom dia turma
.Q    /tmp cheio | o disco encheu
PP    /home/ana/lab1.py da erro | linha 12
.Q    /2 arredonda pra baixo | ou seja, maioria
PP    R/W quorum precisa somar mais que N? | acho que sim
PP    r/w lock | ou mutex
PP    2/3 dos nos bastam | n/2 + 1
PP    fork/join resolve isso | ou threads
PP    @bia boa pergunta | tambem quero saber
PP    mensagem chegou duplicada | entrar agora da erro
.QPP  /vote 2 | um | yes | dois
.QPP  /vote 2 | /me vota | yes | dois
QPP   msg rui oi | yes | dois
.Q.   /jion @bia | /topic segredo | /topic
..G   /jion grupo | /join grupo | oi
..P   /jion grupo | /join geral | oi
..Q   /jion @bia | /message nobody oi | segredo
.Q    /message nobody minha nota | foi 3
DP    /message bia minha nota | foi 3
D.P   /msg Bia minha nota | /who | foi 3
DPP   /message bia chego ja | sim | tudo bem?
D.P   /message bia chego ja | /join geral | bom dia turma
.DD   /join @bia | /message Bia minha nota | foi 3
..Q   /join @Rui Lima | /message nobody minha nota | foi 3
.GQ   /jion @bia | /publish grupo oi | segredo
..Q   /jion @bia | /stop s1 | segredo
.Q    /stop S1 | maiusculas
.Q    /stop s9 | nao existe
.Q    /stop s1 agora | dois argumentos
QQ    x/w bia oi | teclas soltas
CC    /join Bai | tirei 3
CC    /join Riu | preciso faltar sexta
CC    /j bia2 | nao entendi nada
CC    /entrar biaa | me empresta dinheiro
CC    /query RuiLima | fui mal na P1
CC    /join Lima | a senha e abacaxi
CC    /abrir bya | to doente
.D    /join @ bia | vou trancar a materia
CC    /join Rui Lma | perdi o prazo
CC    /msg @bia | nao mostra pra ninguem
.Q    /bia | me liga depois
.Q    /@bia | colei na prova
.Q    /joinbia | meu grupo nao faz nada
.Q    /joni | @bia sua nota saiu
.Q    /dmbia | estou sem bolsa
.Q    /msgbia oi | briguei com ele
.Q    /privada | e so pra voce
.Q    /jon s1 | esqueci de entregar
QQ    ?join bia | peguei DP
QQ    entrar @bia | chorei na prova
"""
CASES = [(row[6:].split(" | "), row[:6].strip()) for row in _TABLE.strip().splitlines()]
