"""One run of the search: executes script commands on a strict stage, and records them so that they can be replayed."""

from contextlib import contextmanager, suppress
from unittest.mock import patch

from coreto.simulator.scripts import stage as script_stage
from coreto.simulator.scripts.arguments import UsageError
from coreto.simulator.scripts.commands import COMMANDS, stage_in

RECOVER = "recover"
"""A step that ends all faults, and then expects a write to reach every server (replication.md L1)."""
RECOVERY_SECONDS = 40


@contextmanager
def without_output():
    """Skip formatting the stage's output, which nobody reads during a search."""

    def ignore(*_arguments, **_fields):
        return ""

    with (
        patch.object(script_stage, "message_text", ignore),
        patch.multiple(script_stage.Stage, show=ignore, say=ignore, detail=ignore),
        patch.object(script_stage.Clients, "report", ignore),
    ):
        yield


class Trial:
    """Skips the steps that are impossible or outside the fault model, so that any subset of a run is a valid run."""

    def __init__(self):
        self.steps = []
        self.commands = []
        """The steps as a protocol script, with `RECOVER` spelled out."""
        self.failure = None
        self.has_lost_disk = False

    @contextmanager
    def catching_failure(self):
        try:
            with without_output():
                yield self
        except Exception as failure:  # an exception in a server is a bug too
            self.failure = failure

    @property
    def verdict(self):
        """The invariant or rule that was broken, or else the type of the exception; None if the run passed."""
        return self.failure and getattr(self.failure, "invariant", type(self.failure).__name__)

    def do(self, step):
        name, *words = step.split()
        if not self._is_allowed(name, words):
            return
        self.steps.append(step)
        try:
            if step == RECOVER:
                self._recover()
            else:
                self._execute(step)
        except UsageError:
            self.steps.pop()
        else:
            self.has_lost_disk |= name in ("erase", "damage")

    def _execute(self, command):
        name, *words = command.split()
        self.commands.append(" ".join([name, *words]))
        if name == "stage":
            self.stage = stage_in(words)
            return
        try:
            COMMANDS[name][0](self.stage, words)
        except UsageError:
            self.commands.pop()
            raise
        self.stage.greet()

    def _is_allowed(self, name, words):
        if name == "elect":  # the command skips the pre-vote, and with it the wait for the HELLO (D6)
            server = self.stage.servers.get(words[0])
            return server and server.node and server.node.election.readiness.hello_accepted
        if name in ("erase", "damage", "copy", "put"):
            return not self.has_lost_disk and self._is_one_disk_a_minority()
        return not (name == "remove" and self.has_lost_disk)

    def _is_one_disk_a_minority(self):
        """Whether every configuration so far has three voters. An earlier one may apply again after a truncation."""
        history = self.stage.checkers_by_cluster[0].history
        return all(len(config.voters) >= 3 for config in history.all_configs())

    def _recover(self):
        stage = self.stage
        self._execute("release")
        for second in range(RECOVERY_SECONDS):
            for name in stage.servers:
                with suppress(UsageError):
                    self._execute(f"restart {name}")
            client = f"last{second}"
            self._execute(f"propose {next(iter(stage.coordinators()), 's1')} {client}")
            self._execute("run 1")
            write = stage.clients.last(client)
            if write.code == "ok" and not self._servers_behind(write.answer["index"]):
                return
        self._execute(f"expect {client} ok")
        self._execute(f"expect {self._servers_behind(write.answer['index'])[0]} commit {write.answer['index']}")

    def _servers_behind(self, index):
        servers = self.stage.servers.values()
        return [server.name for server in servers if not server.node or server.node.replica.commit_index < index]


def replay(steps):
    with Trial().catching_failure() as trial:
        for step in steps:
            trial.do(step)
    return trial


def shrink(trial):
    """Remove ever shorter stretches of steps, as long as the verdict stays the same."""
    for size in (64, 32, 16, 8, 4, 3, 2, 1, 2, 1):
        for start in range(len(trial.steps) - size, 0, -max(1, size // 2)):
            shorter = replay(trial.steps[:start] + trial.steps[start + size :])
            if shorter.verdict == trial.verdict:
                trial = shorter
    return trial
