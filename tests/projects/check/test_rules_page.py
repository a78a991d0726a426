"""The manual's list of rules is made from today's rules."""

import pytest

from scripts.generating.pages.rules_page import PAGES, page


@pytest.mark.parametrize("language", PAGES)
def test_checker_rules_documentation_is_up_to_date(language):
    assert PAGES[language].read_text("utf-8") == page(language), "run scripts/commands"
