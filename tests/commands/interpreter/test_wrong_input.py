"""What a person reads after a wrong line: what was wrong, and what to type instead."""

import pytest

from coreto.commands.errors import FAILURES
from coreto.commands.interpreter.execute import execute

WHY = 'coordinator, down ROLE, order NUMBER, clock, last, "TEXT"'
KIND = "After --kind, give a message type (for example: append, ack or publish). Press Tab to list them all."
ANSWERS = {
    "/joim geral": "There is no command /joim. Did you mean /join? For example: /join geral",
    "/xyzzy": "There is no command /xyzzy: type /help for the list, "
    "or begin with // to send a message that starts with a slash.",
    "/help joim": "There is no command /joim. Did you mean /join?",
    "/login": "Something is missing: /login USER. For example: /login ana",
    "/login servers": "The name 'servers' is reserved for the servers: choose another name.",
    "/publish geral": "Something is missing: /publish CHANNEL TEXT. For example: /publish geral oi",
    "/publish praça oi": "There is no channel 'praça': type /channels to see all channels.",
    "/message caio oi": "There is no user 'caio': type /users to see all users.",
    "/join @caio": "There is no user 'caio': type /users to see all users.",
    "/join a b": "Leave out 'b': the command is /join [CHANNEL|@USER]. A name with spaces goes in \"double quotes\".",
    "/leave festa": "You are not in festa.",
    "/history geral muitas": "Type a number from 1 to 500, not 'muitas'.",
    "/users todos": "/users takes no arguments.",
    "/show tyme": "'tyme' is not one of these: time, lamport, all, bell.",
    "/channel @ana": "Channel names do not start with @: @ana is a person. To chat with them, type /join @ana.",
    "/rename bia": "The name bia is taken: choose another name.",
    "/delete nada": "There is no channel 'nada': type /channels to see all channels.",
    "/ignore ana": "You can't ignore yourself: your own messages are always shown.",
    "/status s9": "No live server is called s9. Live servers: s1, s2, s3.",
    "/set-clock s1 ontem": "I can't read 'ontem' as a time: try 12:00:00, 2025-03-01T12:00:00 or `now`.",
    "/why me": f"You can ask about {WHY}. For example: /why coordinator",
    "/why down s9": "There is no s9 in this cluster: choose from broker, s1, s2, s3.",
    '/why "never said"': "No message shown here contains 'never said'. To search older ones, type /search.",
    "/diagram me": "I can't draw 'me'. Use `coordinator`, `kill`, `message`, or a number of events (at most 2000).",
    "/diagram 20 a.txt": "Diagrams are SVG files: use a name such as election.svg, not 'a.txt'.",
    "/kill": "Something is missing: /kill ROLE [--at POINT]. For example: /kill s3 --at after-persist",
    "/kill s3 --at noon": "Use --at to choose when the server is killed. "
    "Possible values: before-persist, after-persist, mid-batch.",
    "/skew s1 much": "I can't read 'much' as a clock jump: try +5s, -400ms or +1h.",
    "/partition s1": "Put | between groups, and commas between names: s1 | s2,s3.",
    "/partition s1 | s1,s2": "s1 is in both groups: put it in only one.",
    "/drop s1 s2 30% --kind x": KIND,
    "/lab 99": "There is no step 99: type /learn all to see the steps.",
    "/up": "The cluster is already running.",
}


@pytest.mark.parametrize("line", ANSWERS)
def test_wrong_line_gets_an_error_that_explains_the_correct_input(session, line):
    execute(session, "/login ana")
    execute(session, "/join geral")
    execute(session, "/join estudo")
    session.refresh_names()
    with pytest.raises(FAILURES) as caught:
        execute(session, line)
    assert str(caught.value) == ANSWERS[line]
