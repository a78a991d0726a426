"""Lists everything that programs of users can rely on, one name on each line.

At a release, `python -m tests.compatibility.surface > tests/compatibility/files/surface-COMMIT.txt` records the list.
Later versions may only add to it, so a file may leave out the lines of the earlier ones. The reports of `coreto check`
are in `test_check_reports`.
"""

import argparse
import contextlib
import importlib
import inspect
import json
import shutil
import tempfile
from pathlib import Path

import msgspec

from coreto.cli.parser import build
from tests.support.archives import AS_DATA
from tests.support.pages import shown_cluster
from tests.support.program import run

MODULES = ("coreto", "coreto.client")
DRAWING = ("coreto.lab.picture.draw", ("draw_svg", "draw_text", "plot_svg", "plot_text"))
TYPES = {
    "scenario": "coreto.teaching.scenarios.model:Scenario",
    "dialect": "coreto.wire.dialect:Dialect",
    "check.toml": "coreto.tools.check.programs.submission:Submission",
    "journal": "coreto.journal.events:AnyEvent",
}
LISTS = ("scenario list", "play --all", "dialects", "guide --lang en", "guide --lang pt")
"""Commands whose rows have names that people type."""
LINES = (
    "/channel geral", "/join geral", "/publish geral oi", "/message ana oi", "/users", "/channels", "/history geral",
    "/search oi", "/servers", "/status", "/top", "/members", "/election", "/faults", "/help", "/help publish", "/show",
    "/class", "/diagram 20", "/nonsense", "/why coordinator", "/help chat",
)  # fmt: skip
BY_PORT = ("admin list", "members", "promote s9", "bot --rate 20 --messages 1")
BY_FOLDER = ("status", "wait --coordinator")
ALONE = ("check list", "scenario list", "play", "guide first-chat", "dialects", "simulate --seeds 0", "up --nonsense")
FILES = Path(__file__).with_name("files")
IN_TURN = (
    "learn", "guide", "play --all", "check list C6", "check list C99", "dialects wide", "dialects nonsense",
    "tap run.pcap.gz", "tap missing.pcap", "diagram run.pcap.gz", "diagram missing.jsonl",
    "scenario check scenario.toml", "scenario check missing.toml",
    "status --data data", "exec servers --data data", "wait --timeout 0.1 --data data",
    "key --data data", "backup copy --data data", "backup copy --data data", "restore copy --data new",
    "restore copy --new-cluster --data new", "erase nowhere --yes --data new", "erase ofensa --yes --data new",
    "move-log --to disk --data new", "recover --new-cluster --yes --data new", "reset s2 --yes --data new",
    "reset --data new", "nonsense",
)  # fmt: skip
"""Commands that run one after the other in a folder with files of 4b4d2ac1."""
BENCH = "bench publish --servers 1 --runs 1 --seconds 2 --warmup 0.1 --clients 1 --window 1 --csv"
JOURNAL = Path(__file__).parents[2] / "docs/pictures/kill-3.jsonl"
COUNTERS = ("answers", "faults")
"""Keys whose own keys depend on the run."""


def declared():
    """Yield the names that the code declares."""
    from coreto.cli import statuses
    from coreto.client import errors
    from coreto.prompt.commands import BY_NAME

    yield from flags(build()[0], "coreto")
    yield from (f"prompt /{name}" for name in BY_NAME)
    yield from (f"status {name} {value}" for name, value in vars(statuses).items() if type(value) is int)
    yield from (f"status {name} {error.status}" for name, error in vars(errors).items() if hasattr(error, "status"))
    for module in MODULES:
        yield from api(module, importlib.import_module(module).__all__)
    yield from api(*DRAWING)
    for label, name in TYPES.items():
        module, _, attribute = name.partition(":")
        yield from keys_of(msgspec.inspect.type_info(getattr(importlib.import_module(module), attribute)), f"{label} ")
    for command in LISTS:
        (rows,) = (value for value in documents(*command.split())[0].values() if isinstance(value, list))
        yield from (f"name {command}: {row['name']}" for row in rows)


def flags(parser, path):
    yield f"command {path}"
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, inner in action.choices.items():
                yield from flags(inner, f"{path} {name}")
        elif action.help != argparse.SUPPRESS:
            yield from (f"setting {name[2:]}" for name in action.option_strings if name.startswith("--"))
        for name in action.option_strings:
            yield f"flag {path} {name}"
        if not isinstance(action, argparse._SubParsersAction):
            yield from (f"choice {path} {action.dest}={choice}" for choice in action.choices or ())


def api(module, names):
    for name in names:
        thing = getattr(importlib.import_module(module), name)
        members = [(key, value) for key, value in inspect.getmembers(thing) if not key.startswith("_")]
        for label, member in [("", thing), *((f".{key}", value) for key, value in members if inspect.isclass(thing))]:
            yield f"python {module}.{name}{label}"
            function = member.__init__ if inspect.isclass(member) else member
            for place, parameter in enumerate(parameters(function)):
                where = "" if parameter.kind is parameter.KEYWORD_ONLY else f"{place}:"
                yield f"python {module}.{name}{label}({where}{parameter.name})"


def parameters(function):
    found = inspect.signature(function).parameters.values() if inspect.isfunction(function) else ()
    return [parameter for parameter in found if parameter.kind is not parameter.VAR_KEYWORD]


def keys_of(kind, path, outer=()):
    """Yield the key of every field in a type of msgspec."""
    if isinstance(kind, msgspec.inspect.StructType) and kind.cls not in outer:
        here = f"{path}{kind.tag}." if kind.tag else path
        for field in kind.fields:
            yield here + field.encode_name
            yield from keys_of(field.type, f"{here}{field.encode_name}.", (*outer, kind.cls))
    for inner in (*getattr(kind, "types", ()), *filter(None, [getattr(kind, "item_type", None)])):
        yield from keys_of(inner, path, outer)


def observed():
    """Yield the keys that commands print with --json."""
    with shown_cluster() as cluster:
        port, folder = ("--base-port", cluster.broker.rpartition(":")[2]), ("--data", cluster.folder)
        documents("wait", "--coordinator", *folder)
        for line in LINES:
            yield from paths(documents("exec", "--user", "ana", *folder, line)[-1], f"json {line}: ")
        # The releases recorded the keys of a search that is refused, as one under a reserved name is.
        yield from paths(documents("exec", "--user", "servers", *folder, "/search oi")[-1], "json /search oi: ")
        for commands, where in ((BY_PORT, port), (BY_FOLDER, folder), (ALONE, ())):
            for command in commands:
                yield from paths(documents(*command.split(), *where)[-1], f"json {command}: ")
    for command in ("diagram", "plot"):
        yield from paths(documents(command, JOURNAL)[-1], f"json {command}: ")


def on_files():
    """Yield exit statuses and JSON keys of commands that need no running cluster, and the places of CSV columns."""
    with tempfile.TemporaryDirectory() as name, contextlib.chdir(name):
        shutil.unpack_archive(FILES / "data-4b4d2ac1.tar.xz", "data", **AS_DATA)
        shutil.copy(FILES / "capture-4b4d2ac1.pcap.gz", "run.pcap.gz")
        shutil.copy(FILES / "scenario.toml", "scenario.toml")
        for number, command in enumerate(IN_TURN):
            finished = run(*command.split(), "--json")
            label = f"files {command}{' again' * (command in IN_TURN[:number])}: "
            yield f"{label}exit status {finished.returncode}"
            yield from paths(json.loads(finished.stdout.splitlines()[-1]), label)
    heads = run(*BENCH.split()).stdout.splitlines()[0].split(",")
    yield from (f"files bench --csv: column {place} {head}" for place, head in enumerate(heads, 1))


def documents(*arguments):
    return [json.loads(line) for line in run(*arguments, "--json").stdout.splitlines()]


def paths(value, path):
    if isinstance(value, dict):
        for key, inner in value.items():
            yield path + key
            if key not in COUNTERS:
                yield from paths(inner, f"{path}{key}.")
    elif isinstance(value, list):
        for inner in value:
            yield from paths(inner, path)


if __name__ == "__main__":
    print("\n".join(sorted({*declared(), *observed(), *on_files()})))
