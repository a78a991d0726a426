"""Turns the name of one of our exercises, or a teacher's exercise file, into an `Exercise`.

Loading a file runs its code, so only a worker may do it. A mistake in the file raises `FailureError`.
"""

from __future__ import annotations

import ast
import inspect
import re
import sys
import warnings
from types import ModuleType
from typing import NoReturn

from coreto.exercises.catalogue import EXERCISES, FAULT_NAMES, Exercise, Level, level_with
from coreto.exercises.judges.from_file import FileJudge
from coreto.exercises.planning.strikes import draw_strikes
from coreto.exercises.student_code.imports import STANDARD_MODULES
from coreto.exercises.student_code.shared_state import Snapshot
from coreto.exercises.tasks.exercise_file import FORMS, ExerciseFile
from coreto.exercises.variables import describe
from coreto.texts import _
from coreto.texts.user_text import excerpt

MODULE_NAME = "__exercise__"
LEVELS_MAX = 20
REPORT_TYPES = (bool, int, float, str, list, dict, object)
AIMED_RUNS = (draw_strikes,) * 2
"""The aimed runs of each seed, in a level with faults."""
_PARAMETER_COUNTS = {"requests": 2, "check_report": 2, "check_end": 1}
_NAME = re.compile(r"\w[\w-]{0,39}")


def load_exercise(origin: str | ExerciseFile) -> Exercise:
    if isinstance(origin, str):
        return EXERCISES[origin]
    module = _execute(origin)
    for name, form in FORMS.items():
        if not hasattr(module, name):
            origin.reject(_("It lacks `{form}`.", form=form), line=None)
    _check_functions(origin, module)
    text = _text(origin, module)
    levels = _levels(origin, module.LEVELS)
    attributes = {
        "file": origin,
        "module": module,
        "global_state": Snapshot(module),
        "report_forms": _report_forms(origin, module.REPORTS),
    }
    return Exercise(
        name=_name(origin, module.NAME),
        title=text.partition("\n")[0],
        lesson="",
        judge=type("LoadedJudge", (FileJudge,), attributes),
        levels=levels,
        aimed_runs=tuple(AIMED_RUNS if level.harms else () for level in levels),
        text=text,
    )


def _execute(file: ExerciseFile) -> ModuleType:
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(file.source)
            code = compile(tree, file.file_name, "exec", dont_inherit=True)
    except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
        reason = error.msg if isinstance(error, SyntaxError) else error
        version = "{}.{}".format(*sys.version_info)
        problem = _("Python {version} cannot read this: {reason}", version=version, reason=reason)
        file.reject(problem, getattr(error, "lineno", None))
    _check_imports(file, tree)
    module = sys.modules[MODULE_NAME] = ModuleType(MODULE_NAME)  # `dataclasses` looks for it there
    file.call(exec, code, vars(module))
    return module


def _check_imports(file: ExerciseFile, tree: ast.Module) -> None:
    """The teacher's Python may have modules that her students' packaged program lacks."""
    for node in ast.walk(tree):
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        names = [alias.name for alias in node.names] if isinstance(node, ast.Import) else [node.module or ""]
        if any(name.partition(".")[0] not in STANDARD_MODULES for name in names):
            file.reject(_("It may import only: {modules}.", modules=", ".join(STANDARD_MODULES[1:])), node.lineno)


def _check_functions(file: ExerciseFile, module: ModuleType) -> None:
    for name, count in _PARAMETER_COUNTS.items():
        try:
            inspect.signature(getattr(module, name)).bind(*range(count))
        except (TypeError, ValueError):
            _reject_form(file, name)


def _text(file: ExerciseFile, module: ModuleType) -> str:
    text = inspect.cleandoc(str(module.__doc__ or "")).strip()
    if not text:
        file.reject(_("It must begin with the text of the task, in triple quotes."), line=None)
    return text


def _name(file: ExerciseFile, name: object) -> str:
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        _reject_form(file, "NAME", _("Use up to 40 letters, digits and hyphens."))
    if name in EXERCISES:
        file.reject(_("Coreto has an exercise {name} already. Choose another name.", name=name), file.line_of("NAME"))
    return name


def _report_forms(file: ExerciseFile, forms: object) -> tuple[dict[str, type], ...]:
    if not isinstance(forms, list | tuple) or not forms or not all(map(_is_report_form, forms)):
        names = ", ".join(kind.__name__ for kind in REPORT_TYPES)
        _reject_form(file, "REPORTS", _("The types are: {names}.", names=names))
    return tuple(forms)


def _is_report_form(form: object) -> bool:
    return isinstance(form, dict) and all(isinstance(name, str) and kind in REPORT_TYPES for name, kind in form.items())


def _levels(file: ExerciseFile, levels: object) -> tuple[Level, ...]:
    if not isinstance(levels, dict) or not 1 <= len(levels) <= LEVELS_MAX:
        _reject_form(file, "LEVELS", _("An exercise has 1 to {count} levels.", count=LEVELS_MAX))
    for title, faults in levels.items():
        if not isinstance(title, str) or not isinstance(faults, list | tuple | set):
            _reject_form(file, "LEVELS")
        for fault in faults:
            if fault not in FAULT_NAMES:
                problem = _(
                    "There is no fault {name}. The faults are: {names}.",
                    name=excerpt(describe(fault)),
                    names=", ".join(FAULT_NAMES),
                )
                file.reject(problem, file.line_of_string(fault, "LEVELS"))
    return tuple(level_with(excerpt(title), faults) for title, faults in levels.items())


def _reject_form(file: ExerciseFile, name: str, advice: str = "") -> NoReturn:
    problem = _("Write {name} as in `{form}`.", name=name, form=FORMS[name])
    file.reject(f"{problem} {advice}".strip(), file.line_of(name))
