"""The code and the commands of the manual's "Your first server"."""

import re
from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs/en/first-server.md").read_text("utf-8")
(CODE,) = re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)
BROKER, SERVER, CHAT, CHECK = "".join(re.findall(r"```sh\n(.*?)```", PAGE, re.DOTALL)).splitlines()
