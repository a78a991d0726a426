"""Tools for external systems: traffic capture, a Compose runner and the checker (docs/en/your-project.md)."""
