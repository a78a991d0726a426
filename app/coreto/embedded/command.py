"""Runs one command of the prompt for `LocalCluster.execute`."""

from __future__ import annotations

from contextlib import closing
from typing import Any

from coreto.client.chat import NetworkChat
from coreto.client.directory import Directory
from coreto.client.errors import RefusedError
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.cluster import Cluster
from coreto.net.owner_secret import OwnerSecret
from coreto.output.json_data import data_of
from coreto.prompt.errors import ChatError, NotLoggedInError
from coreto.prompt.interpreter.execute import execute
from coreto.prompt.session import ChatSession
from coreto.texts import _
from coreto.texts.user_text import bare


class Command:
    """Has a session of its own, like `coreto exec`. So no command depends on an earlier one."""

    def __init__(self, line: str, user: str, owner: OwnerSecret) -> None:
        self._lines = [*([f'/login "{user}"'] if user else []), "/" + bare(line).removeprefix("/")]
        self._owner = owner
        self._chat: NetworkChat | None = None
        self._is_cancelled = False

    def run(self, cluster: Cluster) -> dict[str, Any]:
        control, endpoints = ControlClient(cluster.folder.control), cluster.endpoints()
        self._chat = NetworkChat(
            broker=endpoints.broker,
            proxy=endpoints.proxy,
            reference=endpoints.reference,
            key=control.key,
            name=self._owner.new_routing_id,
            directory=Directory.of_servers(endpoints.servers),
        )
        with closing(self._chat):
            session = ChatSession(self._chat)
            session.attach(control)
            try:
                results = [execute(session, line) for line in self._lines if not self._is_cancelled]
            except NotLoggedInError:
                raise RefusedError(_('This command needs a user: add user="NAME".')) from None
            except ChatError as error:
                raise RefusedError(str(error), error.code) from None
        return {} if self._is_cancelled else data_of(results[-1])

    def cancel(self) -> None:
        """Send no further request. May be called from any thread."""
        self._is_cancelled = True
        if self._chat is not None:
            self._chat.give_up(for_good=True)
