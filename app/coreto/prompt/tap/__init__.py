"""The prompt of a project that runs under the tap."""
