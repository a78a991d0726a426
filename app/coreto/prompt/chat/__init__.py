"""The conversations of a prompt's user."""
