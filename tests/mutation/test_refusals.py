"""A project with several refused settings gets a sentence for each, whatever follows them."""

import pytest

from coreto.projects.compose.safety_checks import RefusedError, check_settings


def test_every_forbidden_compose_setting_is_reported_even_if_valid_ones_follow(tmp_path):
    folder = tmp_path.resolve() / "projects/group"
    far = tmp_path.resolve() / "far"
    model = {
        "services": {"a": {"privileged": True, "volumes": [{"type": "bind", "source": str(far)}]}, "harmless": {}},
        "volumes": {"v": {"external": True}, "harmless": {}},
        "networks": {"n": {"driver": "macvlan"}, "harmless": {}},
        "secrets": {"s": {"external": True, "file": str(folder.parent / "near")}, "harmless": {}},
    }
    with pytest.raises(RefusedError) as refusal:
        check_settings(model, folder)
    assert str(refusal.value).splitlines()[1:] == [
        "a: `privileged` is not allowed.",
        f"a: `volumes` points outside the project folder, to {far.as_posix()}.",
        "v: `volumes.external` is not allowed.",
        "n: `networks.driver: macvlan` is not allowed.",
        "s: `secrets.external` is not allowed.",
        "s: `secrets` points outside the project folder, to ../near.",
    ]
