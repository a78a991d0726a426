"""Converts the events of a journal into space-time diagrams, plots, and files for other programs.

`draw` has the functions to call. A diagram passes through `event_selection` (which events), `layout` (lanes and rows: a
`model.Picture`), and then `text`, or `coordinates` and `svg`. A plot passes through `series` (curves) and `plot`.
"""
