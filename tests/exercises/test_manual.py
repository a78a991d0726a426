"""The chapters and the starters agree with the code."""

import ast
import re
import textwrap

import pytest

from coreto import Node
from coreto.exercises.catalogue import EXERCISES
from coreto.exercises.student_code.imports import STANDARD_MODULES
from coreto.texts import LANGUAGES
from tests.support.exercises import ROOT, SOLUTIONS, solution_text, starter_path
from tests.support.shipped_lessons import shipped_lessons

PROMISED_NAMES = {
    *("on_start", "on_message", "on_timer", "on_request"),
    *("send", "set_timer", "cancel_timer", "store", "load", "now", "report"),
}


def page(name, language):
    return (ROOT / "docs" / language / "exercises" / f"{name}.md").read_text("utf-8")


def signatures(source):
    """Return the parameters of each public method of the class Node in a source text."""
    (node_class,) = [node for node in ast.parse(source).body if getattr(node, "name", "") == "Node"]
    methods = [node for node in node_class.body if isinstance(node, ast.FunctionDef) and not node.name.startswith("_")]
    return {method.name: [argument.arg for argument in method.args.args] for method in methods}


@pytest.mark.parametrize("language", LANGUAGES)
def test_manual_names_every_method_of_the_node_and_every_allowed_module(language):
    text = page("README", language) + page("exercise-reference", language)
    assert {name for name in vars(Node) if not name.startswith("_")} == PROMISED_NAMES
    assert [name for name in PROMISED_NAMES if f"{name}(" not in text] == []
    assert [module for module in STANDARD_MODULES if f"`{module}`" not in text] == ["__future__"]


def test_real_socket_driver_has_the_same_methods_as_node():
    ours = (ROOT / "app/coreto/exercises/node.py").read_text("utf-8")
    assert signatures((SOLUTIONS / "zmq_driver.py").read_text("utf-8")) == signatures(ours)


@pytest.mark.parametrize("exercise", EXERCISES)
def test_english_and_portuguese_starter_files_differ_only_in_their_docstring(exercise):
    english, portuguese = (starter_path(exercise, language).read_text("utf-8") for language in ("en", "pt"))
    assert english != portuguese
    assert english.partition('\n"""\n')[2] == portuguese.partition('\n"""\n')[2] != ""


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("exercise", EXERCISES)
def test_exercise_chapter_quotes_the_real_solution_and_links_to_existing_functions(exercise, language):
    text = page(exercise, language)
    (quotation,) = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    assert any(textwrap.indent(quotation, " " * width) in solution_text(exercise) for width in (8, 12))
    links = re.findall(r"\[`([\w.]+)`\]\(\.\./\.\./\.\./(app/coreto/core/\S+?)\)", text)
    assert links
    for name, path in links:
        assert path.endswith(name) or f"def {name}(" in (ROOT / path).read_text("utf-8")


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("exercise", EXERCISES)
def test_exercise_chapter_uses_the_lesson_title_as_its_link_text(exercise, language):
    lesson_file = f"lessons/{EXERCISES[exercise].lesson}.md"
    title = re.search(r"^# (.*)", (ROOT / "docs" / language / lesson_file).read_text("utf-8"), re.MULTILINE)[1]
    assert f"[{title}](../{lesson_file})" in page(exercise, language)


def test_every_exercise_belongs_to_a_lesson():
    assert {exercise.lesson for exercise in EXERCISES.values()} <= {lesson.name for lesson in shipped_lessons("en")}
