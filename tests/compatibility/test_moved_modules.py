"""The import paths and names of earlier releases lead to today's modules, classes and functions."""

import importlib
import subprocess
import sys
from pathlib import Path

import pytest

from coreto._compat.former_names import RENAMED, current_name
from coreto._compat.former_paths import MOVED, WITH_FORMER_NAMES, current_path

pytestmark = pytest.mark.processes

LISTS = Path(__file__).parent.glob("files/modules-*.txt")
RELEASED = sorted({name for path in LISTS for name in path.read_text("utf-8").split()})
RELEASED_NAMES = [
    (line.split()[0], name)
    for path in Path(__file__).parent.glob("files/names-*.txt")
    for line in path.read_text("utf-8").splitlines()
    for name in line.split()[1:]
]
"""The public classes and functions of the releases. A line of the file has a module, and then its names."""


def test_every_module_path_from_old_releases_imports_the_current_module():
    for name in (name for name in RELEASED if name != "coreto"):
        current = "coreto." + current_path(name.removeprefix("coreto."))
        assert importlib.import_module(name) is importlib.import_module(current)
        assert sys.modules[current].__spec__.name == current


def test_every_released_class_and_function_can_be_imported_from_its_released_path():
    assert len(RELEASED_NAMES) > 2000
    missing = []
    for path, name in RELEASED_NAMES:
        if not callable(getattr(importlib.import_module(path), name, None)):
            missing.append(f"{path}:{name}")
    assert missing == []


def test_import_alias_tables_list_only_paths_and_names_that_were_released():
    assert not [former for former in MOVED if f"coreto.{former}" not in RELEASED]
    released = {(current_path(path.removeprefix("coreto.")), name) for path, name in RELEASED_NAMES}
    assert not [(path, name) for path, names in RENAMED.items() for name in names if (path, name) not in released]


def test_index_of_modules_with_renamed_symbols_matches_the_alias_table():
    assert set(RENAMED) == WITH_FORMER_NAMES


def test_import_alias_table_is_loaded_only_when_an_old_name_is_imported():
    program = """
import sys
import coreto.cli.launch.up, coreto.prompt.session, coreto.teaching.manual
from coreto.wire.peer import PreVote
def loaded(): return ",".join(sorted(name.rpartition(".")[2] for name in sys.modules if "._compat." in name))
print(loaded())
from coreto.wire.peer import Call
print(loaded())
"""
    printed = subprocess.check_output([sys.executable, "-c", program], text=True, timeout=60)
    assert printed.split() == ["finder,former_paths", "finder,former_names,former_paths"]


def test_every_renamed_symbol_is_still_importable_under_its_old_name():
    for path, names in RENAMED.items():
        module = importlib.import_module(f"coreto.{path}")
        for former_name in names:
            todays_path, todays_name = current_name(path, former_name)
            todays_object = vars(importlib.import_module(f"coreto.{todays_path}"))[todays_name]
            assert getattr(module, former_name) is todays_object, f"{path}:{former_name}"


def test_importing_an_unknown_name_from_a_module_with_aliases_raises_import_error():
    with pytest.raises(ImportError, match="Nothing"):
        from coreto.core.client.endpoint_choice import Nothing  # noqa: F401 -- the import is the test


def test_old_module_paths_can_be_imported_in_a_fresh_interpreter():
    program = """
from coreto.machines.consensus.replica import Replica
from coreto.cli import places
import coreto.check.system.course
print(Replica.__module__, places.__name__, coreto.check.system.course.Course.__name__)
"""
    printed = subprocess.check_output([sys.executable, "-c", program], text=True, timeout=60)
    assert printed.split() == ["coreto.core.consensus.replica", "coreto.cli.launch.role_options", "SystemSteps"]


def test_importing_an_unknown_module_from_a_renamed_package_fails():
    with pytest.raises(ModuleNotFoundError, match=r"coreto\.machines\.nothing"):
        importlib.import_module("coreto.machines.nothing")
