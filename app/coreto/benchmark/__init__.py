"""`coreto bench`: measures cluster performance under load.

`load` sends the requests for one measurement. `runs` starts the cluster, repeats the measurements, and writes the
results.
"""
