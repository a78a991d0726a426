"""`LocalCluster`, the public class for running a cluster inside a Python program (docs/en/python.md).

Every public name here must keep working in later releases, so the class is small. `ClusterThread` does the work.
"""

import os
import weakref
from pathlib import Path
from typing import Any, Self

from coreto.client.arguments import check_type
from coreto.client.client import Client
from coreto.client.errors import ArgumentError
from coreto.embedded.patched_python import check_python_is_unpatched
from coreto.journal.event import Event
from coreto.launcher.config.addresses import BASE_PORT_MAX, SERVERS_MAX
from coreto.texts import _


class LocalCluster:
    """Starts a cluster as threads of this process, and returns when users can log in. By default it uses free ports on
    127.0.0.1, and a temporary folder in place of `data`.

        with LocalCluster() as cluster, cluster.client() as client:
            client.login("ana")
            cluster.execute("kill s3")

    If it is not closed explicitly, the cluster stops once there are no references to it or its clients, or at exit. The
    constructor and every method may raise a `ClientError`.
    """

    def __init__(
        self, servers: int = 3, *, data: str | os.PathLike[str] | None = None, base_port: int | None = None
    ) -> None:
        # `from coreto import *` in an exercise must not load, or make the executable's worker bundle, every role.
        from coreto.embedded.cluster_thread import ClusterThread

        _check_range("servers", servers, SERVERS_MAX)
        if base_port is not None:
            _check_range("base_port", base_port, BASE_PORT_MAX)
        folder = None if data is None else _absolute_path(data)
        check_python_is_unpatched()
        self._clients: weakref.WeakValueDictionary[int, Client] = weakref.WeakValueDictionary()
        self._thread = ClusterThread(servers, folder, base_port)
        # Stop the cluster when this object is collected. Only request the stop, without waiting: the garbage collector
        # may run in one of the cluster's own threads.
        weakref.finalize(self, self._thread.request_stop).atexit = False
        cluster = self._thread.start()
        endpoints = cluster.endpoints()
        self.broker: str = endpoints.broker
        """The address for requests, to which a REQ or DEALER socket connects."""
        self.proxy: str = endpoints.proxy
        """The address for publications, to which a SUB socket connects."""
        self.reference: str = endpoints.reference
        """The address at which a REQ socket asks for ranks and for the list of servers."""
        self.servers: dict[str, str] = dict(endpoints.servers)
        """The address of each server, by name."""
        self.data: Path = cluster.folder.path
        self._latest_events = cluster.latest_events

    def client(self) -> Client:
        """Return a new client with the rights of an ordinary user. It is closed with the cluster at the latest."""
        return Client(self)

    def _adopt(self, client: Client) -> None:
        """Called by `Client(cluster)`. Close that client together with this cluster, and keep the cluster running while
        the client exists."""
        self._thread.check_running()
        self._clients[id(client)] = client
        # The callback does nothing, but it refers to this cluster until the client is collected.
        weakref.finalize(client, lambda: self).atexit = False

    def execute(self, command: str, *, user: str = "") -> dict[str, Any]:
        """Run a command of the prompt as the teacher, logged in as `user` if one is given. Return the data that
        `coreto exec --json` prints."""
        from coreto.embedded.command import Command  # the start is faster without the prompt

        check_type("command", command, str)
        return self._thread.call(Command(command, user, self._thread.owner).run)

    def events(self) -> list[Event]:
        """Return the latest events of the journal, for the functions that draw them. This also works after `close`."""
        self._thread.check_process()
        return self._latest_events()

    def close(self) -> None:
        """Close the cluster's clients, stop its roles, and delete its folder if that is temporary."""
        for reference in self._clients.valuerefs():
            if client := reference():
                client.close()
        self._thread.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<LocalCluster broker={self.broker} proxy={self.proxy} reference={self.reference}>"


def _absolute_path(data: str | os.PathLike[str]) -> Path:
    try:
        return Path(data).expanduser().absolute()
    except TypeError, RuntimeError:  # `RuntimeError`: `~name` names an unknown user
        raise ArgumentError(_("`data` must be the path of a folder; it is {value}.", value=repr(data))) from None


def _check_range(name: str, value: object, maximum: int) -> None:
    if not isinstance(value, int) or not 1 <= value <= maximum:
        raise ArgumentError(
            _(
                "`{name}` must be a whole number from 1 to {most}; it is {value}.",
                name=name,
                most=maximum,
                value=repr(value),
            )
        )
