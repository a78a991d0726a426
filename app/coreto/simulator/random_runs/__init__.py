"""Random runs: a seed determines the `faults` and the workload. Start with `run`."""
