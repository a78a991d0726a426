"""Tools for students' projects: the tap, a Compose runner and the checker (docs/en/your-project.md)."""
