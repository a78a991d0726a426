"""Loads the learner's file, and turns whatever goes wrong in it into a sentence with a line.

This is no sandbox: her file runs with her rights, like any program that she starts. The limits here only keep a run
repeatable, and keep the nodes apart.
"""

from __future__ import annotations

import ast
import builtins
import difflib
import inspect
import linecache
import random
import sys
import traceback
import warnings
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any, NoReturn

from coreto.exercises.loop_guard import LoopGuard, add_guards
from coreto.exercises.node import Node
from coreto.exercises.source_clues import is_never_called, line_of_unseeded_chance
from coreto.exercises.trace import Failure, FailureError, Misuse, Step
from coreto.exercises.variables import describe, shared_variables
from coreto.texts import N_, _
from coreto.texts.user_text import excerpt

STANDARD_MODULES = (
    "__future__",
    "abc",
    "bisect",
    "collections",
    "copy",
    "dataclasses",
    "enum",
    "functools",
    "heapq",
    "itertools",
    "json",
    "math",
    "operator",
    "pprint",
    "random",
    "statistics",
    "string",
    "typing",
)
"""What a solution may import. The packaged program contains them all (build/coreto.spec)."""
_USE_CLOCK = N_("The simulation has its own time: read it with self.now(), and wait with self.set_timer().")
_USE_SEND = N_("The simulation is the network: use self.send().")
REPLACEMENTS = {
    "time": _USE_CLOCK,
    "datetime": _USE_CLOCK,
    "threading": _USE_CLOCK,
    "asyncio": _USE_CLOCK,
    "socket": _USE_SEND,
    "zmq": _USE_SEND,
    "msgpack": _USE_SEND,
    "pdb": N_("To stop in the debugger, call breakpoint()."),
}
HANDLERS = ("on_start", "on_message", "on_timer", "on_request")
ACTION_FORMS = {
    "send": 'self.send(receiver, {"name": value})',
    "set_timer": 'self.set_timer("name", seconds)',
    "cancel_timer": 'self.cancel_timer("name")',
    "store": "self.store(name=value)",
    "load": 'self.load("name", default)',
    "now": "self.now()",
    "report": "self.report(name=value)",
}
MODULE_NAME = "__solution__"
ERROR_CHARACTERS_MAX = 300


class Solution:
    """The learner's file, ready to run. Raises `FailureError` if the file cannot be used."""

    def __init__(self, path: Path, source: str) -> None:
        self.path = path
        self.lines = source.split("\n")
        self.is_debugging = False
        """Her `print` and `breakpoint` work only while this is true; a search would call them a million times."""
        self.running_step: Step | None = None
        self.guard = LoopGuard()
        self._tree = self._parse(source)
        self.uses_random = "random" in self._checked_imports()
        self._module = self._execute()
        self.node_class = self._find_node_class()
        self._check_handlers()
        self._shared_at_start = self._describe_shared()

    def failure_of(self, error: BaseException) -> Failure:
        """Explain an exception that came out of her code. Raise it again if it means that she wants to stop."""
        if isinstance(error, KeyboardInterrupt | BrokenPipeError):
            raise error
        if type(error).__name__ == "BdbQuit":  # she typed `quit` in the debugger
            raise KeyboardInterrupt from None
        frames = traceback.walk_tb(error.__traceback__)
        lines = [line for frame, line in frames if frame.f_code.co_filename == str(self.path)]
        line = lines[-1] if lines else None
        if isinstance(error, Misuse):
            return Failure(error.rule, str(error), line=line)
        for action, form in ACTION_FORMS.items():
            if isinstance(error, TypeError) and str(error).startswith(f"Node.{action}() "):
                sentence = _(
                    "These arguments do not fit {action}. Write the call as `{form}`.", action=action, form=form
                )
                return Failure("exception", sentence, line=line)
        text = excerpt(traceback.format_exception_only(error)[-1].strip(), ERROR_CHARACTERS_MAX)
        return Failure("exception", _("Your code raised {error}", error=text), line=line)

    def check_nothing_is_shared(self) -> None:
        """Raise `FailureError` if a node has changed a variable that lives outside the nodes."""
        for name, text in self._describe_shared():
            if (name, text) not in self._shared_at_start:
                sentence = _(
                    "All nodes share the variable {name}, and one of them changed it. Real nodes share no memory: "
                    "create self.{name} in on_start.",
                    name=name,
                )
                _fail("shared-state", sentence, self.line_of(name))

    def line_of(self, name: str) -> int | None:
        """Return the first line that defines a name."""
        return min((node.lineno for node in ast.walk(self._tree) if _defines(node, name)), default=None)  # type: ignore[attr-defined]

    def line_of_unseeded_chance(self) -> int | None:
        return line_of_unseeded_chance(self._tree)

    # Loading

    def _parse(self, source: str) -> ast.Module:
        try:
            with warnings.catch_warnings(action="ignore"):
                compile(source, str(self.path), "exec", dont_inherit=True)  # finds more errors than parsing does
                return ast.parse(source)
        except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
            reason = error.msg if isinstance(error, SyntaxError) else error
            _fail("syntax", _("Python cannot read this: {reason}", reason=reason), getattr(error, "lineno", None))

    def _checked_imports(self) -> set[str]:
        """Return the modules that the file imports."""
        lines: dict[str, int] = {}
        for node in ast.walk(self._tree):
            if isinstance(node, ast.Import):
                lines |= {alias.name.partition(".")[0]: node.lineno for alias in node.names}
            elif isinstance(node, ast.ImportFrom):
                lines[(node.module or ".").partition(".")[0] or "."] = node.lineno
        for module, line in lines.items():
            if module not in (*STANDARD_MODULES, "coreto"):
                allowed = _("It may import: {modules}.", modules=", ".join(STANDARD_MODULES[1:]))
                advice = _(REPLACEMENTS[module]) if module in REPLACEMENTS else allowed
                _fail("import", _("A node cannot import {module}. {advice}", module=module, advice=advice), line)
        return set(lines)

    def _execute(self) -> ModuleType:
        module = ModuleType(MODULE_NAME)
        replaced = {"print": self._print, "breakpoint": self._breakpoint, "open": _refuse_io, "input": _refuse_io}
        vars(module)["__builtins__"] = vars(builtins) | replaced | self.guard.functions()
        sys.modules[MODULE_NAME] = module  # `dataclasses` looks for it there
        # The debugger shows these lines. It could not read a file in an old Windows encoding itself.
        linecache.cache[str(self.path)] = (0, None, [f"{line}\n" for line in self.lines], str(self.path))
        add_guards(self._tree)
        random.seed(0)
        try:
            with warnings.catch_warnings(action="ignore"):
                exec(compile(self._tree, str(self.path), "exec", dont_inherit=True), vars(module))
        except BaseException as error:
            raise FailureError(self.failure_of(error)) from None
        return module

    def _find_node_class(self) -> type[Node]:
        """Return her subclass of `Node`. She may also have base classes of her own."""
        classes = [value for value in vars(self._module).values() if isinstance(value, type)]
        node_classes = [value for value in dict.fromkeys(classes) if issubclass(value, Node) and value is not Node]
        leaves = [value for value in node_classes if not value.__subclasses__()]
        if not leaves:
            _fail("class", _("The file has no subclass of Node. `coreto learn lamport` writes a file to start from."))
        if len(leaves) > 1:
            names = ", ".join(leaf.__name__ for leaf in leaves)
            sentence = _("The file has several subclasses of Node ({names}). Keep one.", names=names)
            _fail("class", sentence, self.line_of(leaves[1].__name__))
        return leaves[0]

    def _check_handlers(self) -> None:
        own_names = [name for name in dir(self.node_class) if not hasattr(Node, name)]
        for name in HANDLERS:
            handler, model = getattr(self.node_class, name), getattr(Node, name)
            if handler is model:
                for misspelt in difflib.get_close_matches(name, own_names, n=1, cutoff=0.85):
                    sentence = _("Nothing calls {wrong}. Did you mean {right}?", wrong=misspelt, right=name)
                    _fail("handler", sentence, self.line_of(misspelt))
            parameters = list(inspect.signature(model).parameters)
            if not _is_plain_function(handler, parameters):
                form = f"def {name}({', '.join(parameters)})"
                sentence = _("Write this handler as `{form}`, without async or yield.", form=form)
                _fail("handler", sentence, self.line_of(name))
        for name in own_names:
            if name.startswith("on_") and is_never_called(self._tree, name):
                sentence = _(
                    "Nothing calls {name}. Coreto calls only these handlers: {handlers}.",
                    name=name,
                    handlers=", ".join(HANDLERS),
                )
                _fail("handler", sentence, self.line_of(name))

    def _describe_shared(self) -> list[tuple[str, str]]:
        return [(name, describe(value)) for name, value in shared_variables(self._module)]

    # Her `print` and `breakpoint`

    def _print(self, *values: object, **options: Any) -> None:  # noqa: ANN401 -- the options of `print`
        if self.is_debugging:
            print(self._step_label(), end=" ")  # noqa: T201
            print(*values, **options)  # noqa: T201

    def _breakpoint(self) -> None:
        if self.is_debugging:
            import pdb

            print(self._step_label())  # noqa: T201
            pdb.Pdb(skip=["coreto.*"], nosigint=True).set_trace(sys._getframe(1))

    def _step_label(self) -> str:
        assert self.running_step is not None
        return _("[{time} s, node {node}]", time=f"{self.running_step.time:.3f}", node=self.running_step.node)


def _defines(node: ast.AST, name: str) -> bool:
    if isinstance(node, ast.Name):
        return node.id == name and isinstance(node.ctx, ast.Store)
    if isinstance(node, ast.Attribute):
        return node.attr == name and isinstance(node.ctx, ast.Store)
    if isinstance(node, ast.arg):
        return node.arg == name
    return isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef) and node.name == name


def _is_plain_function(handler: Callable[..., object], parameters: list[str]) -> bool:
    """Whether a call with these parameters runs the handler's body."""
    try:
        inspect.signature(handler).bind(*parameters)
    except TypeError:
        return False
    return not (inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler))


def _refuse_io(*_arguments: object, **_options: object) -> NoReturn:
    raise Misuse("input-output", _("A node has no files and no keyboard. Use self.store() and self.load()."))


def _fail(rule: str, sentence: str, line: int | None = None) -> NoReturn:
    raise FailureError(Failure(rule, sentence, line=line)) from None
