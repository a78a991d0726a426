"""Two programs never use the same file, because each would break the promises of the other."""

import subprocess
import sys

import pytest

from coreto.store.database import StoreError
from coreto.store.server import ServerStore

pytestmark = pytest.mark.processes

OPEN = (
    "import sys; from pathlib import Path; from coreto.store.server import ServerStore; ServerStore(Path(sys.argv[1]))"
)


def test_a_file_in_use_by_another_program_is_refused(tmp_path):
    held = ServerStore(tmp_path)
    held.replica_before_bootstrap()
    other = subprocess.run([sys.executable, "-c", OPEN, tmp_path], capture_output=True, text=True, check=False)
    assert "StoreError" in other.stderr
    assert "open in another program" in other.stderr
    held.close()


def test_a_file_that_was_closed_can_be_opened_again(tmp_path):
    first = ServerStore(tmp_path)
    replica = first.replica_before_bootstrap()
    first.close()
    second = ServerStore(tmp_path)
    assert second.replica_before_bootstrap() == replica
    second.close()


def test_file_already_open_in_the_same_program_is_refused(tmp_path):
    held = ServerStore(tmp_path)
    held.replica_before_bootstrap()
    with pytest.raises(StoreError, match="open in another program"):
        ServerStore(tmp_path)
    held.close()
