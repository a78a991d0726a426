"""The rules about clients (C), servers (S), references (R) and whole systems (P).

A rule has a number, such as C6 or P23; `coreto check list` describes each. `rule` defines what all rules have in
common, and `judging` applies those for single programs. The rules for systems are in the folder `system`.
"""
