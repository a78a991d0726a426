# What PyInstaller makes of the installed package: the folder `coreto`, and the file `coreto-file` (scripts/build).

import gc
import os
import shutil
import subprocess
import sys
from pathlib import Path

from PyInstaller.utils.hooks import collect_data_files, collect_submodules

HERE = Path(SPECPATH)
sys.path.insert(0, str(HERE))

import glibc
import licences
from coreto.exercises.student_code.imports import STANDARD_MODULES
from coreto.exercises.workers.worker_process import PACKAGED_NAME
from coreto.launcher.program.unpacked import MARKER
from coreto.teaching.manual import documents, linked_sources

WORK = Path(os.environ["CORETO_BUILD_WORK"])

gc.disable()  # the analysis holds millions of syntax nodes, and the collector would visit them again and again

# Never used here: test suites, other terminals, other event loops, TLS (hashlib has its own digests; ours are CRC-32
# and BLAKE2, which never come from OpenSSL), what only installs or builds packages, and copies in C of what is fast enough
# in Python.
UNNEEDED = [
    "_hashlib",
    "_pydecimal",
    "_ssl",
    "_wmi",  # `platform` finds the version of Windows without it
    "aiohttp._websocket.mask",
    "aiohttp._websocket.reader_c",
    "babel",
    "bson._cbson",
    "cffi",
    "curses",
    "distutils",
    "dns",
    "doctest",
    "gevent",
    "numpy",
    "PIL",
    "pip",
    "prompt_toolkit.contrib",
    "pydoc",
    "pygments",
    "pymongo",
    "pytest",
    "readline",
    "setuptools",
    "sqlite3.dump",
    "ssl",
    "tkinter",
    "tornado",
    "unittest",
    "wcwidth._wcwidth_c",
    "wheel",
    "xmlrpc",
    "yaml._yaml",
    "zmq.backend.cffi",
    "zmq.devices",
    "zmq.eventloop",
    "zmq.green",
    "zmq.log",
    "zmq.ssh",
]

if sys.platform != "win32":  # where no terminal uses the encodings of East Asia any more
    UNNEEDED += [f"_codecs_{place}" for place in ("cn", "hk", "iso2022", "jp", "kr", "tw")]

# The manual's pages link to these files.
LINKED_SOURCES = [path.removeprefix("app/coreto/") for path in linked_sources(documents()) if path.endswith(".py")]

analysis = Analysis(
    [str(HERE / "entry.py"), str(HERE / "exercise_entry.py")],
    datas=[
        *collect_data_files("coreto", excludes=["**/*.po"]),
        *collect_data_files("coreto.core", include_py_files=True, includes=["**/*.py"]),  # lessons link to them
        *collect_data_files("coreto", include_py_files=True, includes=LINKED_SOURCES),
        (str(WORK / "coreto.lock"), "."),
    ],
    hiddenimports=[
        *collect_submodules("coreto"),  # commands are named in the parser, not imported
        *STANDARD_MODULES,  # for the learner's solutions to the exercises
        *(name for module in STANDARD_MODULES for name in collect_submodules(module)),  # such as logging.config
    ],
    excludes=UNNEEDED,
    noarchive=False,
    optimize=0,
)


def without_symbols(entries):
    """Replace libraries by copies without symbols for debuggers: a quarter of the size, on Linux."""
    if sys.platform != "linux" or not shutil.which("strip"):
        return entries
    return [(name, stripped(name, source) if is_plain(name) else source, kind) for name, source, kind in entries]


def is_plain(name):
    """Whether it is as the linker made it; `strip` damages those of pyzmq, whose names were changed afterwards."""
    return not name.startswith(("pyzmq.libs", "zmq", "lib")) or name.startswith(("libpython", "libstdc++", "libgcc_s"))


def stripped(name, source):
    target = WORK / "stripped" / name
    target.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["strip", "--strip-unneeded", "-o", target, source], check=True)
    return str(target)


analysis.binaries = [(name, glibc.portable_source(name, source), kind) for name, source, kind in analysis.binaries]
licences.gather(WORK / "LICENCES.txt", (source for _name, source, _kind in analysis.binaries))
analysis.datas.append(("LICENCES.txt", str(WORK / "LICENCES.txt"), "DATA"))
analysis.binaries = without_symbols(analysis.binaries)
archive = PYZ(analysis.pure)
icon = {"win32": "coreto.ico", "darwin": "coreto.icns"}.get(sys.platform)
settings = {"console": True, "upx": False, "icon": str(WORK / icon) if icon else None}


def is_for_exercises(module):
    """Whether a worker may import it: Python's library without its large parts, and little else."""
    package, _dot, rest = module.partition(".")
    if module in WORKER_MODULES:
        return True
    if package == "coreto":
        return rest.partition(".")[0] in ("", "exercises", "texts")
    if package in sys.stdlib_module_names:
        return package not in ("email", "http", "multiprocessing", "sqlite3", "xml")
    return package in ("msgpack", "msgspec", "psutil", "typing_extensions")


# What a worker itself imports, and what a solution may import: anything that `coreto` exports.
LIST_MODULES = "from coreto import *; import coreto.exercises.workers.worker, coreto.exercises.programs.program_search, sys; print(*sys.modules)"
WORKER_MODULES = set(subprocess.check_output([sys.executable, "-c", LIST_MODULES], text=True).split())
# Only an executable's own options can fix its hash seed. A learner's sets need a fixed one, and the servers a secret one.
scripts = [script for script in analysis.scripts if script[0] != "exercise_entry"]
worker = EXE(
    PYZ([module for module in analysis.pure if is_for_exercises(module[0])]),
    [script for script in analysis.scripts if script[0] == "exercise_entry"],
    [("hash_seed=0", None, "OPTION")],
    exclude_binaries=True,
    name=PACKAGED_NAME,
    contents_directory=".",  # it lies among the libraries
    **settings,
)
analysis.binaries.append((Path(worker.name).name, worker.name, "BINARY"))

# The boot program unpacks executable files first, in the order of their names.
(WORK / MARKER).write_text("Coreto unpacked itself into this folder.\n")
(WORK / MARKER).chmod(0o755)
marker = [(MARKER, str(WORK / MARKER), "DATA")]

file = EXE(archive, scripts, analysis.binaries, analysis.datas, marker, name="coreto-file", **settings)
program = EXE(archive, scripts, exclude_binaries=True, name="coreto", **settings)
folder = COLLECT(program, analysis.binaries, analysis.datas, name="coreto", upx=False)
