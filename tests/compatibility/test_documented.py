"""A program that follows the user docs keeps working."""

import pytest

from tests.compatibility.documented import offered, promised

pytestmark = pytest.mark.processes


@pytest.mark.timeout(400)
def test_every_documented_command_flag_setting_key_status_and_python_name_still_exists():
    kinds = {subject.split()[0] for subject, _name in promised()}
    assert kinds >= {"command", "flag", "setting", "prompt", "json", "status", "column", "python"}
    assert sorted(promised() - offered()) == []
