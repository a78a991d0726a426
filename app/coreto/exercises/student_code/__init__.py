"""Loads and restricts the student's code.

`solution` loads the file, and `node_driver` calls its handlers. `imports`, `chance`, `caches`, `rewrites` and
`shared_state` keep runs deterministic and nodes isolated from each other. `helper_files` finds the modules that a
solution imports, and `module_loader` imports them.
"""
