"""The commands that the REPL, `coreto exec` and the browser share, such as /join and /kill.

`interpreter` parses a line, and calls its function in `handlers`. That function uses the `ChatSession`, and returns a
result (`output.results`), which the caller shows. `chat`, `names` and `cluster` keep the session up to date.

A *banner* is a question or name code shown above the input line until the next line is entered.
"""
