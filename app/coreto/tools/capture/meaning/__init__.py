"""What the values mean. Each conclusion is inferred once, with its reason."""
