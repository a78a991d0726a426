"""Reads what a class has handed in.

`folders` and `archives` list and unpack untrusted files, and `download` tells whose they are. `coreto check folder`
uses these too. For `coreto simulate FOLDER`, `roster` reads the `files`, finds each student's `projects`, and makes a
`choice` for each exercise.
"""
