"""The tour: a demo on a real cluster that verifies its own result."""
