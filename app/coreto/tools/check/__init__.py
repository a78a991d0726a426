"""`coreto check`: tests student programs against the course assignment.

There are two checks. `programs` runs one client, server or reference, and simulates its peers. `system` runs a group's
whole Compose project, and captures its traffic. Both go through the same stages:

    steps, which send requests and inject faults  →  a record  →  `rules`, which give verdicts  →  `reports`

`editions` defines each year's requirements, and `classes` runs both checks forevery group in a class.

Terminology:

- group, hand-in: a team of students, and the folder or archive they submit.
- action: the checker's named record of something it did or observed, for the rules to evaluate.
- copy: one running instance of a student's server.
- enclosed: running in its own Linux namespaces.
- token, mark: a unique word that identifies a test message in a program check or system check, respectively.
- scan: a search for marks in a server's files.
- outage: the time between a kill and the restart.
- rerun: a restart of all servers.
- `Violation`: yielded by a program rule for each defect. It raises `NotSeenError` if its situation never arose.
- question: a system rule's "no verdict" result. `needs` lists the rules whose failure would explain it.
"""
