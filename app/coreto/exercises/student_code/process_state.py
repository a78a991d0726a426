"""Restores process-wide state after a solution has run in the caller's process rather than in a disposable worker."""

from __future__ import annotations

import linecache
import random
import sys
import warnings
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any

from coreto.exercises.node import Node

if TYPE_CHECKING:
    import logging


@contextmanager
def process_restored(module_names: Collection[str]) -> Iterator[None]:
    """Restore process-wide state when the block exits. `module_names` is as in `definitions_restored`."""
    import decimal  # these two are slow to load, and a worker needs them only if the solution does
    import logging  # noqa: F401 -- so that its state is restored even if the solution is the first to import it

    with ExitStack() as undo, decimal.localcontext(), warnings.catch_warnings(), definitions_restored(module_names):
        warnings.simplefilter("default")  # the caller's `-W error` must not change the verdict
        undo.callback(linecache.cache.update, dict(linecache.cache))
        undo.callback(linecache.cache.clear)
        undo.callback(random.setstate, random.getstate())
        undo.callback(sys.setrecursionlimit, sys.getrecursionlimit())
        yield


@contextmanager
def definitions_restored(module_names: Collection[str]) -> Iterator[None]:
    """Undo what loading a solution adds to the process. `module_names` lists the `sys.modules` entries to restore,
    along with their submodules."""

    def own_modules() -> dict[str, Any]:
        return {name: module for name, module in list(sys.modules.items()) if name.partition(".")[0] in module_names}

    def restore_modules(modules: dict[str, Any]) -> None:
        for name in own_modules():
            del sys.modules[name]
        sys.modules.update(modules)

    with ExitStack() as undo:
        if "logging" in sys.modules:
            undo.enter_context(_logging_as_in_a_new_process())
        undo.callback(restore_modules, own_modules())
        undo.callback(sys.path.__setitem__, slice(None), list(sys.path))
        undo.callback(_restore_node_class, dict(vars(Node)))
        yield


def _restore_node_class(attributes: dict[str, object]) -> None:
    for name in vars(Node).keys() - attributes.keys():
        delattr(Node, name)
    for name, value in attributes.items():
        if vars(Node).get(name) is not value:
            setattr(Node, name, value)


@contextmanager
def _logging_as_in_a_new_process() -> Iterator[None]:
    """Temporarily remove the root logger's handlers. Otherwise the solution's `basicConfig` call would do nothing, and
    pytest would capture log records from every seed."""
    import logging

    settings = {logger: (logger.handlers, logger.level, logger.propagate) for logger in _loggers()}
    disabled_level = logging.root.manager.disable
    for logger in settings:
        logger.handlers = [] if logger is logging.root else list(logger.handlers)
    try:
        yield
    finally:
        for logger in _loggers():
            logger.handlers, logger.level, logger.propagate = settings.get(logger, ([], logging.NOTSET, True))
        logging.disable(disabled_level)  # also clears the loggers' cached levels


def _loggers() -> list[logging.Logger]:
    import logging

    loggers = [logging.root, *logging.root.manager.loggerDict.values()]
    return [logger for logger in loggers if isinstance(logger, logging.Logger)]
