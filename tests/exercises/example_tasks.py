"""The manual's larger tasks with their solutions, and a template for small ones."""

import textwrap

from tests.support.exercises import ROOT

EXAMPLES = ("gossip", "key_value")
TASKS = {name: (ROOT / f"docs/en/exercises/{name}.py").read_text("utf-8") for name in EXAMPLES}
SOLUTIONS = {name: (ROOT / f"tests/exercises/{name}_node.py").read_text("utf-8") for name in EXAMPLES}


def task_with(level=(), requests="yield 1, client(random)", client="yield 0, 1, {'id': 1}", check_end="pass"):
    bodies = {
        "client(random)": client,
        "requests(nodes, random)": requests,
        "check_report(run, report)": "pass",
        "check_end(run)": check_end,
    }
    functions = "".join(f"def {head}:\n{textwrap.indent(body, '    ')}\n" for head, body in bodies.items())
    return f'"""A task."""\nNAME, REPORTS = "task", [{{"id": int}}]\nLEVELS = {{"only": {level}}}\n{functions}'
