"""The tour: shows the program on a real cluster, and checks the result at the end."""
