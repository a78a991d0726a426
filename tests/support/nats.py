"""Real NATS servers, as somebody else would operate them."""

import asyncio
import shutil
import subprocess
from pathlib import Path

import nats

from coreto.launcher.jetstream.nats_server import find_program
from coreto.roles.jetstream import api as nats_api
from tests.support.ports import accepts, free_port
from tests.support.waiting import wait_until

RECOVERY_SECONDS = 90.0
"""Maximum wait for a NATS server to catch up. Each election of NATS takes up to 9 s, and it may need several."""


def wait_replicated(urls: list[str]) -> str:
    """Wait until each of these servers has an up-to-date copy of the only stream; return the name of its leader."""
    leaders = []

    async def is_replicated_at(url: str) -> bool:
        connection = await nats_api.connect([url], allow_reconnect=False, max_reconnect_attempts=1)
        try:
            (stream,) = await connection.jetstream().streams_info()
            copies = (await connection.jetstream().stream_info(stream.config.name)).cluster
        finally:
            await nats_api.close(connection)
        leaders.append(copies.leader)
        return bool(copies.leader) and [copy.current for copy in copies.replicas or ()] == [True] * (len(urls) - 1)

    def is_replicated() -> bool:
        try:
            return all(asyncio.run(is_replicated_at(url)) for url in urls)
        except (*nats_api.NATS_ERRORS, ValueError):  # no reply, or no stream in the list
            return False

    wait_until(is_replicated, "every NATS server has caught up", RECOVERY_SECONDS)
    return leaders[-1]


class Nats:
    """A NATS server with JetStream on a free port. `login` goes into its address."""

    def __init__(self, folder: Path, settings: str = "", login: str = "") -> None:
        self.port = free_port()
        self.url = f"nats://{login}{'@' if login else ''}127.0.0.1:{self.port}"
        self.store = folder / f"nats-{self.port}"
        self._settings = self.store.with_suffix(".conf")
        self.configure(settings)

    def configure(self, settings: str) -> None:
        store = self.store.as_posix()
        self._settings.write_text(f'listen: "127.0.0.1:{self.port}"\njetstream {{ store_dir: "{store}" }}\n{settings}')

    def start(self) -> None:
        self._process = subprocess.Popen([find_program(), "-c", self._settings], stderr=subprocess.DEVNULL)
        wait_until(lambda: accepts(self.port), "NATS listens")

    def stop(self) -> None:
        self._process.terminate()
        self._process.wait()

    def copy(self, name: str) -> Path:
        """Stop for a moment, and copy the files."""
        self.stop()
        copied_store = shutil.copytree(self.store, self.store.with_name(name))
        self.start()
        return copied_store

    def restore(self, copy: Path) -> None:
        self.stop()
        shutil.rmtree(self.store)
        shutil.copytree(copy, self.store)
        self.start()

    def operate(self, work):
        """Return the result of `work(jetstream, config)` for the only stream; `config` is None if there is none."""

        async def run():
            async with await nats.connect(self.url) as connection:
                jetstream = connection.jetstream(timeout=30)
                return await work(jetstream, next((info.config for info in await jetstream.streams_info()), None))

        return asyncio.run(run())

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_error) -> None:
        self.stop()
