"""The steps of a server's check, on a fake server."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from coreto.projects.check.programs.server_steps import ServerSteps


@pytest.mark.parametrize(
    ("saved_at_exit", "lost", "unseen"),
    [("ana geral caju", "", ""), ("ana geral 3f9c", "", "messages"), ("ana geral 0000", "messages", "")],
    ids=["as text", "encoded in a file of fixed size", "the same bytes again"],
)
def test_server_is_blamed_for_lost_messages_only_if_its_files_cannot_hold_them(tmp_path, saved_at_exit, lost, unseen):
    (tmp_path / "database").write_text("ana geral 0000", "utf-8")

    def stop(_number, *, gently=False):
        if gently:
            (tmp_path / "database").write_text(saved_at_exit, "utf-8")

    caller = Mock(program=SimpleNamespace(root=tmp_path, screen=""), sender=Mock(last_exchange=("request", "reply")))
    group = Mock(callers={1: caller}, stop=stop, user="ana", channel="geral", copies=SimpleNamespace(network=None))
    group.publish.return_value = "caju"
    group.has_in_history.return_value = False
    recorder = Mock(wait=lambda _seconds, is_done: is_done(None), scaled_timeout=lambda seconds: seconds)
    job = SimpleNamespace(edition=SimpleNamespace(requirements={"publish"}))
    ServerSteps(group, recorder, job)._restart_all()
    action = recorder.record_action.call_args
    assert (action.args[0], action.kwargs["lost"], action.kwargs["unseen"]) == ("restarted", lost, unseen)
