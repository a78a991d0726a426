"""A client and bot as students write them for a compose file. Its arguments are its habits and its defects."""

import json
import random
import sys
import threading
import time
from datetime import datetime
from pathlib import Path

import msgpack
import zmq

HAS = set(sys.argv[1:]).__contains__
MENU = (
    "Listar usuários",
    "Criar canal",
    "Listar canais",
    "Inscrever em canal",
    "Publicar em canal",
    "Mensagem privada",
)
HELP = ("/users", "/create <channel>", "/channels", "/join <channel>", "/post <channel> <text>", "/dm <user> <text>")

context, lock, clock = zmq.Context(), threading.Lock(), 0
sub = context.socket(zmq.SUB)
sub.connect("tcp://pubsub:5558")
wanted: list[str] = []


def connect():
    socket = context.socket(zmq.REQ)
    socket.connect("tcp://balanceador:7000" if HAS("other-port") else "tcp://broker:5555")
    return socket


def ask(service, **data):
    global clock, req
    with lock:
        clock += 1
        data["timestamp"] = datetime.now().isoformat()
        if not HAS("no-clock") and not (service == "channel" and HAS("creates-without-clock")):
            data["clock"] = clock
    request = {"service": service, "data": data}
    if HAS("socket-each-time"):
        req.close()
        req = connect()
    req.send(json.dumps(request).encode() if HAS("json") else msgpack.packb(request))
    reply = (json.loads if HAS("json") else msgpack.unpackb)(req.recv())
    if service == "channel" and HAS("ignores-created-clock"):
        time.sleep(1)
    else:
        with lock:
            clock = max(clock, reply["data"]["clock"])
    is_good = reply.get("success") if HAS("wants-success") else reply["data"].get("status") != "erro"
    if HAS("wants-sucesso") and service == "publish":
        is_good = reply["data"]["status"] == "sucesso"
    if not is_good:
        print("Erro:", reply["data"].get("message"))
    return reply["data"] if is_good else None


def listen():
    global clock
    while True:
        while wanted:
            sub.subscribe(wanted.pop())
        if not sub.poll(50):
            continue
        frames = sub.recv_multipart()
        if HAS("prints-bytes"):
            print(frames)
            continue
        said = (json.loads if HAS("reads-json") else msgpack.unpackb)(frames[1])
        said = {"user": said["data"].get("src"), **said["data"]} if HAS("reads-data") else said
        if HAS("wants-publication") and said["service"] not in ("publication", "private_message"):
            continue
        if not HAS("ignores-published-clock"):
            with lock:
                clock = max(clock, said["clock"])
        sender = "" if HAS("hides-sender") else said["autor" if HAS("own-keys") else "user"]
        print(f"\n[{frames[0].decode()}] {sender}: {said['texto' if HAS('own-keys') else 'message']}")


def question(text):
    if HAS("println"):
        print(text)
        return input()
    return input(f"{text} ")


def join(channel):
    if HAS("own-service"):
        ask("subscribe", user=user, channel=channel)
    if not HAS("joins-with-channel") or ask("channel", channel=channel):
        wanted.append(channel)


def direct(other, text):
    fields = {"from": user, "to": other} if HAS("from-and-to") else {"src": user, "dst": other}
    ask("message", **fields, message=text)


ACTIONS = (
    ((), lambda: ask("users")),
    (
        ("Nome do novo canal:",),
        lambda name: ask("channel", **{"name" if HAS("creates-with-name") else "channel": name}),
    ),
    ((), lambda: ask("channels")),
    (("Canal para se inscrever:",), join),
    (("Canal:", "Mensagem:"), lambda channel, text: ask("publish", user=user, channel=channel, message=text)),
    (("Usuário:", "Mensagem:"), direct),
)


def run_menu():
    for number in range(10**6):
        if number == 0 or not HAS("menu-once"):
            print("\n".join(f"{place}. {words}" for place, words in enumerate(MENU, 1)))
        questions, action = ACTIONS[int(question("Escolha uma opção:")) - 1]
        action(*map(question, questions))


def run_commands():
    print("Commands:\n" + "\n".join(f"  {line}" for line in HELP))
    while True:
        command, _space, rest = input("> ").partition(" ")
        questions, action = ACTIONS[[line.split()[0] for line in HELP].index(command)]
        action(*rest.split(" ", len(questions) - 1)[: len(questions)])


def run_bot():
    wanted.append("")
    for _round in range(1 if HAS("ends") else 10**6):
        channels = ask("channels")["channels"]
        if not channels:
            ask("channel", channel="bots")
            continue
        channel = random.choice(channels[:1] if HAS("one-channel") else channels)
        if HAS("crashes-on-list"):
            channel = channel["name"]
        for number in range(10):
            ask("publish", user=user, channel=channel, message=f"bip {number}")
            time.sleep(0.03)
        time.sleep(7 if HAS("long-pause") and _round == 0 else 0)


if HAS("slow-start"):
    print("[INFO] Building the channel client for user tests")
    time.sleep(12)
req = connect()
user = f"bot{random.randrange(1000)}" if HAS("bot") else question("Digite seu nome:")
while not ask("login", user=user):
    user = question("Digite seu nome:")
wanted += [user, "servers"] if HAS("also-servers") else [user]
if HAS("deaf-at-second-start"):  # as if it used its SUB socket from two threads
    with Path("starts").open("a") as starts:
        is_deaf = starts.tell() == 1
        starts.write(".")
if not (HAS("deaf-at-second-start") and is_deaf):
    threading.Thread(target=listen, daemon=True).start()
(run_bot if HAS("bot") else run_commands if HAS("commands") else run_menu)()
