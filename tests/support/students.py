"""A class without browsers: students who send the requests of the phone's page, each from an address of its own."""

import http.client
import json
import random
import socket
import threading
from contextlib import closing, contextmanager, suppress
from secrets import token_hex
from urllib.parse import urlsplit

from tests.support.pages import ANSWER_SECONDS, headers_of
from tests.support.waiting import wait_until

PAUSE_SECONDS = 2.5
"""The average time between two messages of a student."""
CHATTER = ("kkk", "não entendi", "vai cair na prova?", "oi", "boa!")


class Students:
    """Student number N always votes for the choice N modulo the number of choices."""

    def __init__(self, address, count):
        self.count = count
        self.stored = []
        """The log index of each of their messages."""
        self.entered = set()
        self.over = threading.Event()
        self.poll = None
        self._address = address

    def votes(self, choices):
        return [len(range(choice, self.count, choices)) for choice in range(choices)]

    def write_more(self, count):
        """Wait until the class has stored this many more messages."""
        target_count = len(self.stored) + count
        wait_until(lambda: len(self.stored) >= target_count, "the class writes", 2 * ANSWER_SECONDS)

    def chat(self, number):
        chance = random.Random(number)
        user = f"aluno{number}"
        while number not in self.entered and not self.over.is_set():
            if "user" in self._ask(number, "/chat/enter", user=user):
                self.entered.add(number)
        while not self.over.wait(chance.uniform(0, 2 * PAUSE_SECONDS)):
            message = {"text": chance.choice(CHATTER), "id": token_hex(8)}
            if index := self._ask(number, "/chat/send", user=user, place="geral", **message).get("index"):
                self.stored.append(index)
                self._ask(number, "/chat/mark", user=user, place="geral", read=index)

    def vote(self):
        while not self.over.wait(0.1):
            if (poll := self.poll) and poll["answer"] is None:
                choices = len(poll["texts"]["en"]["choices"])
                for number in range(self.count):
                    self._ask(number, "/vote", round=poll["round"], voter=f"{number:016}", choice=number % choices)
                self.over.wait(0.5)

    def listen(self, stream):
        with suppress(OSError, http.client.HTTPException):
            for line in stream:
                if line.startswith(b'{"poll"'):
                    self.poll = json.loads(line)["poll"]

    def connect(self, number):
        netloc = urlsplit(self._address).netloc
        return http.client.HTTPConnection(netloc, timeout=ANSWER_SECONDS, source_address=(f"127.0.1.{number + 1}", 0))

    def _ask(self, number, path, **body):
        with closing(self.connect(number)) as connection, suppress(TimeoutError):
            connection.request(
                "POST", path, json.dumps({"lang": "en", **body}), headers_of(self._address, f"{number:016}")
            )
            return json.load(connection.getresponse())
        return {}


@contextmanager
def noisy_class(address, count=20):
    """Yield students who have entered the chat at this address for phones, and chat and vote until the block ends."""
    students = Students(address, count)
    with closing(students.connect(0)) as connection:
        connection.request("GET", "/live", headers=headers_of(address))
        stream_socket = connection.sock
        stream = connection.getresponse()
        threads = [threading.Thread(target=students.chat, args=(number,)) for number in range(count)]
        threads += [threading.Thread(target=students.vote), threading.Thread(target=students.listen, args=(stream,))]
        for thread in threads:
            thread.start()
        try:
            wait_until(lambda: len(students.entered) == count, "the class has entered", 2 * ANSWER_SECONDS)
            yield students
        finally:
            students.over.set()
            stream_socket.shutdown(socket.SHUT_RDWR)
            for thread in threads:
                thread.join()
            stream.close()
