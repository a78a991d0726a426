"""The lessons of the manual, read once for all test files."""

import functools

from coreto.teaching.lesson_file import lessons
from coreto.teaching.manual import documents


@functools.cache
def shipped_lessons(language):
    return lessons(documents(), language)
