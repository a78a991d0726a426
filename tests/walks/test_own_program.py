"""A student with her own program: her first server, and the starter client under her name in a lab."""

import json

from tests.projects.check.students import require_enclosure
from tests.support.first_server import BROKER, CHAT, CHECK, CODE, SERVER
from tests.walks.steps import (
    ASKS_DEVICE,
    ASKS_NAME,
    IS_UNPROTECTED,
    SHOWS_CODE,
    copy_starters,
    join_lab,
    leave,
    open_lab,
    say,
    write_down_code,
)


def start_client(run, room):
    address = room.first.address
    return run(f"python client.py bia geral tcp://{address}:5555 tcp://{address}:5558", on=room.student)


def test_first_server_chats_and_passes_its_check(run, room):
    require_enclosure()
    (room.first.home / "server.py").write_text(CODE, "utf-8")
    broker = run(BROKER)
    broker.sees("broker is listening on tcp://127.0.0.1:5555, tcp://127.0.0.1:5556.")
    server, ana = run(SERVER), run(CHAT)
    ana.sees("Chat at tcp://127.0.0.1:5555. …", "Welcome, ana. You are in geral, a new channel.")
    ana.types("/channel sala", "You are in sala, a new channel.")
    ana.types("/channels", "Channels: 2")
    ana.types("/users", "Users: 1")
    assert leave(ana) == ["You run the broker, so this is the teacher's prompt."]
    stored = json.loads((room.first.home / "chat.json").read_text("utf-8"))
    assert stored == {"users": ["ana"], "channels": ["geral", "sala"]}
    server.close()
    assert broker.is_interrupted() == []

    assert run(CHECK).ends("✓ part 1: requests and replies (S1, S2, S3, S10)", "4 ok. … s.") == [
        "· Optional advice: S13. To read it, add --only S13."
    ]


def test_program_keeps_its_name_when_its_author_logs_in_later(run, room):
    prof, command, _link = open_lab(run)
    copy_starters(room.student, "client.py")
    program = start_client(run, room)
    program.types("from my program", "geral bia: from my program")
    bia = join_lab(run, command, room.student)
    bia.answers(ASKS_NAME, "bia", "Welcome, bia. Recently active: prof. You are in geral. Latest messages:")
    bia.answers("…Protect the name bia…", "n", "<bia> from my program")
    bia.meets(IS_UNPROTECTED)
    say(bia, "bia", "from the prompt")
    program.sees("geral bia: from the prompt")
    program.types("still mine", "geral bia: still mine")
    bia.sees("<bia> still mine")
    prof.sees("<bia> from my program", "<bia> from the prompt", "<bia> still mine")
    assert leave(bia) == [
        ASKS_NAME,
        "If a program of yours uses this name, protecting it locks that program out. Protect the name bia, so that "
        "only you can use it? Enter for yes, n for no.",
        IS_UNPROTECTED,
    ]


def test_student_opens_her_protected_name_for_her_program(run, room):
    prof, command, _link = open_lab(run)
    bia = join_lab(run, command, room.student)
    write_down_code(bia, "bia")
    bia.types("/protect off")
    bia.answers("Open the name bia? …", "yes")
    bia.meets(IS_UNPROTECTED)
    copy_starters(room.student, "client.py")
    program = start_client(run, room)
    program.types("from my program", "geral bia: from my program")
    prof.sees("<bia> from my program")
    bia.sees("<bia> from my program")
    assert leave(bia) == [
        ASKS_NAME,
        ASKS_DEVICE,
        SHOWS_CODE,
        "Open the name bia? Anybody, including your own program, can then use it and read its new direct messages. "
        "Nobody, not even you, can read your earlier private messages until you protect it again with the same code, "
        "so write the code down. Type yes to confirm.",
        IS_UNPROTECTED,
    ]
