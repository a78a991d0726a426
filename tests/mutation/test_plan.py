"""Cases of the compose file that really runs, which its other tests leave open."""

from tests.projects.compose.planning import bind, planned, written


def test_nested_bind_mount_is_added_even_after_read_only_and_named_volume_mounts(tmp_path):
    folder = tmp_path.resolve()
    volume = {"type": "volume", "source": "v", "target": "/v"}
    first = {"volumes": [bind(folder, "/read", read_only=True), volume, bind(folder, "/app")]}
    mounts = written(planned(folder, a=first, b={"volumes": [bind(folder / "data", "/data")]}))["services"]["a"]
    assert [mount["target"] for mount in mounts["volumes"]] == ["/read", "/v", "/app", "/app/data"]
    assert mounts["volumes"][1] == volume


def test_container_with_network_mode_none_is_not_attached_to_any_network(tmp_path):
    service = written(planned(tmp_path, a={"network_mode": "none"}))["services"]["a"]
    assert service["network_mode"] == "none"
    assert "networks" not in service


def test_smallest_memory_limit_is_enforced(tmp_path):
    assert written(planned(tmp_path, a={"mem_limit": "1"}))["services"]["a"]["mem_limit"] == 1


def test_empty_compose_config_is_written_with_an_empty_content_string(tmp_path):
    assert written(planned(tmp_path, top={"configs": {"c": {}}}, a={}))["configs"] == {"c": {"content": ""}}


def test_emoji_is_written_unescaped(tmp_path):
    """JSON would escape it as two surrogates, which YAML does not allow."""
    assert "🙂" in planned(tmp_path, a={"command": ["🙂"]}).run_file({"default": "10.0.0.2"})
