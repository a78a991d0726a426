"""Checker rules for clients (C), servers (S), references (R) and whole systems (P).

A rule has a number, such as C6 or P23; `coreto check list` describes each. `rule` defines what all rules have in
common, and `judging` applies those for single programs. System rules are in `system`.
"""
