"""`exercises.loop_guard` from 0.6.0, which counts loop iterations. Coreto itself uses `workers.limits`."""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterable

from coreto._compat.counted_iterators import counted_builtins, counted_if_long_range
from coreto.exercises.trace import Misuse
from coreto.exercises.variables import describe
from coreto.texts import _

ITERATIONS_MAX = 200_000
"""Maximum iterations and calls in one handler. The worked solutions need fewer than 100."""


class LoopGuard:
    """Counts the iterations of the running handler."""

    def __init__(self) -> None:
        self._iterations = 0

    def reset(self) -> None:
        self._iterations = 0

    def functions(self) -> dict[str, Callable[..., object]]:
        """Return the functions that guarded code calls, by their names there."""
        return counted_builtins(self._count_item) | {
            "__count_while__": self._count_while,
            "__count__": self._count,
            "__ordered__": _in_repeatable_order,
            "__counted_range__": lambda value: counted_if_long_range(value, self._count_item),
        }

    def _count_while(self) -> None:
        self._iterations += 1
        if self._iterations > ITERATIONS_MAX:
            raise _endless_loop()

    def _count(self) -> bool:
        """Allow more than a `while` does, so that an endless `while` is blamed, and not the code inside it."""
        self._iterations += 1
        if self._iterations > 2 * ITERATIONS_MAX:
            raise _endless_loop()
        return True

    def _count_item(self) -> None:
        self._iterations += 1
        if self._iterations > 2 * ITERATIONS_MAX:
            sentence = _(
                "This line goes through an endless or very long sequence, such as itertools.count() or a huge range(). "
                "Take only the items that you need, with next() or itertools.islice()."
            )
            raise Misuse("endless-loop", sentence)


def add_guards(tree: ast.Module) -> None:
    """Insert the calls of `LoopGuard.functions`. Every line keeps its number."""
    for node in list(ast.walk(tree)):
        if isinstance(node, ast.While):
            node.body.insert(0, _statement("__count_while__", node.test))
        elif isinstance(node, ast.For):
            node.body.insert(0, _statement("__count__", node.iter))
            node.iter = _call("__ordered__", node.iter, node.iter)
        elif isinstance(node, ast.comprehension):
            node.ifs.insert(0, _call("__count__", node.iter))
            node.iter = _call("__ordered__", node.iter, node.iter)
        elif isinstance(node, ast.FunctionDef):
            position = 0 if ast.get_docstring(node) is None else 1
            if position < len(node.body):
                node.body.insert(position, _statement("__count__", node.body[position]))
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "range":
            # `range` has no subclasses, and she may use its name as a type. So its result is wrapped instead.
            range_call = ast.copy_location(ast.Call(node.func, node.args, node.keywords), node)
            node.func = ast.copy_location(ast.Name("__counted_range__", ast.Load()), node)
            node.args = [range_call]
            node.keywords = []


def _call(function: str, location: ast.expr | ast.stmt, *arguments: ast.expr) -> ast.Call:
    name = ast.copy_location(ast.Name(function, ast.Load()), location)
    return ast.copy_location(ast.Call(name, list(arguments), []), location)


def _statement(function: str, location: ast.expr | ast.stmt) -> ast.Expr:
    return ast.copy_location(ast.Expr(_call(function, location)), location)


def _in_repeatable_order(items: Iterable[object]) -> Iterable[object]:
    """Python orders a set of strings differently in each process, so the same seed would give another run."""
    return sorted(items, key=describe) if isinstance(items, set | frozenset) else items


def _endless_loop() -> Misuse:
    sentence = _(
        "This loop does not end. A handler cannot wait: no message arrives and no time passes until it returns. "
        "Set a timer instead."
    )
    return Misuse("endless-loop", sentence)
