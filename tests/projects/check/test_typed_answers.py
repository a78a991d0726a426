"""What is typed for a program that asks."""

import pytest

from coreto.projects.check.programs.typed_answers import Typist

WORDS = {"user": "ana", "channel": "geral", "other": "bia"}
MENU = "1 - Entrar em um canal\n2 - Mensagem privada\n3 - Publicar mensagem\n0 - Sair\nOpção: "


@pytest.mark.parametrize(
    ("screen", "goal", "typed"),
    [
        ("Digite seu nome: ", "login", "ana"),
        ("Nome do canal: ", "write", "geral"),
        ("Usuário de destino: ", "write", "bia"),
        ("Mensagem: ", "write", "oi"),
        (MENU, "join", "1"),
        (MENU, "write", "3"),
        (MENU, "direct", "2"),
        (MENU + "\n[geral] bia: olá\n", "write", "3"),
        ("Usuário: ", "direct", "bia"),
        ("Seu nome de usuário: ", "direct", "ana"),
        ("Digite seu nome:\n", "login", "ana"),
        ("[INFO] Building the channel client\n", "login", None),
        ("1. provas\n2. geral\nEscolha o canal: ", "join", "2"),
        ("/join <canal>\n/msg <usuario> <texto>\n> ", "direct", "/msg bia oi"),
        ("/join <canal>\n/msg <usuario> <texto>\n> ", "write", "oi"),
        ("", "write", "oi"),
        ("> ", "write", "oi"),
        ("conectado\n", "login", None),
        ("Qual é a senha? ", "write", None),
    ],
)
def test_checker_answers_common_chat_program_prompts(screen, goal, typed):
    assert Typist((), WORDS).reply(screen, goal, "oi") == typed


def test_answers_from_the_file_are_typed_in_order_and_the_last_one_is_repeated():
    typist = Typist([("Opção", "1", "3"), ("Nome", "{user}")], WORDS)
    assert [typist.reply("Opção? ", "write", "oi") for _time in range(3)] == ["1", "3", "3"]
    assert typist.reply("Opção? 1\nNome: ", "write", "oi") == "ana"


@pytest.mark.parametrize("shape", ["{}. {}", "[{}] {}", "{} - {}"])
@pytest.mark.parametrize(("goal", "number"), [("users", 1), ("write", 3), ("join", 4)])
def test_checker_finds_a_menu_option_despite_interleaved_output_from_another_thread(shape, goal, number):
    names = ("Listar usuários", "Criar canal", "Publicar em canal", "Inscrever em canal")
    lines = [shape.format(place, name) for place, name in enumerate(names, 1)]
    lines[number - 1] = f"\n[Receptor] relógio 1040{lines[number - 1]}\n"
    screen = "\n".join(["[12:00:05] Publicar está pronto", "Menu", "-", *lines, "Escolha uma opção: "])
    assert Typist((), {}).reply(screen, goal, "oi") == str(number)
