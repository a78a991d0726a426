"""Turns a failed run into a diagram and a summary.

`causes` selects the relevant steps, and `repetition` finds the loop in a stuck run. `counterexample` describes the
steps, `abridging` and `drawing` fit them to a terminal, and `summary` picks the key events. If the `explanation` is
still too long, its `digest` lists only the steps that `ranking` puts first.
"""
