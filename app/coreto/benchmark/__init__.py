"""The benchmark (`coreto bench`): measures the performance of a cluster under load.

`load` sends the requests of one measurement. `runs` starts the cluster, repeats the measurements, and writes the
results.
"""
