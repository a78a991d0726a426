"""The memory that the C library keeps. Each test measures it in a new process."""

import platform
import subprocess
import sys

import pytest

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only the GNU library needs this"),
]

THREADS = """
import ctypes, threading
from coreto.net.malloc_tuning import limit_arenas
limit_arenas()
everybody = threading.Barrier(8)
def work():
    kept = bytes(10_000)
    everybody.wait()
threads = [threading.Thread(target=work) for _ in range(8)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
library = ctypes.CDLL(None)
library.malloc_info(0, ctypes.c_void_p.in_dll(library, "stdout"))
library.fflush(None)
"""
FREED = """
from coreto.benchmark.runs import resident_mib
from coreto.net.malloc_tuning import give_memory_back
import os
blocks = [bytes(2_000) for _ in range(20_000)]
last = bytes(2_000)
del blocks
before = resident_mib(os.getpid())
give_memory_back()
print(before - resident_mib(os.getpid()))
"""


def output(program):
    return subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout


def test_eight_threads_use_only_two_malloc_arenas():
    assert output(THREADS).count("<heap ") == 2


def test_freed_memory_is_returned_to_the_system():
    assert float(output(FREED)) > 30
