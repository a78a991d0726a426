"""Aliases for paths and names from earlier releases. Skip this package unless you move or rename something public.

An old path or name resolves to the same object as the current one, so the rest of the code uses only current names.
`finder` and its index, `former_paths`, load at startup; the other tables load on a failed lookup.

To add an alias, write paths without `coreto.`, and keep the tables sorted:

- A module has moved: add `"old.path": "new.path"` to `former_paths.MOVED`.
- A public class or function has a new name or module: under the current path of its original module, add `"Old": "New"`
  or `"Old": "other.module:New"` to `former_names.RENAMED`. Add that path to `former_paths.WITH_FORMER_NAMES` too.
- A method or private function of `core` has a new name: add it to `former_function_names`, for teachers' lessons.
- A manual page has moved: add it to `former_manual_paths`.

`tests/compatibility/test_moved_modules.py` reports missing aliases.
"""
