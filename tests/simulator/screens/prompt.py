"""A prompt in a virtual cluster: the real check and the real sentences, over the virtual network."""

from functools import partial

from coreto.client.cluster_checker import PING_LEVEL
from coreto.commands.cluster.health import health_of
from coreto.commands.cluster.state import view_of
from coreto.core.health.assess import assess
from coreto.core.health.check import BROKER, REFERENCE, ClusterCheck, Memory
from coreto.core.health.observations import Processes
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.server_list import SERVER_LIST_KEY


class Prompt:
    """`has_supervisor`: whether it is on the teacher's machine. `has_ports`: whether it reaches the servers' own."""

    def __init__(self, world, name, *, has_supervisor, has_ports):
        self.name = name
        self.has_ports = has_ports
        self._world = world
        self._has_supervisor = has_supervisor
        self._memory = Memory()
        self._known = None
        self._asked = {}
        self._count = 0
        world.cluster.join(name, self)

    def refresh(self):
        """Make the regular check."""
        self.status()

    def status(self):
        """Return what /status shows."""
        world = self._world
        processes = Processes(world.scheduler.now, world.processes()) if self._has_supervisor else None
        self._check = ClusterCheck(world.scheduler.now, self._known, self._memory, processes)
        self._check.has_proxy = world.runs("proxy")
        self._asked = {}
        while not self._check.is_done:
            for question in self._check.tick(world.scheduler.now):
                self._send(question)
            if not self._check.is_done:
                world.scheduler.run_until(self._check.deadline())
        self._memory = self._check.memory()
        self._known = self._check.server_list or self._known
        return health_of(view_of(assess(self._check.observations(), processes)))

    def _send(self, question):
        cluster = self._world.cluster
        self._count += 1
        route = (self.name.encode(), b"%d" % self._count)
        self._asked[route[1]] = question
        data = {SERVER_LIST_KEY: True} | ({"level": "linear"} if question.is_linear else {})
        data |= {"level": PING_LEVEL} if question.is_ping else {}
        request = write_request("status", data, 1, 0.0)
        if question.target == REFERENCE:
            if cluster.reference.is_up:
                names = cluster.reference.listed_names()
                rows = [{"name": name, "address": cluster.servers[name].address} for name in names]
                cluster.carry_reliably(partial(self._on_data, route[1], {"list": rows}))
        elif question.target == BROKER:
            if cluster.broker.is_up:
                cluster.request(route, request)
        elif self.has_ports:
            cluster.request_at(question.address, route, request)

    def on_answer(self, route, body):
        self._on_data(route[1], read_reply(body)[1])

    def _on_data(self, token, data):
        if token in self._asked and not self._check.is_done:
            self._check.on_reply(self._asked[token], data, self._world.scheduler.now)

    def on_broken(self):
        pass
