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

from coreto.exercises.catalogue import EXERCISES, Exercise, Level
from coreto.exercises.judges.from_file import FileJudge
from coreto.exercises.judges.report_types import REPORT_TYPES, is_report_type
from coreto.exercises.planning.schedule import SMALL_CLUSTER_MAX
from coreto.exercises.planning.strikes import StrikeSource, draw_strikes
from coreto.exercises.student_code.imports import STANDARD_MODULES
from coreto.exercises.student_code.shared_state import Snapshot
from coreto.exercises.tasks.exercise_file import FORMS, ExerciseFile
from coreto.exercises.tasks.levels import parse_levels
from coreto.texts import _

MODULE_NAME = "__exercise__"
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
    levels = parse_levels(origin, module.LEVELS)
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
        aimed_runs=tuple(map(_aimed_runs, levels)),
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
            file.reject_form(name)


def _text(file: ExerciseFile, module: ModuleType) -> str:
    text = inspect.cleandoc(str(module.__doc__ or "")).strip()
    if not text:
        file.reject(_("It must begin with the text of the task, in triple quotes."), line=None)
    return text


def _name(file: ExerciseFile, name: object) -> str:
    if not isinstance(name, str) or not _NAME.fullmatch(name):
        file.reject_form("NAME", _("Use up to 40 letters, digits and hyphens."))
    if name in EXERCISES:
        file.reject(_("Coreto has an exercise {name} already. Choose another name.", name=name), file.line_of("NAME"))
    return name


def _report_forms(file: ExerciseFile, forms: object) -> tuple[dict[str, type], ...]:
    if not isinstance(forms, list | tuple) or not forms or not all(map(_is_report_form, forms)):
        names = ", ".join(kind.__name__ for kind in REPORT_TYPES)
        names += ", list[int], tuple[str, int], dict[str, int], int | None"
        file.reject_form("REPORTS", _("The types are: {names}.", names=names))
    return tuple(forms)


def _is_report_form(form: object) -> bool:
    return isinstance(form, dict) and all(isinstance(name, str) and is_report_type(kind) for name, kind in form.items())


def _aimed_runs(level: Level) -> tuple[StrikeSource, ...]:
    if not level.harms:
        return ()
    return AIMED_RUNS if min(level.cluster.node_counts) <= SMALL_CLUSTER_MAX else AIMED_RUNS[:1]
