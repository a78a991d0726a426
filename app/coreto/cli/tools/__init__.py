"""The commands for other people's systems: `coreto tap` and `coreto check`."""
