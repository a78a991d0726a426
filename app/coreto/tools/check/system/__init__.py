"""Checks a group's whole system, in any language and format: `coreto check system`.

`engine_run` starts the project in containers. `steps` then uses it and injects faults, and `record` keeps the captured
traffic and all else that happened. Judging needs only that record, so it can be repeated without containers:

    traffic → the reading → facts → rules → report
               ↑ corrected by a person

`reading` lists what each kind of message is taken for. `facts` has the tables that the rules in `rules.system` query.
`causality`, `stored_data`, `intervals`, `printed_messages` and `time_shift` derive further ones.
"""
