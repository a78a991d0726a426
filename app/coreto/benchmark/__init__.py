"""The benchmark: measures the performance of a cluster under load."""
