"""The results of commands, and how they are printed: as lines, as tables, or as data for programs.

A command prints nothing itself. It returns one of the classes in `results`, which `render` turns into lines for people,
and `json_data` into JSON.
"""
