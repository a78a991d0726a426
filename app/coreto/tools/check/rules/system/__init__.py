"""The rules about a whole system, P1 to P35. `catalogue` lists them, `rule` explains their results, and `judging`
applies them. Most other modules have the rules for one subject."""
