"""Lets a task of asyncio wait for ZeroMQ sockets, without a thread of its own.

A ZeroMQ socket has a file descriptor that becomes readable when something has happened since the socket was last used.
The event loop watches a duplicate of it. So any thread may close the socket meanwhile, and several tasks may wait for
the same one.
"""

from __future__ import annotations

import asyncio
import socket
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import cache

from coreto.net.sockets import Socket, has_message
from coreto.net.threads import ThreadGroup


class AsyncWait:
    """The waits of one task. Call `watch` while no other thread uses the sockets, and then `wait`."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._has_news = asyncio.Event()
        self._descriptors: list[int] = []

    def watch(self, sockets: Sequence[Socket]) -> None:
        """Let the next wait end when one of these sockets has a message."""
        if any(map(has_message, sockets)):  # a descriptor does not signal that again
            self._has_news.set()
            return
        for zmq_socket in sockets:
            self._descriptors.append(socket.dup(zmq_socket.fileno()))

    def wake(self) -> None:
        """End the current or the next wait. May be called from any thread."""
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._has_news.set)

    async def wait(self, deadline: float) -> None:
        """Wait until the `time.monotonic` value `deadline` at the latest."""
        descriptors = self._descriptors
        self._descriptors = []
        timer = self._loop.call_later(deadline - time.monotonic(), self._has_news.set)
        try:
            await self._wait_readable(descriptors)
        finally:
            timer.cancel()
            self._has_news.clear()

    async def _wait_readable(self, descriptors: list[int]) -> None:
        is_watched_here = True
        try:
            for descriptor in descriptors:
                self._loop.add_reader(descriptor, self._has_news.set)
        except NotImplementedError:  # the default event loop of Windows
            is_watched_here = False
            _selector_loop().call_soon_threadsafe(self._watch_in_selector_loop, descriptors)
        try:
            await self._has_news.wait()
        finally:
            if is_watched_here:
                _close_descriptors(self._loop, descriptors)
            else:
                _selector_loop().call_soon_threadsafe(_close_descriptors, _selector_loop(), descriptors)

    def _watch_in_selector_loop(self, descriptors: list[int]) -> None:
        def on_readable(descriptor: int) -> None:
            _selector_loop().remove_reader(descriptor)  # it stays readable until the task has run
            self.wake()

        for descriptor in descriptors:
            _selector_loop().add_reader(descriptor, on_readable, descriptor)


def _close_descriptors(loop: asyncio.AbstractEventLoop, descriptors: list[int]) -> None:
    for descriptor in descriptors:
        loop.remove_reader(descriptor)
        socket.close(descriptor)


@cache
def _selector_loop() -> asyncio.AbstractEventLoop:
    """Return the loop that watches descriptors for all loops that cannot. Its thread runs until the program ends."""
    loop = asyncio.SelectorEventLoop()
    ThreadGroup().start("selector", loop.run_forever)
    return loop
