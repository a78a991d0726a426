"""The commands that control a running cluster, or work on the files of a stopped one."""
