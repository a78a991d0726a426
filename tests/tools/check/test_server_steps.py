"""The steps of a server's check, on a fake server."""

from types import SimpleNamespace
from unittest.mock import Mock

from coreto.tools.check.programs.server_steps import ServerSteps


def test_server_that_saves_only_at_its_exit_is_not_blamed_for_lost_messages(tmp_path):
    def stop(_number, *, gently=False):
        if gently:
            (tmp_path / "messages").write_text("caju", "utf-8")

    caller = Mock(program=SimpleNamespace(root=tmp_path, screen=""))
    group = Mock(callers={1: caller}, stop=stop, user="ana", channel="geral", copies=SimpleNamespace(network=None))
    group.publish.return_value = "caju"
    group.has_in_history.return_value = False
    recorder = Mock(wait=lambda _seconds, is_done: is_done(None), scaled_timeout=lambda seconds: seconds)
    job = SimpleNamespace(edition=SimpleNamespace(demands={"publish"}))
    ServerSteps(group, recorder, job)._restart_all()
    action = recorder.record_action.call_args
    assert (action.args[0], action.kwargs["lost"]) == ("restarted", "")
