"""Advice about what a system blocks appears on that system, and on no other."""

import argparse
import sys

import pytest

from coreto.cli.about import doctor
from coreto.cli.launch.role_options import invitation_lines
from coreto.cli.printing import show_failure
from coreto.client.errors import UnreachableError
from coreto.net import system_blocks
from coreto.net.crash_log import explain

PROGRAM = r"C:\Users\Zoë\Desktop\coreto\coreto.exe"
BLOCK_RULE = rf"v2.10|Action=Block|Active=TRUE|Dir=In|Protocol=6|Profile=Public|App={PROGRAM.lower()}|Name=coreto|"
WORDS = {"win32": ("block rule", "public"), "darwin": ("Local Network",), "linux": ()}


@pytest.fixture
def registry(monkeypatch):
    """The values of each key."""
    keys = {}
    monkeypatch.setattr(system_blocks, "_registry_values", lambda key: keys.get(key, {}))
    monkeypatch.setattr(sys, "_base_executable", PROGRAM)
    return keys


@pytest.mark.parametrize("system", WORDS)
def test_firewall_advice_mentions_only_tools_of_the_current_os(monkeypatch, registry, system):
    monkeypatch.setattr(sys, "platform", system)
    (finding,) = doctor.check_firewall(5555)
    for text in (finding.found, system_blocks.no_contact_advice()):
        assert tuple(word for words in WORDS.values() for word in words if word in text) == WORDS[system]


@pytest.mark.parametrize(
    ("old", "new", "blocks"),
    [
        ("", "", True),
        ("Protocol=6|", "", True),
        ("Protocol=6", "Protocol=17", False),
        ("Block", "Allow", False),
        ("TRUE", "FALSE", False),
        ("Dir=In", "Dir=Out", False),
        ("coreto.exe", "other.exe", False),
    ],
)
def test_invitation_reports_a_firewall_block_rule_and_how_to_delete_it(registry, old, new, blocks):
    registry[system_blocks.FIREWALL_RULES_KEY] = {"TCP Query User": BLOCK_RULE.replace(old, new)}
    command = f'delete rule name=all dir=in program="{PROGRAM}"'
    assert (command in invitation_lines("192.168.0.10", 5555)[-1]) == blocks


@pytest.mark.parametrize("state", [0, 1, 2])
@pytest.mark.expects_crash("ImportError", "KeyError")
def test_smart_app_control_is_mentioned_only_while_it_is_on(registry, state):
    registry[system_blocks.APP_CONTROL_KEY] = {"VerifiedAndReputablePolicyState": state}
    error = explain(ImportError("DLL load failed while importing _zmq: Uma política bloqueou este arquivo."))
    assert ("Smart App Control" in str(error), len(list(doctor.check_app_control()))) == (state == 1, state == 1)
    assert "Smart App Control" not in str(explain(KeyError()))


@pytest.mark.parametrize(
    ("system", "host", "is_named"),
    [("darwin", "lab-01", True), ("darwin", "127.0.0.1", False), ("linux", "lab-01", False)],
)
def test_isolated_mac_gets_a_hint_about_the_network_permission(monkeypatch, capsys, system, host, is_named):
    monkeypatch.setattr(sys, "platform", system)
    show_failure(UnreachableError("No answer.", "silence"), argparse.Namespace(command="chat", host=host))
    assert ("Local Network" in capsys.readouterr().err) == is_named
