"""Runs a Compose project, monitors it and injects faults (docs/design/compose.md).

Start with `run`. `folders` copies the project, `project` parses it, `safety_checks` vets it, and `plan` produces the
configuration that actually runs. `builds` creates the images, `network` creates the networks, and `watch` reports
container events. `workspace` cleans up, even after a crash.

The *engine* is Docker or Podman. The *visitor* is Coreto's own container on the project's network.
"""
