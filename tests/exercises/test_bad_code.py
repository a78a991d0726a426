"""Code that cannot be judged gets one sentence, with the line to look at."""

import pytest

from coreto.exercises.solution import STANDARD_MODULES
from coreto.exercises.trace import FailureError
from tests.support.exercises import first_failure, solution_text

TEMPLATE = """from coreto import Node
{outside}
class Attempt(Node):
    exercise = "bully-election"
    {in_class}
    def on_start(self):
        {on_start}
    def on_message(self, sender, message):
        {on_message}
    def on_timer(self, name):
        {on_timer}
"""
BLAMED = "# blamed"

CASES = {
    "syntax error": ("syntax", {"on_start": "if self.id = 1: pass # blamed"}),
    "return outside a function": ("syntax", {"outside": "return 1 # blamed"}),
    "exception in a handler": ("exception", {"on_start": "self.clock += 1 # blamed"}),
    "exception while loading": ("exception", {"outside": "1 / 0 # blamed"}),
    "exception in a library": (
        "exception",
        {"outside": "import statistics", "on_start": "statistics.mean([]) # blamed"},
    ),
    "exit": ("exception", {"on_start": "raise SystemExit(0) # blamed"}),
    "endless recursion": ("exception", {"on_start": "self.on_start() # blamed"}),
    "endless while": ("endless-loop", {"on_start": "while True: # blamed\n            [peer for peer in self.peers]"}),
    "endless while while loading": ("endless-loop", {"outside": "while True: pass # blamed"}),
    "endless for": ("endless-loop", {"on_start": "for peer in self.peers: self.peers.append(peer) # blamed"}),
    "endless generator": (
        "endless-loop",
        {"outside": "import itertools", "on_start": "any(n < 0 for n in itertools.count()) # blamed"},
    ),
    "endless while that catches everything": (
        "endless-loop",
        {"on_start": "while True: # blamed\n            try: 1 / 0\n            except: pass"},
    ),
    # Long but finite, so that a broken guard fails the test and does not hang it.
    **{
        f"loop inside {call}": (
            "endless-loop",
            {"outside": "from itertools import *", "on_start": f"{call} # blamed"},
        )
        for call in (
            "sum(islice(cycle([1]), 10**6))",
            "max(permutations(range(10)))",
            "sum(islice(iter(int, 1), 10**6))",
            "sum(range(10**6))",
            "self.peers.extend(islice(map(abs, self.peers), 10**6))",
        )
    },
    "messages that multiply": (
        "flood",
        {"on_start": "self.send(1, {})", "on_message": "for peer in self.peers: self.send(peer, {}) # blamed"},
    ),
    "timer of no time": (
        "flood",
        {"on_start": "self.set_timer('t', 0)", "on_timer": "self.set_timer('t', 0) # blamed"},
    ),
    "set in a message": ("packing", {"on_start": "self.send(1, {'votes': {1}}) # blamed"}),
    "tuple as a key": ("packing", {"on_start": "self.store(votes={(1, 2): 3}) # blamed"}),
    "huge message": ("size", {"on_start": "self.send(1, {'text': 'x' * 20_000}) # blamed"}),
    "message that is no dict": ("message", {"on_start": "self.send(1, 'OK') # blamed"}),
    "unknown receiver": ("receiver", {"on_start": "self.send(0, {}) # blamed"}),
    "swapped arguments of a timer": ("timer", {"on_start": "self.set_timer(1, 'retry') # blamed"}),
    "unknown report": ("report", {"on_start": "self.report(leader=1) # blamed"}),
    "global": ("shared-state", {"outside": "seen = [] # blamed", "on_start": "seen.append(self.id)"}),
    "global counter": (
        "shared-state",
        {"outside": "import itertools; numbers = itertools.count() # blamed", "on_start": "next(numbers)"},
    ),
    "class attribute": ("shared-state", {"in_class": "votes = set() # blamed", "on_start": "self.votes.add(1)"}),
    "default argument": (
        "shared-state",
        {"outside": "def note(seen=[]): seen.append(1) # blamed", "on_start": "note()"},
    ),
    "chance without the seed": (
        "not-repeatable",
        {"outside": "import random", "on_start": "self.set_timer('t', random.Random().random()) # blamed"},
    ),
    **{
        f"chance from {call}": (
            "not-repeatable",
            {"outside": "import random", "on_start": f"x = {call} # blamed\n        self.send(1, {{'x': x}})"},
        )
        for call in ("random.Random().random()", "random.SystemRandom().random()", "random.seed() or random.random()")
    },
    "unknown handler": ("handler", {"in_class": "def on_receive(self, sender, message): pass # blamed"}),
    "unknown handler that dispatches": (
        "handler",
        {"in_class": "def on_receive(self, kind): getattr(self, kind)() # blamed"},
    ),
    "real time": ("import", {"outside": "from time import sleep # blamed"}),
    "file": ("input-output", {"on_start": "open('votes.txt') # blamed"}),
    "misspelt handler": ("handler", {"in_class": "def on_requests(self, request): pass # blamed"}),
    "handler without its parameter": ("handler", {"in_class": "def on_request(self): pass # blamed"}),
    "async handler": ("handler", {"in_class": "async def on_request(self, request): pass # blamed"}),
    "second class": ("class", {"outside": "class First(Node): pass", "blamed_line": 3}),
    "unknown exercise": ("exercise", {"in_class": "exercise = 'paxos'", "blamed_line": 4}),
}


def source_with(parts):
    empty = dict.fromkeys(("outside", "in_class", "on_start", "on_message", "on_timer"), "pass")
    return TEMPLATE.format_map(empty | parts)


def failure_of(source):
    try:
        return first_failure(source)[1].failure
    except FailureError as error:
        return error.failure


@pytest.mark.parametrize("case", CASES)
def test_bad_code_is_reported_with_its_line(case):
    rule, parts = CASES[case]
    source = source_with(parts)
    line = parts.get("blamed_line") or source.partition(BLAMED)[0].count("\n") + 1
    failure = failure_of(source)
    assert (failure.rule, failure.line) == (rule, line), failure.sentence


@pytest.mark.parametrize(
    ("call", "advice"),
    [
        ("self.store('clock', 1)", "self.store(name=value)"),
        ("self.report({'coordinator': 1})", "self.report(name=value)"),
        ("self.send(1, kind='ok')", 'self.send(receiver, {"name": value})'),
        ("self.set_timer(1)", 'self.set_timer("name", seconds)'),
        ("self.store(votes={1})", "only None, booleans, numbers, strings, bytes, and lists and dicts"),
    ],
)
def test_action_with_wrong_arguments_is_answered_with_the_right_ones(call, advice):
    assert advice in failure_of(source_with({"on_start": call})).sentence


@pytest.mark.parametrize("call", ["self.on_vote()", "getattr(self, 'on_' + 'vote')()"])
def test_own_method_named_like_a_handler_runs_if_she_calls_it(call):
    parts = {"in_class": "def on_vote(self): raise ValueError('voted')", "on_start": call}
    assert failure_of(source_with(parts)).sentence.endswith("voted")


@pytest.mark.parametrize(
    "expression",
    [
        "list(itertools.islice(itertools.cycle('ab'), 3)) == ['a', 'b', 'a']",
        "list(zip(itertools.count(1), map(str, filter(None, [0, 7])))) == [(1, '7')]",
        "list(iter([0, 1, 2].pop, 0)) == [2, 1]",
        "random.sample(range(10**12), 1)[0] in range(10**12)",
        "next(reversed(range(10**12))) == 10**12 - 1",
        "isinstance(range(3), range)",
    ],
)
def test_short_use_of_a_long_sequence_works_as_in_python(expression):
    parts = {"outside": "import itertools, random", "on_start": f"raise ValueError({expression})"}
    assert failure_of(source_with(parts)).sentence.endswith("ValueError: True")


def test_solution_with_constants_dataclasses_and_its_own_init_passes():
    imports = "".join(f"import {module}\n" for module in STANDARD_MODULES)
    helpers = """
KINDS = {"send": 1}
class Role(enum.Enum):
    PLAIN = 1
@dataclasses.dataclass
class Stamp:
    value: "int" = 0
class Base(Node):
    def __init__(self):
        self.stamps = {peer: Stamp() for peer in self.peers}
        self.role = Role.PLAIN
        self.itself = self
"""
    source = solution_text("lamport", {"class LamportClock(Node):": f"{imports}{helpers}class LamportClock(Base):"})
    assert first_failure(source, range(3)) is None


def test_loop_over_a_set_of_strings_has_the_same_order_in_every_process():
    failure = failure_of(source_with({"on_start": "raise ValueError(''.join(letter for letter in set('hgfedcba')))"}))
    assert failure.sentence.endswith("abcdefgh")
