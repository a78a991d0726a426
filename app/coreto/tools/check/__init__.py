"""`coreto check`: tests the programs that students wrote against the course's assignment.

There are two checks. `programs` runs one client, server or reference, and plays the roles around it. `system` runs a
group's whole Compose project, and captures its traffic. Both go through the same stages:

    steps, which use and disturb the programs  →  a record  →  `rules`, which give verdicts  →  `reports`

`editions` says what each year's assignment demands, and `classes` runs both checks for every group of a class.
"""
