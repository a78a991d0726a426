"""`coreto tap FOLDER`: builds and starts a compose project, and shows it on the page and at a prompt."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

import msgspec

from coreto.cli.printing import CountingLine, columns, say, show_failure
from coreto.cli.statuses import DONE, FAILED, CommandError
from coreto.cli.tools.tap_summary import print_summary
from coreto.cli.viewing.journal_output import header, journal_to
from coreto.journal.event import Event
from coreto.journal.new_file import open_new, write_new
from coreto.journal.sink import Sink
from coreto.launcher.program.signals import stop_interrupting
from coreto.page.hosting.journal_page import write_page
from coreto.page.tools.project_page import ProjectPage
from coreto.prompt.tap.project_commands import TappedProject, wait
from coreto.prompt.tap.project_prompt import printing_news, run_project_prompt
from coreto.recording.spool import Spool
from coreto.texts import _
from coreto.tools.capture.files import read_corrections, read_protos
from coreto.tools.capture.tap import Tap
from coreto.tools.compose.builds import BuildError, BuildProgress
from coreto.tools.compose.engine import ComposeError, Engine
from coreto.tools.compose.folders import find_compose_file
from coreto.tools.compose.plan import VISITOR, ProjectLimits
from coreto.tools.compose.run import ProjectRun

PAGE_ENDINGS = (".html", ".htm")
SPARE_SECONDS = 60.0
"""The run's own time limit is this much beyond `--seconds`."""


def run(options: argparse.Namespace) -> int:
    """Run the project until the user leaves, print its summary, and remove it."""
    try:
        with ExitStack() as stack:
            try:
                return _run(options, stack)
            finally:
                stop_interrupting()
    except BuildError as error:
        if options.json:
            sentence = "\n".join([str(error), *error.lines])
            return show_failure(ComposeError(sentence), options)
        for line in error.lines:
            say(f"  │ {line}")
        raise


def _run(options: argparse.Namespace, stack: ExitStack) -> int:
    place = Path(options.place)
    folder, file = (place, options.file) if place.is_dir() else (place.parent, place.name)
    title, engine, spool = folder.resolve().name, Engine.find(), Spool()
    stack.callback(spool.close)
    sinks: list[Sink] = [spool.record, stack.enter_context(journal_to(options.journal, "tap"))]

    def record(event: Event) -> None:
        for sink in sinks:
            sink(event)

    seconds = options.seconds + SPARE_SECONDS if options.seconds else options.time_limit
    limits = ProjectLimits(memory_mib=options.memory, run_seconds=seconds)
    chosen = _compose_file(folder, file)
    started = stack.enter_context(
        ProjectRun(engine, folder, limits=limits, sink=record, file=chosen, profiles=options.profile or ())
    )
    protos = read_protos(map(Path, options.proto) if options.proto else [started.folder])
    tap = started.observer = Tap(record, protos=protos, corrections=read_corrections(Path(options.project or folder)))
    project = TappedProject(started, tap.summary)
    project.save = partial(_save, spool, title)
    sinks.append(project.record)
    with _showing_progress() as report:
        started.build(report, say)
    if not options.no_page:
        page = ProjectPage(project, lambda: write_page(spool.latest(), title), say)
        stack.callback(page.stop)
        sinks.append(page.record)
        project.show_page = page.show
        say(_("See it in your browser: {address}", address=page.address))
    stack.callback(_say_goodbye)
    status = _start(started, options)
    if project.show_page is not None and sys.stdin.isatty():
        project.show_page()
    with suppress(KeyboardInterrupt):  # the usual way to stop a project
        status = _attend(project, options) or status
    stop_interrupting()
    started.finish()
    print_summary(tap.summary(), options.json)
    return status or (FAILED if started.ended.is_set() else DONE)


def _compose_file(folder: Path, file: str | None) -> Path:
    """`--file` may be written from the current folder, as a shell completes it, or from the project's."""
    if not file:
        chosen, note = find_compose_file(folder.resolve())
        if note:
            say(_("{note} To choose another, add --file.", note=note))
        return chosen
    is_from_here = Path(file).is_file() and Path(file).resolve().is_relative_to(folder.resolve())
    return Path(file).resolve() if is_from_here else Path(file)


def _start(started: ProjectRun, options: argparse.Namespace) -> int:
    """A container that does not start is what the user came to see, so the others run on."""
    say(_("Starting the containers: {count}", count=len(started.containers)))
    status = DONE
    try:
        started.start()
    except ComposeError as error:
        if all(started.state(name) == "created" for name in started.containers):
            raise
        say(str(error))
        status = FAILED
    for container in started.containers.values() if options.publish else ():
        for outer, inner in container.ports:
            try:
                address = started.forward(container.name, inner, outer)
                say(_("{address} leads to port {port} of {name}.", address=address, port=inner, name=container.name))
            except ComposeError as error:
                say(str(error))
    return status


def _attend(project: TappedProject, options: argparse.Namespace) -> int:
    if options.seconds:
        with printing_news(project):
            wait(project.run, options.seconds)
        return DONE
    say(_("Who is who: /status. Break something: /kill coordinator. Commands: /help. Leave: /quit."))
    return run_project_prompt(project, as_data=options.json, is_plain=options.plain)


def _say_goodbye() -> None:
    with suppress(OSError):  # the terminal was closed
        say(_("Removing the containers …"))


@contextmanager
def _showing_progress() -> Iterator[_ProgressLines]:
    lines = _ProgressLines()
    try:
        yield lines
    finally:
        lines.latest.clear()


class _ProgressLines:
    """Prints a line when an image begins and when it is ready. A terminal also shows the latest output."""

    def __init__(self) -> None:
        self.latest = CountingLine(sys.stderr)

    def __call__(self, progress: BuildProgress) -> None:
        names = _("Coreto's helper") if progress.services == (VISITOR,) else ", ".join(progress.services)
        if progress.line:
            self.latest.show(
                f"  {names}: {progress.line}".encode("ascii", "replace").decode()[: columns(sys.stderr) - 1]
            )
            return
        self.latest.clear()
        if progress.state == "building":
            say(_("Building {names} …", names=names))
        elif progress.state == "built":
            say(_("Built {names} ({done} of {total}).", names=names, done=progress.done, total=progress.total))


def _save(spool: Spool, title: str, path: Path) -> list[str]:
    told: list[str] = []
    try:
        if path.suffix.lower() in PAGE_ENDINGS:
            write_new(path, write_page(spool.latest(), title), told.append)
            return [*told, _("The run is in {file}, which opens in any browser.", file=path)]
        first = msgspec.json.encode(header("tap")) + b"\n"
        with open_new(path, first, told.append, private=True) as file:
            file.write(first)
            file.writelines(spool.lines())
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or error
        sentence = _("The file {file} cannot be written ({error}): choose another name.", file=path, error=reason)
        raise CommandError(sentence) from None
    return [*told, _("The run is in {file}: `coreto open {file}` shows it again.", file=path)]
