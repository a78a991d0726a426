"""Commands for external systems: `coreto tap` and `coreto check`."""
