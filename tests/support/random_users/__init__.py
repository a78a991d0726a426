"""Seeded users of the prompt, a phone and the teacher's tab, judged from outside by a small model (`model.py`)."""
