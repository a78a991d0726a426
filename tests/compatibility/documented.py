"""Lists what Coreto offers to users' programs, and which of it the user docs show.

At a release, `python -m tests.compatibility.documented` adds what the docs show to `files/documented.txt`. Each line
there is a subject, such as `flag coreto up`, with its names. Delete a name only with an upgrade step in the changelog.
The reports of `coreto check` are in `test_check_reports`.
"""

import argparse
import contextlib
import importlib
import inspect
import json
import re
import shutil
import tempfile
from collections import defaultdict
from pathlib import Path

import msgspec

import coreto
from coreto.cli.parser import build
from tests.compatibility.released_files import run_here
from tests.support.captures import BROKER, CLIENTS, System, pcap
from tests.support.pages import shown_cluster

MODULES = ("coreto", "coreto.client")
DRAWING = ("coreto.views.picture.draw", ("draw_svg", "draw_text", "plot_svg", "plot_text"))
TYPES = {
    "scenario": "coreto.teaching.scenarios.model:Scenario",
    "dialect": "coreto.wire.dialect:Dialect",
    "check.toml": "coreto.projects.check.programs.check_file:CheckFile",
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
ROOT = Path(__file__).parents[2]
FILES = Path(__file__).with_name("files")
PROMISED = FILES / "documented.txt"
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
JOURNAL = ROOT / "docs/pictures/kill-3.jsonl"
COUNTERS = ("answers", "faults")
"""Keys whose own keys depend on the run."""


def declared():
    """Yield the subjects and names that the code declares."""
    from coreto.cli import statuses
    from coreto.commands.handlers import BY_NAME

    yield from flags(build()[0], "coreto")
    yield from (("prompt", f"/{name}") for name in BY_NAME)
    yield from (("status of any command", str(value)) for value in vars(statuses).values() if type(value) is int)
    for name in coreto.__all__:
        if isinstance(status := getattr(getattr(coreto, name), "status", None), int):
            yield f"status {name}", str(status)
    for module in MODULES:
        yield from api(module, importlib.import_module(module).__all__)
    yield from api(*DRAWING)
    for label, name in TYPES.items():
        module, _, attribute = name.partition(":")
        kind = msgspec.inspect.type_info(getattr(importlib.import_module(module), attribute))
        yield from ((f"key {label}", key) for key in keys_of(kind, ""))
    for command in LISTS:
        (rows,) = (value for value in documents(*command.split())[0].values() if isinstance(value, list))
        yield from ((f"name {command}", row["name"]) for row in rows)


def flags(parser, path):
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, inner in action.choices.items():
                yield f"command {path}", name
                yield from flags(inner, f"{path} {name}")
        elif action.help != argparse.SUPPRESS:
            yield from (("setting", name[2:]) for name in action.option_strings if name.startswith("--"))
            yield from ((f"flag {path}", name) for name in action.option_strings)
            yield from ((f"choice {path}", str(choice)) for choice in action.choices or ())


def api(module, names):
    """A parameter that may be given by position has that position in front, as in `1:user`."""
    for name in names:
        yield f"python {module}", name
        thing = getattr(importlib.import_module(module), name)
        members = inspect.getmembers(thing) if inspect.isclass(thing) else ()
        public = {key: value for key, value in members if not key.startswith("_")}
        yield from ((f"python {name}", key) for key in public)
        for label, member in {name: thing, **{f"{name}.{key}": value for key, value in public.items()}}.items():
            function = member.__init__ if inspect.isclass(member) else member
            for place, parameter in enumerate(parameters(function)):
                where = "" if parameter.kind is parameter.KEYWORD_ONLY else f"{place}:"
                yield f"python {label}()", where + parameter.name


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
            yield from json_keys(line, documents("exec", "--user", "ana", *folder, line)[-1])
        for commands, where in ((BY_PORT, port), (BY_FOLDER, folder), (ALONE, ())):
            for command in commands:
                yield from json_keys(command, documents(*command.split(), *where)[-1])
    for command in ("diagram", "plot"):
        yield from json_keys(command, documents(command, JOURNAL)[-1])


def on_files():
    """Yield exit statuses and JSON keys of commands that need no running cluster, and the places of CSV columns."""
    with tempfile.TemporaryDirectory() as name, contextlib.chdir(name):
        shutil.unpack_archive(FILES / "data-4b4d2ac1.tar.xz", "data")
        shutil.copy(FILES / "capture-4b4d2ac1.pcap.gz", "run.pcap.gz")
        shutil.copy(FILES / "scenario.toml", "scenario.toml")
        for number, command in enumerate(IN_TURN):
            finished = run_here(*command.split(), "--json")
            label = command + " again" * (command in IN_TURN[:number])
            yield f"status {label}", str(finished.returncode)
            yield from json_keys(label, json.loads(finished.stdout.splitlines()[-1]))
        # That capture's lost request is an episode, so the keys of a finding need a capture with a mistake.
        system = System().chat(3)
        system.wire.connect(CLIENTS["ana"], "PUSH", BROKER, "ROUTER")
        Path("mistake.pcap").write_bytes(pcap(system.wire.packets))
        yield from json_keys("tap run.pcap.gz", {"findings": documents("tap", "mistake.pcap")[-1]["findings"]})
    heads = run_here(*BENCH.split()).stdout.splitlines()[0].split(",")
    yield from (("column bench --csv", f"{place}:{head}") for place, head in enumerate(heads, 1))


def documents(*arguments):
    return [json.loads(line) for line in run_here(*arguments, "--json").stdout.splitlines()]


def json_keys(command, document):
    return ((f"json {command}", path) for path in paths(document, ""))


def paths(value, path):
    if isinstance(value, dict):
        for key, inner in value.items():
            yield path + key
            if key not in COUNTERS:
                yield from paths(inner, f"{path}{key}.")
    elif isinstance(value, list):
        for inner in value:
            yield from paths(inner, path)


def offered():
    """Return each subject and name that Coreto offers today."""
    return {*declared(), *observed(), *on_files()}


def promised():
    """Return each subject and name that the docs of a release have shown."""
    rows = (line.partition(": ") for line in PROMISED.read_text("utf-8").splitlines())
    return {(subject, name) for subject, _colon, names in rows for name in names.split()}


def shown_in_docs(items):
    """Yield the items whose words are in the user docs. The docs promise every exit status and CSV column."""
    pages = [ROOT / "README.md", *(ROOT / "docs/en").rglob("*.md")]
    words = set(re.findall(r"\w+(?:-\w+)*", " ".join(page.read_text("utf-8") for page in pages)))
    for subject, name in items:
        needed = re.findall(r"[^\W\d]\w*(?:-\w+)*", f"{subject} {name}" if subject.startswith("python") else name)
        if subject.startswith(("status", "column")) or words.issuperset(needed):
            yield subject, name


def record():
    names_by_subject = defaultdict(list)
    for subject, name in sorted({*promised(), *shown_in_docs(offered())}):
        names_by_subject[subject].append(name)
    lines = [f"{subject}: {' '.join(names)}\n" for subject, names in names_by_subject.items()]
    PROMISED.write_text("".join(lines), "utf-8")


if __name__ == "__main__":
    record()
