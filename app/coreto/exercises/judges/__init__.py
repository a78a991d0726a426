"""One judge per exercise. Their base class is in `judge.py`."""
