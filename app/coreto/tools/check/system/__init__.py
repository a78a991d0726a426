"""Checks a group's whole system, in any language and format.

    traffic → the reading → facts → rules → report
               ↑ corrected by a person

`steps` uses the running project and injects faults, and `record` keeps what happened. Judging is a function of that
record and the corrections. `reading` lists what each kind of message is taken for. `facts` has the tables that the
rules in `rules.system` ask, and `causality`, `stored_data`, `intervals`, `printed_messages` and `time_shift` derive
further ones.

The check sends requests of its own, as one more client. Each contains a *mark*, a unique word such as `qz0042`, by
which the check finds it again in publications, logs and files.
"""
