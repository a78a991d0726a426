"""`coreto check`: tests student programs against the course assignment.

There are two checks. `programs` runs one client, server or reference, and simulates its peers. `system` runs a group's
whole Compose project, and captures its traffic. Both go through the same stages:

    steps, which send requests and inject faults  →  a record  →  `rules`, which give verdicts  →  `reports`

`editions` defines each year's requirements, and `classes` runs both checks for every group in a class.

Terminology:

- group: a team of students. Their submission is a folder or an archive.
- action: a named record of something that the checker did or observed, for the rules to evaluate.
- copy: one running instance of a student's server.
- enclosed: running in its own Linux namespaces.
- token, mark: a unique word that identifies a test message in a program check or system check, respectively.
- scan: a search for marks in a server's files.
- outage: the time between killing a server and restarting it.
- rerun: a restart of all servers.
- reading: the table of meanings that the checker has inferred for a group's messages.
- `Violation`: a defect found by a program rule. A rule raises `NotSeenError` if the situation it tests never arose.
- question: a system rule's "no verdict" result. `needs` lists the rules whose failure would explain it.
"""
