"""Functions of a journal: sentences, explanations, checks and pictures. They show only what the journal holds."""
