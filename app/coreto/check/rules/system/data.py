"""Rules about what servers keep in their files. A file may be caught half written, so a mark counts as missing only if
no look found it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from coreto.check.rules.system.rule import CASES_MIN, Conclusion, names, ok, unsure, wrong
from coreto.check.system.coordination import System
from coreto.check.system.course import SETTLE_SECONDS
from coreto.check.system.holdings import changed_files, holders, looks, not_fetched, shared_files
from coreto.check.system.record import Stored, held
from coreto.check.system.seen import MARK, NEVER, Call
from coreto.texts import _

FILES_SHOWN = 6


def _file_lines(seen: System) -> list[str]:
    """Describe the files that hold marks, or that changed."""
    lines = []
    for server in seen.servers:
        last = {file.path: file for look in looks(seen, server) for file in look.files}
        shown = [file for file in last.values() if file.holds or file.path in changed_files(seen, server)][:FILES_SHOWN]
        lines += [f"{server}:{file.path}  " + _("marks: {count}", count=_count(file.holds)) for file in shown]
    return lines


def _count(texts: Iterable[str]) -> int:
    return sum(bool(MARK.fullmatch(text)) for text in texts)


def _nowhere(seen: System, sentence: str, call: Call) -> Conclusion:
    """Conclude from something that is in no file, unless it could be somewhere that the check cannot read."""
    every = looks(seen)
    changed = changed_files(seen)
    is_hidden = any(
        file.is_opaque and (file.path in changed or not file.is_mounted or not changed)
        for look in every
        for file in look.files
    )
    has_waited = seen.act("stop") is not None and every and every[-1].time - call.time > SETTLE_SECONDS / 2
    if is_hidden or seen.unexplained or not has_waited or not all(look.is_complete for look in every):
        sentence += " " + _("It may be in a database, or in a file that Coreto cannot read.")
        return unsure(sentence, call.request, lines=_file_lines(seen))
    return wrong(sentence, call.request, call.reply, lines=_file_lines(seen))


def _early(seen: System, calls: Iterable[Call]) -> list[Call]:
    first = min((look.time for look in seen.record.looks), default=0.0)
    return [call for call in calls if call.is_accepted and call.time < first]


def stores_names(seen: System) -> Conclusion:
    found, files = held(looks(seen)), []
    for purpose in ("login", "create"):
        calls = [call for call in _early(seen, seen.calls) if call.purpose == purpose and call.request.names]
        texts = {str(leaf.value) for call in calls for leaf in call.request.names}
        if calls and not texts & found:
            name = calls[0].user or calls[0].channel or str(calls[0].request.names[0].value)
            return _nowhere(seen, _("The name {name} is in no file of any server.", name=name), calls[0])
        files += holders(seen, texts)
    if not files:
        return unsure(_("No accepted login was recognised."))
    return _forgets(seen, is_mark=False) or _is_kept(files)


def stores_messages(seen: System) -> Conclusion:
    sent = _early(seen, seen.marks())
    own = [call for call in _early(seen, seen.calls_for("publish")) if not call.mark]
    changed = changed_files(seen)
    files = holders(seen, (call.mark for call in seen.marks()))
    files = files or [file for file in holders(seen, (call.text for call in own)) if file.path in changed]
    published = {mark for said in seen.posts for mark in MARK.findall(said.body.decode("latin-1"))}
    sent = [call for call in sent if call.mark in published]
    if files:
        return _forgets(seen, is_mark=True) or _loses(seen, sent) or _is_kept(files)
    if len(sent) < CASES_MIN:
        return unsure(_("No accepted request to publish was recognised."))
    return _nowhere(seen, _("None of {count} published messages is in a file of any server.", count=len(sent)), sent[0])


def _loses(seen: System, sent: Sequence[Call]) -> Conclusion | None:
    """If no mark at all was stored, the servers may have taken the check's copies for repetitions."""
    found = held(looks(seen))
    lost = [call for call in sent if call.mark not in found]
    if len(lost) < max(CASES_MIN, len(sent) / 4) or not _count(found) or seen.act("stop") is None:
        return None
    sentence = _(
        "{count} of {total} published messages are in no file of any server.", count=len(lost), total=len(sent)
    )
    return Conclusion("fragile", sentence, (lost[0].request,), _file_lines(seen))


def _is_kept(files: Sequence[Stored]) -> Conclusion:
    paths = names(file.path for file in files)
    if not any(file.is_mounted for file in files):
        return Conclusion("fragile", _("{files} is in no volume: `docker compose down` deletes it.", files=paths))
    return ok(_("Found in {files}.", files=paths))


def _forgets(seen: System, *, is_mark: bool) -> Conclusion | None:
    """Conclude if the restarted server has lost all that it had written."""
    logins = {call.user for call in seen.calls_for("login")}
    before = held(looks(seen, seen.victim, until=seen.time_of("kill"))) if seen.victim else frozenset()
    before = frozenset(text for text in before if (MARK.fullmatch(text) if is_mark else text in logins))
    after = looks(seen, seen.victim, seen.time_of("restart"))
    # A server that keeps only its latest messages has lost the first ones on every server.
    others = held(look for look in looks(seen, since=seen.time_of("kill")) if look.server != seen.victim)
    if before and len(after) > 1 and all(look.is_complete for look in after) and not before & held(after):
        sentence = _("After its restart, the files of {name} have nothing of what they had before.", name=seen.victim)
        result = (
            "wrong"
            if not seen.survivors or before & others or "replication" not in seen.edition.demands
            else "no verdict"
        )
        return Conclusion(result, sentence, lines=_file_lines(seen), time=after[0].time)  # type: ignore[arg-type]
    return None


def has_own_files(seen: System) -> Conclusion:
    if len(seen.servers) < 2:
        return unsure(_("This needs at least two servers."))
    if shared := shared_files(seen):
        return wrong(
            _("The servers write to the same file: {files}.", files=names(f.path for f in shared)),
            lines=_file_lines(seen),
        )
    mounts = [set(member.mounts.values()) for member in seen.record.members if member.name in seen.servers]
    files = holders(seen, {*(call.mark for call in seen.marks()), *(call.user for call in seen.calls_for("login"))})
    if files and (not set.intersection(*mounts) or len(files) >= len(seen.servers)):
        return ok(_("Files with data: {count}.", count=len(files)))
    return unsure(_("No files with data were found, or it is not certain whose they are."), lines=_file_lines(seen))


def _owed(seen: System, server: str) -> list[Call]:
    """Return the marks that another server stored while this one was at work and nothing was broken."""
    served = seen.answered(server)
    since = served[min(CASES_MIN, len(served) - 1)].request.time if served else NEVER
    elsewhere = held(look for look in looks(seen) if look.server != server)
    last = max((look.time for look in looks(seen, server, until=seen.time_of("kill"))), default=0.0)
    return [call for call in seen.marks(since, min(last, seen.calm_until)) if call.mark in elsewhere]


def replicates(seen: System) -> Conclusion:
    if len(seen.servers) < 2:
        return unsure(_("This needs at least two servers."))
    if shared := shared_files(seen):
        sentence = _(
            "The servers have no copies of their own: they share {files}.", files=names(f.path for f in shared)
        )
        return Conclusion("differs", sentence, lines=_file_lines(seen))
    counts = []
    for server in seen.servers:
        owed, has = _owed(seen, server), held(looks(seen, server))
        missing = [call for call in owed if call.mark not in has]
        if len(owed) < CASES_MIN or not _count(has):
            return unsure(
                _("Too few of the check's messages were found in the files of {name}.", name=server),
                lines=_file_lines(seen),
            )
        if missing:
            return _lacks(seen, server, missing, len(owed))
        counts.append(len(owed))
    if not _has_copies(seen):
        return unsure(_("No files with data were found, or it is not certain whose they are."), lines=_file_lines(seen))
    return Conclusion(
        "ok", _("Each server has all {count} messages that were looked for.", count=min(counts)), (), _file_lines(seen)
    )


def _has_copies(seen: System) -> bool:
    """In a shared folder every server sees every file, so each mark must be in as many files as there are servers."""
    owed = _owed(seen, seen.servers[0])
    return sum(len(holders(seen, [call.mark])) >= len(seen.servers) for call in owed[-CASES_MIN:]) >= CASES_MIN


def _lacks(seen: System, server: str, missing: list[Call], total: int) -> Conclusion:
    sentence = _("{name} lacks {count} of {total} messages that other servers stored.", name=server, count=len(missing),
                 total=total)  # fmt: skip
    own = looks(seen, server)
    # If the bots' messages did arrive, the servers took the check's copies for repetitions.
    handled = {one.call.text for one in seen.served[server]}
    texts = {call.text for call in _early(seen, seen.calls_for("publish")) if not call.mark} - handled
    changed = changed_files(seen, server)
    arrived = texts & {text for look in own for file in look.files if file.path in changed for text in file.holds}
    is_certain = all(look.is_complete for look in own) and own[-1].time - missing[-1].time > SETTLE_SECONDS
    if not is_certain or (len(arrived) >= CASES_MIN and len(missing) > total / 4):
        return unsure(sentence, missing[0].request, lines=_file_lines(seen))
    result = "wrong" if len(missing) > total / 4 else "fragile"
    return Conclusion(result, sentence, (missing[0].request, missing[0].reply), _file_lines(seen))  # type: ignore[arg-type]


def catches_up(seen: System) -> Conclusion:
    if not seen.victim or not seen.survivors:
        return unsure(_("This needs at least two servers."))
    if shared := shared_files(seen):
        sentence = _(
            "The servers have no copies of their own: they share {files}.", files=names(f.path for f in shared)
        )
        return Conclusion("differs", sentence)
    restart = seen.time_of("restart")
    elsewhere = held(look for look in looks(seen) if look.server != seen.victim)
    owed = [call for call in seen.marks(seen.died, restart) if call.mark in elsewhere]
    after = looks(seen, seen.victim, restart)
    if len(owed) < CASES_MIN or not after or not seen.answered(seen.victim, restart) or replicates(seen).result != "ok":
        return unsure(_("Too few of the check's messages were found in the files of {name}.", name=seen.victim))
    if missing := not_fetched(seen, owed):
        has_waited = after[-1].time - restart >= SETTLE_SECONDS
        sentence = _("{seconds} s after its restart, {name} lacks {count} of the {total} messages that were sent while "
                     "it was down.", seconds=round(after[-1].time - restart), name=seen.victim, count=len(missing),
                     total=len(owed))  # fmt: skip
        return Conclusion("fragile" if has_waited else "no verdict", sentence, (missing[0].request,), _file_lines(seen))
    return ok(
        _("{name} fetched all {count} messages that were sent while it was down.", name=seen.victim, count=len(owed))
    )


def costs(seen: System) -> list[str]:
    """Describe what the faults cost the system. This is beyond the assignment."""
    found = []
    since, until = seen.time_of("kill"), seen.time_of("restart")
    first = next((call.reply for call in seen.calls if since < call.time < until and call.is_accepted), None)
    if first is not None and seen.survivors:
        lost = sum(since - 1 < call.time < until and call.reply is None for call in seen.calls)
        found.append(_("The first reply after the death of {name} came after {seconds} s. Requests without a reply: "
                       "{count}.", name=seen.victim, seconds=round(first.time - since, 1), count=lost))  # fmt: skip
    if (cut := seen.act("cut")) and (heal := seen.act("heal")) and not shared_files(seen):
        alone = {one.call for one in seen.served.get(cut.name, ())}
        accepted = [call for call in seen.marks(cut.time + 1, heal.time) if call in alone]
        after = [held(looks(seen, server, heal.time)) for server in seen.servers if looks(seen, server, heal.time)]
        lacking = sum(any(call.mark not in has for has in after) for call in accepted)
        if accepted and all(map(_count, after)):
            found.append(_(
                "Cut off from the other servers, {name} still accepted {count} messages. After the cut, {lacking} of "
                "them were not on every server. Coreto's own servers accept a message only when a majority has it.",
                name=cut.name, count=len(accepted), lacking=lacking,
            ))  # fmt: skip
    return found
