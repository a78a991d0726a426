"""The faults that users can inject into a running cluster, one class for each.

`fault` has the base class, `roles` the faults of one role (such as `/kill`), and `links` those between two roles (such
as `/partition`). `active` describes which are in force. The random faults of simulations are in `simulator.faults`.
"""
