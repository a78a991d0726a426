"""A `check.toml` that works on Windows is also found on Linux."""

import pytest

from coreto.projects.check.programs.check_file import read_check_file
from coreto.texts.toml_file import TomlError


@pytest.mark.parametrize("name", ["check.toml", "check.TOML", "Check.toml"])
def test_checker_settings_file_name_is_case_insensitive(name, tmp_path):
    (tmp_path / name).write_text("nonsense = 1", "utf-8")
    with pytest.raises(TomlError, match="nonsense"):
        read_check_file(tmp_path)
