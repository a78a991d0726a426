"""The procedures of lab.md and operations.md. Each one compares what Coreto reports with what it has done."""

import itertools
import re
import shlex

from tests.networks.mishaps.machines import eventually, require
from tests.networks.mishaps.model import SETTLE_SECONDS, Model, votes

UP = ("up", "--json")
DONE = "what is reported as done is done"
VOTE_SECONDS = 30.0
"""Maximum wait until a server has heard of a change that the coordinator has reported."""


class Teacher(Model):
    def __init__(self, machines):
        super().__init__(machines)
        self.codes = []
        """The flags that /invite teacher has shown."""
        self.needless_advice = set()
        self.backup = None
        """The machine and the folder of the latest backup, and the texts that it has."""
        self._unconfirmed_voters = None
        self._folders = itertools.count(1)

    def new_folder(self, word):
        return f"{word}-{next(self._folders)}"

    def stop_all(self):
        for machine in self.members:
            machine.stop()

    def start(self, machine):
        machine.start()
        is_closed = self.voters <= self.servers_on(machine)
        if machine is self.first and machine.runs and is_closed and len(self.members) > 1:
            self.invitation()

    def heal(self):
        for machine in self.members:
            if machine.has_delays and machine.runs:
                machine.type("/heal")
            machine.has_delays = False

    def found_cluster(self, first, data):
        """Start a new cluster. The other machines keep their files, but are no longer in the lab."""
        for machine in self.members:
            machine.command = ()
            machine.mark_read()
        self.begin_cluster(first)
        first.command, first.data, self.codes = UP, data, []
        if first.is_full:
            first.set_full(False)
        first.start()
        require(first.runs and eventually(self.open_channel), DONE, f"the new cluster does not work: {first.unread}")
        self.voters = set(eventually(self.coordinator)["voters"])

    def invitation(self):
        """Return the host and the code that /invite server shows, or None."""
        facts = self.first.type("/invite server").get("facts") if self.has_teacher else None
        if facts and not self.codes:
            codes = self.first.type("/invite teacher")["facts"]
            self.codes = [f"--join {codes['join']}", f"--teacher {codes['teacher_code']}"]
        return facts and (re.search(r"--host (\S+)", facts["server"])[1], facts["join"])

    def join(self, machine, code="", data=""):
        if not (invitation := self.invitation()):
            return False
        machine.data = data or (machine.data if machine.command else "server")
        machine.command = ("server", "--host", invitation[0], "--name", machine.name)
        machine.start("--join", code or invitation[1])
        eventually(lambda: not machine.runs or self.statuses().get(machine.name, {}).get("quorum"), SETTLE_SECONDS)
        return True

    def change_vote(self, verb, name):
        """Type /promote or /remove, and return whether that was reported as done."""
        answer = self.first.type(f"/{verb} {name}")
        wanted = self.voters | {name} if verb == "promote" else self.voters - {name}
        if "error" in answer:
            # A step may be refused; at the end, `insist` requires the change. Only a refusal promises no effect.
            # Exempt by protocol.md: "it may or may not have been stored"
            is_refusal = answer.get("code") in ("refused", "no_coordinator", "no_quorum", "bad_request")
            if not is_refusal:
                self._unconfirmed_voters = wanted
            # An unconfirmed change may take effect so late that its repetition is refused as needless.
            if wanted == self._unconfirmed_voters and eventually(lambda: self._has_voters(wanted), SETTLE_SECONDS):
                self.voters = wanted
                return True
            return False
        self.voters = wanted

        def is_done():
            return votes(self.statuses().get(name, {})) == (verb == "promote") and self._has_voters(wanted)

        # Exempt by lab.md: "its servers stop, and commands on its folder fail"
        if not any(machine.is_full for machine in self.members):
            require(eventually(is_done, VOTE_SECONDS), DONE, f"/{verb} {name}: {answer['done']}")
        return True

    def _has_voters(self, names):
        return set((self.coordinator() or {}).get("voters", ())) == names

    def insist(self, verb, name):
        """Change a vote in a lab that is whole. A refusal may say to try again in a moment."""
        require(eventually(lambda: self.change_vote(verb, name), VOTE_SECONDS), "the manual works", f"/{verb} {name}")

    def take_over(self, machine):
        eventually(self.coordinator, SETTLE_SECONDS)
        hosts = [self.places[name] for name in sorted(self.statuses(machine).keys() & self.voters - self.wiped)]
        if not hosts or not self.codes:
            return False
        former, before = machine.command, machine.fingerprint()
        if not former:
            machine.command, machine.data = UP, self.new_folder("first")
        machine.start("--take-over", hosts[0].address, *shlex.split(" ".join(self.codes)))
        if "This is now the lab's first machine" in machine.unread:
            self.first = machine
            return True
        # Exempt by operations.md: "A takeover requires a coordinator."
        machine.note(f"  # {machine.unread.strip()}")
        machine.require_unchanged(before)
        machine.command = former
        if advised := re.search(r"If their addresses changed, restart them with --host ([\d.]+\d)", machine.unread):
            self.introduce_servers(advised[1])
        return False

    def introduce_servers(self, host):
        """Restart the servers that have a new address with this --host. Return whether there were any."""
        has_restarted = False
        for machine in self.members:
            is_moved = machine.runs and machine.leases and host not in (machine.address, *machine.command)
            if is_moved and not machine.has_prompt:
                self.counts["(advice: another server in --host)"] += 1
                machine.command = ("server", "--host", host, "--name", machine.name)
                machine.start()
                has_restarted = True
        return has_restarted

    def run_offline(self, machine, *words):
        """Stop the machine's program, and run a command on its data folder."""
        machine.stop()
        is_done, said = machine.run(*words, *(() if "--data" in words else ("--data", machine.data)))
        if "coreto recover" in said and self.keeps_majority():
            require(re.search(r"[Ii]f [^.]* lost", said), "no advice gives up messages without need", said)
        return is_done, said

    def recover(self, machine):
        self.stop_all()
        held = self.texts_in(machine.server_file(name).parent for name in self.servers_on(machine) - self.wiped)
        is_done, said = self.run_offline(machine, "recover", "--new-cluster")
        if is_done:
            # Exempt by operations.md: "Any messages missing from that machine are lost."
            self.acknowledged = held if "are LOST" in said else self.acknowledged
            self.found_cluster(machine, machine.data)
        return is_done

    def texts_in(self, folders):
        """Return the acknowledged texts that are in the files of these folders."""
        content = b"".join(file.read_bytes() for folder in folders for file in folder.glob("server.db*"))
        return [text for text in self.acknowledged if text.encode() in content]
