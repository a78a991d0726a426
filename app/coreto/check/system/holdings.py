"""Tells from the looks at the servers' files which of them hold what. The steps wait for what the rules judge."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from coreto.check.system.coordination import System
from coreto.check.system.record import Look, Stored, held
from coreto.check.system.seen import NEVER, Call


def looks(seen: System, server: str = "", since: float = 0.0, until: float = NEVER) -> list[Look]:
    return [look for look in seen.record.looks if server in ("", look.server) and since <= look.time < until]


def holders(seen: System, texts: Iterable[str], server: str = "") -> list[Stored]:
    """Return the files in which any of these texts was found, each once."""
    wanted = set(texts)
    return list(
        {file.place: file for look in looks(seen, server) for file in look.files if file.holds & wanted}.values()
    )


def changed_files(seen: System, server: str = "") -> set[str]:
    digests: dict[tuple[str, str], set[int]] = {}
    for look in looks(seen, server):
        for file in look.files:
            digests.setdefault((look.server, file.path), set()).add(file.digest)
    return {path for (_server, path), several in digests.items() if len(several) > 1}


def shared_files(seen: System) -> list[Stored]:
    """Return the data files that servers share. In a shared folder, each server may still have files of its own."""
    tokens = {call.mark for call in seen.marks()} or {call.user for call in seen.calls_for("login") if call.user}
    written = changed_files(seen) if not seen.marks() else None
    files = [file for file in holders(seen, tokens) if written is None or file.path in written]
    mounts = {member.name: member.mounts.values() for member in seen.record.members if seen.answered(member.name)}
    users = {
        file.place: {
            name for name, sources in mounts.items() if any(f"{file.place}/".startswith(f"{one}/") for one in sources)
        }
        for file in files
    }
    common = [file for file in files if len(users[file.place]) > 1]
    return common if len(common) < len({name for file in common for name in users[file.place]}) else []


def not_fetched(seen: System, owed: Sequence[Call]) -> list[Call]:
    """Return the marks, of those sent while it was down, that the restarted server lacks."""
    after = looks(seen, seen.victim, seen.time_of("restart"))
    has, marks = held(after), {call.mark for call in owed}
    missing = [call for call in owed if call.mark not in has]
    if missing or not owed or shared_files(seen):
        return missing
    # In a shared folder, it also sees the survivors' files.
    files = {file.place for look in after for file in look.files if file.holds & marks}
    return list(owed) if len(holders(seen, [owed[-1].mark])) <= len(seen.survivors) <= len(files) else []
