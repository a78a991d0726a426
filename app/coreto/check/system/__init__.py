"""Checks a group's whole system, in any language and format.

`course` uses the running project and breaks it, and `record` keeps what happened. Judging is a function of that record
alone: `seen` and `coordination` interpret it, and each rule in `rules` looks at one demand of the edition. A rule
accuses only where no correct program could have produced the record. Otherwise it gives no verdict, and shows what it
saw.
"""
