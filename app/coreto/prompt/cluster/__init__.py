"""What the prompt shows of the cluster."""
