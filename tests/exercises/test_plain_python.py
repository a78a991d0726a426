"""Random programs report, raise and print the same under Coreto as under a driver that only calls them."""

import json
import os
import subprocess
import sys
from random import Random

import pytest

from coreto.exercises.student_code.chance import LazyRandom, private_random
from tests.support.repetitions import repetitions

pytestmark = pytest.mark.processes

HEAD = """from coreto import Node
import dataclasses, enum, itertools, logging, pprint
class Kind(enum.Enum):
    ASK = 1
    TELL = 2
    WAIT = 3
@dataclasses.dataclass(frozen=True)
class Stamp:
    clock: int
    node: str
class Entry:
    def __repr__(self):
        return self.missing
def counter():
    count = 0
    def step():
        nonlocal count
        count += 1
        return count
    return step
def guarded(items, notes):
    try:
        for item in items:
            notes.append((yield item))
    finally:
        notes.append("closed")
class Program(Node):
    exercise = "lamport"
    def on_start(self):
        notes, count = [], counter()
"""
SETS = (
    "{16, 8, 100, -3, 2}",
    "set('coordinator')",
    "{(n, str(n)) for n in range(7)}",
    "set(Kind)",
    "{Stamp(n, 'ab' * n) for n in range(5)}",
    "dict.fromkeys('vwxyz').keys() - {'x'}",
    "set()",
)
STATEMENTS = (
    "items = {set}",
    "items = items | {set}",
    "notes.append([item for item in items])",
    "notes.append(list(items) == [item for item in items])",
    "notes.append(items.pop())",
    "for item in items: notes.append((count(), item))",
    "for item in items: items.discard(item)",
    "for item in items: items.add(count())",
    "for item in count(): pass",
    "loose = {{None, object()}}\nfor item in loose: loose.clear()",
    "first, *others = items\nnotes.append(others)",
    "steps = guarded(items, notes)\nnotes.append(next(steps))\nsteps.send(count())\nsteps.close()",
    "notes.append([show() for show in [lambda: item for item in items]])",
    "notes.append([type(value).__name__ for value in (range(10**9), map(str, items), itertools.count())])",
    "notes.append(sum(range(500_000)))",
    "print(items, count(), sep='|')",
    "pprint.pprint(list(items))",
    "print(Entry())",
    "print('no end', end=None, file=None)",
    "raise SystemExit(count())",
    "assert not items, len(items)",
)
BLOCKS = (
    "{body}",
    "{body}",
    "try:\n{inner}\nexcept:\n    notes.append('caught')",
    "try:\n{inner}\nexcept (RuntimeError, KeyError) as error:\n    notes.append(repr(error))\nelse:\n    count()",
    "try:\n{inner}\nexcept Exception as error:\n    raise ValueError(count()) from error\nfinally:\n    print(notes)",
    "try:\n{inner}\nexcept* Exception as group:\n    notes.append(len(group.exceptions))",
    "while count() % 3:\n{inner}\n    break",
)
BOTH_DRIVERS = """
import io, json, re, sys, traceback
from contextlib import redirect_stdout
from pathlib import Path
from coreto.exercises.search import Search
from coreto.exercises.student_code.solution import Solution

def plain(source):
    reports, output, module = [], io.StringIO(), {"__name__": "__main__"}
    exec(compile(source, "plain.py", "exec"), module)
    node = module["Program"]()
    node.report = lambda **result: reports.append(result)
    with redirect_stdout(output):
        try:
            node.on_start()
        except BaseException as error:
            frames = traceback.extract_tb(error.__traceback__)
            line = [frame.lineno for frame in frames if frame.filename == "plain.py"][-1]
            return reports, output.getvalue(), line, traceback.format_exception_only(error)[-1].strip()

def simulated(source):
    output = io.StringIO()
    search = Search(Solution(Path("mine.py"), source, terminal=output))
    _schedule, run, failure = search.inspect(search.exercise.draw_schedule(1, 0))
    reports = [action.result for action in run.steps[-1].actions]
    text = re.sub(r"(?m)^\\[0.000 s, node 1\\] ", "", output.getvalue())
    return reports, text, failure.line, failure.sentence.removeprefix("Your code raised ")

print(json.dumps([[plain(source), simulated(source)] for source in json.load(sys.stdin)]))
"""


def indented(text, width):
    return "\n".join(" " * width + line for line in text.split("\n"))


def draw_program(seed):
    random = Random(seed)
    blocks = [f"items = {random.choice(SETS)}"]
    for _block in range(6):
        body = random.choice(STATEMENTS).format(set=random.choice(SETS))
        blocks.append(random.choice(BLOCKS).format(body=body, inner=indented(body, 4)))
        blocks.append("self.report(sent=repr(notes), clock=count())")
    return HEAD + indented("\n".join([*blocks, "raise LookupError('end')"]), 8)


def test_lazily_seeded_random_generator_matches_the_standard_one():
    generator = LazyRandom()
    module = private_random(generator)
    calls = [("gauss",), ("random",), ("uniform", 1, 2), ("randint", 1, 99), ("sample", "abcdef", 3), ("getstate",)]
    calls += [("randbytes", 3), ("getrandbits", 70), ("seed", 5), ("setstate", Random(7).getstate())]
    for seed in range(-50, 50):
        generator.seed_later(seed)
        plain = Random(seed)
        for name, *arguments in Random(seed).choices(calls, k=3):
            assert getattr(module, name)(*arguments) == getattr(plain, name)(*arguments)


def test_random_programs_behave_as_in_standard_python():
    """Both drivers run with the hash seed of a worker."""
    sources = [draw_program(seed) for seed in range(repetitions(100))]
    variables = {**os.environ, "PYTHONHASHSEED": "0"}
    command = [sys.executable, "-c", BOTH_DRIVERS]
    results = json.loads(subprocess.check_output(command, input=json.dumps(sources), text=True, env=variables))
    for source, (plain, simulated) in zip(sources, results, strict=True):
        assert simulated == plain, source
    errors = {plain[3].partition(":")[0] for plain, _simulated in results}
    assert errors >= {"LookupError", "RuntimeError", "AttributeError", "SystemExit", "TypeError"}
