"""What a first reading of a whole file finds out: the sockets of a late capture, and the programs on one address."""
