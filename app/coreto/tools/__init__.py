"""The tools for other people's systems: they record traffic, run compose projects, and check them."""
