"""Turns the events of a journal into sentences, explanations (`/why`), checks of invariants, and pictures.

Nothing here asks the cluster, so all of it also works on a journal from a file. This package is unrelated to the role
*view*, which repeats publications in another format.
"""
