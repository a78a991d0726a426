"""Runs a protocol script, and writes it again with what each command printed."""

from coreto.simulator.scripts.script import SEPARATOR, Command, Item, Run, parse


def run_script(text: str) -> str:
    """Run a script and return its text with the new output.

    Raise `ScriptError` for a syntax error. If a check fails, raise `ExpectationError` or `ViolationError`, with the
    line number in a note.
    """
    run = Run()
    return _render([(item, _written(run, item.command) if item.command else []) for item in parse(text)])


def _written(run: Run, command: Command) -> list[str]:
    return [line.written if count == 1 else f"{line.written} (x{count})" for line, count in run.execute(command)]


def _render(items_with_output: list[tuple[Item, list[str]]]) -> str:
    """Return the text of a script from its items and their output."""
    lines: list[str] = []
    for position, (item, output) in enumerate(items_with_output):
        lines.extend(item.lines)
        if output:
            next_item = items_with_output[position + 1][0] if position + 1 < len(items_with_output) else None
            lines.extend([SEPARATOR, *output])
            if next_item is not None and next_item.lines != [""]:
                lines.append("")
    return "\n".join(lines).rstrip("\n") + "\n"
