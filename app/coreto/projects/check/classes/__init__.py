"""Checks a whole class's projects, for `coreto check folder`. Start with `class_check`."""
