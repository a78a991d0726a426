"""Lets a browser reach the web interface from another machine of the room."""

import select
import socket
import socketserver
import threading
from contextlib import contextmanager, suppress


@contextmanager
def proxy_on(machine, room):
    """Yield an HTTP proxy whose connections to the teacher's page come from this machine."""

    class Forwarder(socketserver.BaseRequestHandler):
        def handle(self):
            host = "127.0.0.1" if machine is room.first else room.first.address
            with suppress(OSError), machine.hosts.inside(machine.name, socket.socket) as page:
                page.connect((host, 5580))
                other = {page: self.request, self.request: page}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                    other[ready].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forwarder) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield {"server": f"http://127.0.0.1:{server.server_address[1]}"}
        finally:
            server.shutdown()
