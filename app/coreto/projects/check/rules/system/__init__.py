"""System rules P1 to P35. `catalogue` lists them, `rule` explains their results, and `judging` applies them. Most other
modules cover one topic each.
"""
