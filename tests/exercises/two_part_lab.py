"""A lab whose second part imports the first, a package of helpers, and the teacher's library."""

from pathlib import Path

TEACHER = {
    "task.py": '''"""Node 2 reports the text that node 1 gets."""
import links
NAME, REPORTS, LEVELS = "second", [{"text": str}], {"perfect": [], "lossy": ["losses"]}
def requests(nodes, random):
    yield random.uniform(0, 2), 1, {"text": links.GREETING}
def check_report(run, report):
    pass
def check_end(run):
    if run.requests and not run.reports:
        run.fail("the text is missing", *run.requests)
''',
    "links.py": """from coreto import Node
GREETING = "oi"
class Stubborn(Node):
    retry_seconds = 1
    def on_timer(self, text):
        self.send(2, {"text": text})
        self.set_timer(text, self.retry_seconds)
    def on_unused_hook(self):
        pass
""",
}
STUDENT = {
    "first.py": """from links import Stubborn
class First(Stubborn):
    exercise = "first"
    def on_request(self, request):
        self.on_timer(request["text"])
    def on_message(self, sender, message):
        self.report(**message)
""",
    "second.py": """from first import First
from util import new_id
class Second(First):
    exercise = "second"
    def on_start(self):
        self.store(name=new_id())
""",
    "util/__init__.py": "from .ids import new_id\n",
    "util/ids.py": "import uuid\ndef new_id():\n    return uuid.uuid4().hex\n",
}


def write_files(files, folder=Path()):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8")
