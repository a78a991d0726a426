"""The results of commands, and how they are printed: as lines, as tables, or as data for programs."""
