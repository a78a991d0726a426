"""The faults that users can inject into a running cluster, one class per fault.

`fault` has the base class, `roles` single-role faults (such as `/kill`), and `links` those between two roles (such as
`/partition`). `active` tracks active faults. The simulator's random faults are in `simulator.random_runs.faults`.
"""
