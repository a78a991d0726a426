"""Cases of the compose file that really runs, which its other tests leave open."""

from tests.tools.compose.planning import bind, planned, written


def test_mount_is_pinned_also_after_a_read_only_mount_and_a_volume(tmp_path):
    folder = tmp_path.resolve()
    volume = {"type": "volume", "source": "v", "target": "/v"}
    first = {"volumes": [bind(folder, "/read", read_only=True), volume, bind(folder, "/app")]}
    mounts = written(planned(folder, a=first, b={"volumes": [bind(folder / "data", "/data")]}))["services"]["a"]
    assert [mount["target"] for mount in mounts["volumes"]] == ["/read", "/v", "/app", "/app/data"]
    assert mounts["volumes"][1] == volume


def test_container_without_a_network_gets_none(tmp_path):
    service = written(planned(tmp_path, a={"network_mode": "none"}))["services"]["a"]
    assert service["network_mode"] == "none"
    assert "networks" not in service


def test_smallest_memory_limit_is_enforced(tmp_path):
    assert written(planned(tmp_path, a={"mem_limit": "1"}))["services"]["a"]["mem_limit"] == 1


def test_empty_config_stays_a_string(tmp_path):
    assert written(planned(tmp_path, top={"configs": {"c": {}}}, a={}))["configs"] == {"c": {"content": ""}}


def test_emoji_is_written_unescaped(tmp_path):
    """JSON would escape it as two surrogates, which YAML does not allow."""
    assert "🙂" in planned(tmp_path, a={"command": ["🙂"]}).run_file({"default": "10.0.0.2"})
