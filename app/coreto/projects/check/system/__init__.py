"""Checks a group's whole system, in any language and format: `coreto check system`.

`engine_run` starts the project in containers. `steps` then exercises it and injects faults, and `record` stores the
captured traffic and other observations. Evaluation needs only that record, so it can be repeated without containers:

    traffic → the reading → facts → rules → report
               ↑ corrected by a person

`reading` lists the inferred purpose of each message kind. `facts` has the tables that the rules in `rules.system`
query. `causality`, `stored_data`, `intervals`, `printed_messages` and `time_shift` derive additional tables.
"""
