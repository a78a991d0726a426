"""Checks a whole class's submissions.

`coreto check folder` starts in `class_check`. For `coreto simulate FOLDER`, the `solution_…` modules read the files,
find each student's projects, and choose one per exercise. Both group files by student with `exercises.class_download`.
"""
