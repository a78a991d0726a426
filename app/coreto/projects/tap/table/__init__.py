"""The table of what each program believes: a column for each program, and a row for each thing to agree on.

`program_table` passes the messages to the rows, and turns their results into events and findings. Each row keeps what
it has seen of each program. A *difference* becomes a finding once it has outlasted the time that the system needs to
settle, which each row measures from the system's own pace. `row` has what the rows share.
"""
