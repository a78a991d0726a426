"""Commands that manage a running cluster or a stopped cluster's files."""
