"""A name server for programs in namespaces. It can be made slow or dead."""

import socket
import struct
import subprocess
import threading
from contextlib import suppress

ADDRESS = "127.0.0.53"
FILES = {
    "resolv.conf": f"nameserver {ADDRESS}\n",
    "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
    "hosts": "127.0.0.1 localhost\n",
}
DELAYS = {"healthy": 0.0, "slow": 2.0, "dead": None}
HEADER_BYTES = 12
FOUND, UNKNOWN = 0x8180, 0x8183
ADDRESS_QUESTION = b"\0\1"


class NameServer:
    """Answers on each host's loopback, from `addresses`: a function that returns the address of each name."""

    def __init__(self, hosts, addresses):
        self.state = "healthy"
        self._addresses = addresses
        for name in hosts.names:
            listener = hosts.inside(name, _listener)
            threading.Thread(target=self._serve, args=(listener,), daemon=True).start()

    def _serve(self, listener):
        while True:
            query, sender = listener.recvfrom(512)
            if (delay := DELAYS[self.state]) is not None:
                threading.Timer(delay, _send, (listener, self._answer(query), sender)).start()

    def _answer(self, query):
        end = query.index(b"\0", HEADER_BYTES)
        address = self._addresses().get(query[HEADER_BYTES + 1 : end].decode())
        has_record = bool(address) and query[end + 1 : end + 3] == ADDRESS_QUESTION
        header = query[:2] + struct.pack("!5H", FOUND if address else UNKNOWN, 1, has_record, 0, 0)
        record = b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 0, 4) + socket.inet_aton(address) if has_record else b""
        return header + query[HEADER_BYTES : end + 5] + record


def use_name_server(folder):
    """Make all programs ask the `NameServer`. Call this only in a mount namespace of your own."""
    for name, text in FILES.items():
        (folder / name).write_text(text)
        subprocess.run(["mount", "--bind", folder / name, f"/etc/{name}"], check=True)


def _listener():
    listener = socket.socket(type=socket.SOCK_DGRAM)
    listener.bind((ADDRESS, 53))
    return listener


def _send(listener, answer, sender):
    with suppress(OSError):
        listener.sendto(answer, sender)
