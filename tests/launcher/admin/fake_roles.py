"""A fault injector whose roles only record what is done to them."""

import msgspec
import pytest

from coreto.faults.active import FaultsInForce
from coreto.launcher.admin.injector import FaultInjector
from coreto.launcher.admin.requests import InForce, RequestRefusedError
from coreto.net import role_commands


class FakeRole:
    """A fake role that follows every order at once, and records its calls."""

    def __init__(self):
        self.suffered = []
        self.alive = True
        self.on_mark = lambda number: None

    def send_command(self, message):
        order = role_commands.decode_command(message)
        if isinstance(order, role_commands.Mark):
            self.on_mark(order.number)
        else:
            self.suffered.append(order)

    def pause(self):
        self.suffered.append("pause")

    def resume(self):
        self.suffered.append("resume")

    def kill(self):
        self.suffered.append("kill")
        self.alive = False

    def stop(self):
        self.suffered.append("stop")
        self.alive = False

    def join(self):
        return True

    def is_alive(self):
        return self.alive


class World:
    """Three servers, a broker, a proxy and a reference; started and wiped ones are recorded."""

    def __init__(self):
        self.done: list[str] = []
        self.noted: list[tuple[str, int]] = []
        """The reported faults, and the number of earlier actions."""
        self.failure = None
        self.roles: dict[str, FakeRole] = {}
        self.injector = FaultInjector(
            self.roles,
            lambda: ["s1", "s2", "s3"],
            self.start,
            lambda name: self.done.append(f"wipe {name}"),
            lambda name: self.done.append(f"ended {name}"),
            self.note,
        )
        for name in ("reference", "proxy", "broker", "view-text", "s1", "s2", "s3"):
            self.add(name)

    def note(self, event):
        self.noted.append((event.fault, len(self.done)))

    def add(self, name):
        role = self.roles[name] = FakeRole()
        role.on_mark = lambda number: self.injector.on_mark(name, number)

    def start(self, name):
        self.done.append(f"start {name}")
        self.add(name)
        self.injector.restore_faults(name)
        if self.failure:
            raise self.failure

    def ask(self, request):
        return self.injector.handle(request)

    def state(self, name):
        in_force = msgspec.convert(self.ask(InForce()), FaultsInForce)
        return next(role for role in in_force.roles if role.name == name)

    def refused(self, request):
        with pytest.raises(RequestRefusedError) as caught:
            self.ask(request)
        return caught.value.code
