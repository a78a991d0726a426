"""One judge for each exercise. `judge.py` says what they have in common."""
