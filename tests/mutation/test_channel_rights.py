"""Who may change a channel, and the whole outcome of each attempt."""

import pytest

from coreto.core.chat.channels import ChannelIdentity
from coreto.wire.log import ChannelCommand
from tests.core.chat.applying import Log, outcome


def change(log, user, channel, what, text="", **flags):
    flags = {"keeps_creator": True, "uses_ids": True, **flags}
    command = ChannelCommand("change_channel", log.key(), "", user, channel, text, what, **flags)
    return outcome(log.apply(command))


@pytest.fixture
def log():
    """Ana has created `hers`, last of all; `geral` belongs to everybody."""
    made = Log()
    made.login("ana")
    made.login("bia")
    made.channel("geral")
    made.apply(ChannelCommand("channel", made.key(), "", "ana", "hers"))
    return made


@pytest.mark.parametrize(
    ("asked", "rule", "for_teacher"),
    [
        ("nobody hers topic x", "sender_unknown", "sender_unknown"),
        ("ana none topic x", "channel_unknown", "channel_unknown"),
        ("ana hers topic x", "", ""),
        ("ana hers remove", "", ""),
        ("ana hers rename geral", "channel_exists", "channel_exists"),
        ("bia hers topic x", "not_creator", ""),
        ("bia geral topic x", "", ""),
        ("bia geral rename other", "channel_of_all", ""),
    ],
)
@pytest.mark.parametrize("by_teacher", [False, True])
def test_only_the_creator_and_the_teacher_can_change_a_channel(log, asked, rule, for_teacher, by_teacher):
    rule = for_teacher if by_teacher else rule
    assert change(log, *asked.split(), by_teacher=by_teacher) == (
        "refused" if rule else "ok",
        rule,
        log.chat.applied,
        0,
    )


def test_legacy_topic_command_makes_its_sender_the_owner_of_an_unowned_channel(log):
    change(log, "bia", "geral", "topic", "x", keeps_creator=False)
    assert log.rows("channels")["geral",] == ("bia", "x", "geral")


def test_topic_and_new_name_are_stored_under_the_channel_id(log):
    created = log.chat.applied
    change(log, "ana", "hers", "topic", "x")
    change(log, "ana", "hers", "rename", "new")
    assert log.rows("channel_ids")[created,] == ChannelIdentity("new", created + 2, "ana", created + 1)
    assert log.rows("channels") == {("hers",): ("", "new", ""), ("new",): ("ana", "x", "hers")}
    topics = log.rows("topics")
    assert ("channel", "hers") not in topics
    assert topics["channel", "new"][1] == created
