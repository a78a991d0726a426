"""What holds for every file of the package."""

import ast
from collections.abc import Callable, Iterator
from graphlib import TopologicalSorter
from pathlib import Path

import grimp

ROOT = Path(__file__).parents[2]
MODULES = sorted((ROOT / "app/coreto").rglob("*.py"))
UNFORMATTED_MAX = 75
"""Files in .prettierignore. Lower it when you take one out."""

Function = ast.FunctionDef | ast.AsyncFunctionDef


def public(tree: ast.Module | ast.ClassDef) -> Iterator[Function | ast.ClassDef]:
    """Yield the public classes, functions and methods, without nested functions."""
    for node in tree.body:
        if not isinstance(node, Function | ast.ClassDef) or needs_none(node):
            continue
        yield node
        if isinstance(node, ast.ClassDef):
            yield from public(node)


def needs_none(node: Function | ast.ClassDef) -> bool:
    """Whether it needs no docstring: it is private, a special method, or a setter or overload."""
    if node.name.startswith("_") and node.name != "_":
        return True
    decorators = {ast.unparse(decorator).rpartition(".")[2] for decorator in node.decorator_list}
    return bool(decorators & {"setter", "deleter", "overload"})


def offenders(judge: Callable[[ast.Module], list[str]]) -> list[str]:
    """Return the path and the findings of `judge` for every module that has some."""
    # One tree at a time, because the garbage collector would keep visiting them all.
    trees = ((path, ast.parse(path.read_text("utf-8"))) for path in MODULES)
    return [f"{path.relative_to(ROOT)}: {found}" for path, tree in trees for found in judge(tree)]


def test_modules_and_public_classes_have_a_docstring():
    """A function needs one only if its name and types do not say everything."""

    def without(tree: ast.Module) -> list[str]:
        missing = [] if ast.get_docstring(tree) else ["the module itself"]
        classes = [node for node in public(tree) if isinstance(node, ast.ClassDef)]
        return missing + [f"{node.name} (line {node.lineno})" for node in classes if not ast.get_docstring(node)]

    assert not offenders(without)


def test_there_are_no_circular_imports():
    """Imports inside functions and for types count too. The error lists the modules of the circle."""
    graph = grimp.build_graph("coreto", cache_dir=None)
    TopologicalSorter({module: graph.find_modules_directly_imported_by(module) for module in graph.modules}).prepare()


def test_prettier_ignore_list_does_not_grow_or_use_wildcards():
    listed = [line for line in (ROOT / ".prettierignore").read_text("utf-8").splitlines() if not line.startswith("#")]
    assert len(listed) <= UNFORMATTED_MAX
    assert not [line for line in listed if "*" in line or (ROOT / line).is_dir()]
