"""The generators of the lab, the library and the lessons judge by the manual.

Where one of them lets a case pass that its checks would otherwise report, a comment quotes the words of the manual that
allow it. If those words change, the exemption must be judged again.
"""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
GENERATORS = (
    "tests/networks/mishaps/*.py",
    "tests/embedded/test_generated_use.py",
    "tests/support/random_learner.py",
    "tests/web/random-learner.js",
)
EXEMPTION = re.compile(r'Exempt by (\S+\.md): "(.+)"')


def manual_text(page):
    return " ".join((ROOT / "docs/en" / page).read_text("utf-8").split())


@pytest.mark.parametrize("pattern", GENERATORS)
def test_every_exemption_in_a_random_test_generator_quotes_the_manual(pattern):
    source = "".join(path.read_text("utf-8") for path in ROOT.glob(pattern))
    exemptions = EXEMPTION.findall(source)
    assert 0 < len(exemptions) == source.count("Exempt by")
    assert [(page, words) for page, words in exemptions if words not in manual_text(page)] == []
