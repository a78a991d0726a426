"""Lets Python's import system find former paths and names; `coreto/__init__.py` installs the finder."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING

from coreto._compat.former_paths import WITH_FORMER_NAMES, current_path

if TYPE_CHECKING:
    from importlib.abc import Loader


class FormerPaths:
    """A finder for `sys.meta_path`, and the loader of former paths.

    It must come before Python's own finder, which would load `coreto.machines.lamport` a second time from `core`.
    """

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _dot, requested_path = name.partition(".")
        if package != "coreto":
            return None
        if requested_path in WITH_FORMER_NAMES:
            return self._spec_with_former_names(name, path, target)
        todays_path = current_path(requested_path)
        if todays_path == requested_path:
            return None
        from importlib.util import find_spec

        if find_spec(f"coreto.{todays_path}") is None:
            return None
        return ModuleSpec(name, self)  # type: ignore[arg-type]  # importing `importlib.abc.Loader` would slow every start

    def _spec_with_former_names(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None
    ) -> ModuleSpec | None:
        """Ask the other finders for the module, since a standalone executable has its own, and wrap their loader."""
        for finder in sys.meta_path:
            if isinstance(finder, FormerPaths) or not hasattr(finder, "find_spec"):
                continue
            spec = finder.find_spec(name, path, target)
            if spec is not None and spec.loader is not None:
                spec.loader = _FormerNamesLoader(spec.loader)  # type: ignore[assignment]  # as above
                return spec
        return None

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create a placeholder, which `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        former_path = module.__name__.removeprefix("coreto.")
        sys.modules[module.__name__] = importlib.import_module(f"coreto.{current_path(former_path)}")


class _FormerNamesLoader:
    """Loads a module with its usual loader, and gives it a `__getattr__` (PEP 562) that resolves former names."""

    def __init__(self, loader: Loader) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> object:
        """Offer the usual loader's other methods, such as `get_code` for `python -m`."""
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        vars(module)["__getattr__"] = _lookup_of_former_names(module)


def _lookup_of_former_names(module: ModuleType) -> Callable[[str], object]:
    path = module.__name__.removeprefix("coreto.")
    own_lookup = vars(module).get("__getattr__")

    def lookup(name: str) -> object:
        if not name.startswith("_"):  # Python asks for `__path__` in every `from … import`
            from coreto._compat.former_names import current_name

            todays_path, todays_name = current_name(path, name)
            if (todays_path, todays_name) != (path, name):
                return getattr(importlib.import_module(f"coreto.{todays_path}"), todays_name)
        if own_lookup is not None:
            return own_lookup(name)
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    return lookup
