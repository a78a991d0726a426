"""Converts journal events into sequence diagrams, plots, and files for other programs.

`draw` is the entry point. A diagram passes through `windows` (which period), `event_selection` (which events), `layout`
(lanes and rows: a `model.Picture`), and then `text`, or `coordinates` and `svg`. A plot passes through `series`
(curves) and `plot`. `exports` writes the events for other programs. Diagrams and exports read them in `causal_order`.
"""
