"""Runs pytest on this checkout in a Python for Windows, under Wine (`scripts/test --like wine`)."""

import configparser
import ctypes
import os
import shutil
import sys
import sysconfig
from pathlib import Path

import windows
from tests.support.own_network import enter_own_network

VERSION = "3.14"
"""The oldest Python that Coreto supports. On Windows its clocks move in steps."""
PREFIX = windows.HOME / "wine-for-tests"
"""Not that of the build: one process makes the sockets for a whole prefix, in the network in which it has started."""

ADDR_NO_RANDOMIZE = 0x0040000


def install():
    """Install what the tests need, unless that has been done."""
    described = configparser.ConfigParser()
    described.read(windows.ROOT / "setup.cfg", "utf-8")
    lines = described["options"]["install_requires"] + described["options.extras_require"]["dev"]
    wanted = lines + (windows.ROOT / "build/tools.txt").read_text("utf-8")
    stamp = windows.python_of(VERSION).with_name("installed")
    if stamp.exists() and stamp.read_text("utf-8") == wanted:
        return
    # nkeys has no wheel, and only tests with a NATS server need it.
    requirements = filter(None, lines.replace("[nkeys]", "").splitlines())
    packages = windows.install(Path(sys.executable), VERSION, "--constraint", "build/tools.txt", *requirements)
    (packages / "coreto.pth").write_text(os.path.relpath(windows.ROOT / "app", packages) + "\n", "utf-8")
    stamp.write_text(wanted, "utf-8")


def copy_metadata():
    """Give the Python for Windows the version and the licence of Coreto, as an installation would."""
    packages = windows.python_of(VERSION).parent / "Lib/site-packages"
    for former in packages.glob("coreto-*.dist-info"):
        shutil.rmtree(former)
    for installed in Path(sysconfig.get_path("purelib")).glob("coreto-*.dist-info"):
        shutil.copytree(installed, packages / installed.name)


def keep_addresses_fixed():
    """Debian's Wine has no preloader. In about one start of 10,000, Linux puts its heap at an address that Windows
    reserves, and `CreateProcess` fails. Children inherit this setting; a container may refuse it."""
    ctypes.CDLL(None).personality(ADDR_NO_RANDOMIZE)


if __name__ == "__main__":
    if not windows.is_possible():
        sys.exit("The tests for Windows need Wine, micromamba and ld: install them.")
    install()
    copy_metadata()
    os.environ.pop("CI", None)  # this Windows has no Node.js and no browser, so their tests must be skipped
    enter_own_network()
    keep_addresses_fixed()
    windows.complete_wine(PREFIX)
    sys.exit(windows.run(windows.python_of(VERSION), "-m", "tests.support.stages", *sys.argv[1:], prefix=PREFIX))
