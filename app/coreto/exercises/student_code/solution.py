"""Loads the learner's file, and turns whatever goes wrong in it into a sentence with a line.

This is no sandbox: her file runs with her rights, like any program that she starts. The rules here only keep a run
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
from typing import NoReturn, TextIO

from coreto.exercises.node import Node
from coreto.exercises.student_code.chance import LazyRandom
from coreto.exercises.student_code.debugging import Console
from coreto.exercises.student_code.imports import UnavailableModuleError, import_function
from coreto.exercises.student_code.monitor import Monitor
from coreto.exercises.student_code.rewrites import inserted_functions, rewrite
from coreto.exercises.student_code.shared_state import Snapshot
from coreto.exercises.student_code.source_clues import (
    imports_module,
    is_never_called,
    line_of_member,
    line_of_unseeded_chance,
)
from coreto.exercises.trace import Failure, FailureError
from coreto.texts import _
from coreto.texts.user_text import excerpt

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
"""The right way to call each method of `Node`, for the message after a call with wrong arguments."""
MODULE_NAME = "__solution__"
ERROR_CHARACTERS_MAX = 300


class Solution:
    """The learner's file, ready to run. Raises `FailureError` if the file cannot be used."""

    def __init__(self, path: Path, source: str, monitor: Monitor | None = None, terminal: TextIO | None = None) -> None:
        """Without a `monitor`, her code has no limits. Without a `terminal`, `print` and `breakpoint` show nothing."""
        self.path = path
        self.lines = source.split("\n")
        self.monitor = monitor or Monitor(path)
        """Follows her code while it runs, and remembers a *refusal*: something forbidden that it has tried."""
        self.console = Console(self.monitor, terminal)
        self._tree = self._parse(source)
        self.generator = LazyRandom(0)
        """The source of the module `random` that her code imports. `NodeDriver` seeds it."""
        self.uses_statistics = imports_module(self._tree, "statistics")
        """That module draws from the real `random`, not from `generator`, so `NodeDriver` must seed both."""
        self.has_setup = False
        """Whether a node has been given `self.setup`."""
        self._module = self._execute()
        self.node_class = self._find_node_class()
        self._check_handlers()
        self.shared_state = Snapshot(self._module)
        """Her variables outside the nodes as they are after loading, for `check_nothing_is_shared`."""

    def failure_of(self, error: BaseException) -> Failure:
        """Explain an exception that came out of her code.

        If she did something forbidden earlier (`Monitor.refusal`), that is reported instead, even if she caught it.
        """
        self.monitor.note_error(error)
        if refusal := self.monitor.take_refusal():
            return refusal
        line = self.monitor.line_of(error)
        if isinstance(error, UnavailableModuleError):
            return Failure("import", str(error), line=line)
        # Python begins the message about wrong arguments with the method's name, as in "Node.send() missing …".
        for action, form in ACTION_FORMS.items():
            if isinstance(error, TypeError) and str(error).startswith(f"Node.{action}() "):
                sentence = _(
                    "These arguments do not fit {action}. Write the call as `{form}`.", action=action, form=form
                )
                return Failure("exception", sentence, line=line)
        text = excerpt(traceback.format_exception_only(error)[-1].strip(), ERROR_CHARACTERS_MAX)
        sentence = _("Your code raised {error}", error=text)
        if line is not None and isinstance(error, TypeError | RecursionError):
            sentence += self._name_clash_hint(line)
        return Failure("exception", sentence, line=line)

    def _name_clash_hint(self, line: int) -> str:
        """Explain a failed call such as `self.store(…)`, if the file has its own method or variable of that name."""
        names = [*ACTION_FORMS, "setup"] if self.has_setup else ACTION_FORMS
        for name in names:
            if f"self.{name}(" in self.lines[line - 1] and (own_line := line_of_member(self._tree, name)):
                return ". " + _(
                    "Line {line} defines your own {name}, which clashes with Coreto's self.{name}. Rename yours.",
                    line=own_line,
                    name=name,
                )
        return ""

    def check_nothing_is_shared(self) -> None:
        """Raise `FailureError` if a node has changed a variable that lives outside the nodes."""
        name = self.shared_state.changed_name()
        if name is not None:
            sentence = _(
                "All nodes share the variable {name}, and one of them changed it. Real nodes share no memory: "
                "create self.{name} in on_start.",
                name=name,
            )
            _fail("shared-state", sentence, self.line_of(name))

    def line_of(self, name: str) -> int | None:
        """Return the first line that defines a name."""
        return min((node.lineno for node in ast.walk(self._tree) if _defines(node, name)), default=None)  # type: ignore[attr-defined]

    def handler_lines(self) -> set[int]:
        """Return the lines of the four handlers, without those of the methods that they call."""
        functions = (node for node in ast.walk(self._tree) if isinstance(node, ast.FunctionDef))
        handlers = [function for function in functions if function.name in HANDLERS]
        return {line for handler in handlers for line in range(handler.lineno, (handler.end_lineno or 0) + 1)}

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
            version = "{}.{}".format(*sys.version_info)  # her own Python may be newer than the packaged program's
            sentence = _("Python {version} cannot read this: {reason}", version=version, reason=reason)
            _fail("syntax", sentence, getattr(error, "lineno", None))

    def _execute(self) -> ModuleType:
        """Run the top level of her file as a new module. It has its own builtins, which control its imports and refuse
        files and the keyboard."""
        file_name = self.monitor.file_name
        module = ModuleType(MODULE_NAME)
        replaced = {
            "__import__": import_function(self.monitor, self.generator),
            "breakpoint": self.console.breakpoint,
            "open": self._refuse_io,
            "input": self._refuse_io,
        }
        vars(module).update(
            __file__=file_name, __builtins__=vars(builtins) | replaced | inserted_functions(self.monitor)
        )
        sys.modules[MODULE_NAME] = module  # `dataclasses` looks for it there
        # The debugger shows these lines. It could not read a file in an old Windows encoding itself.
        linecache.cache[file_name] = (0, None, [f"{line}\n" for line in self.lines], file_name)
        # Inserts calls that make the order of loops repeatable, and show the monitor the exceptions that she catches.
        rewrite(self._tree)
        random.seed(0)
        try:
            with warnings.catch_warnings(action="ignore"), self.console.as_standard_streams():
                exec(compile(self._tree, file_name, "exec", dont_inherit=True), vars(module))
        except BaseException as error:
            raise FailureError(self.failure_of(error)) from None
        if refusal := self.monitor.take_refusal():  # her code has caught the exception of a refusal
            raise FailureError(refusal)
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
        """Fail for a misspelt handler, wrong parameters, or a method `on_…` that nothing calls."""
        own_names = [name for name in dir(self.node_class) if not hasattr(Node, name)]
        for name in HANDLERS:
            handler, model = getattr(self.node_class, name), getattr(Node, name)
            if handler is model:  # she has not overridden it; perhaps under a similar name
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

    def _refuse_io(self, *_arguments: object, **_options: object) -> NoReturn:
        self.monitor.refuse("input-output", _("A node has no files and no keyboard. Use self.store() and self.load()."))


def _defines(node: ast.AST, name: str) -> bool:
    if isinstance(node, ast.Name):
        return node.id == name and isinstance(node.ctx, ast.Store)
    if isinstance(node, ast.Attribute):
        return node.attr == name and isinstance(node.ctx, ast.Store)
    if isinstance(node, ast.arg):
        return node.arg == name
    return isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef) and node.name == name


def _is_plain_function(handler: Callable[..., object], parameters: list[str]) -> bool:
    """Whether a call with these parameters runs the handler's body. An `async def` or a generator would not run it."""
    try:
        inspect.signature(handler).bind(*parameters)
    except TypeError:
        return False
    return not (inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler))


def _fail(rule: str, sentence: str, line: int | None = None) -> NoReturn:
    raise FailureError(Failure(rule, sentence, line=line)) from None
