"""Commands from before channels had ids lead to the state that they always led to, and later commands take it over."""

from coreto.core.chat.channels import read_positions
from coreto.wire.log import ChannelCommand, ModerateCommand, PlaceCommand
from tests.core.chat.applying import Log

DIGEST = 1117324943
"""The state hash that the program of `APPLY_VERSION` 7 computes for `old_log`."""


def old_log():
    """Bia has joined a, which is called b now, and c, which is gone."""
    log = Log()
    log.login("ana")
    log.login("bia")
    for name in ("a", "c"):
        log.apply(ChannelCommand("channel", log.key(), "", "ana", name))
        log.apply(PlaceCommand("place", log.key(), "", "bia", name, read=3, joined=True))
    log.apply(PlaceCommand("place", log.key(), "", "bia", "@ana", read=2))
    for target, text, change in (("a", "x", "topic"), ("a", "b", "rename"), ("c", "", "remove")):
        log.apply(ChannelCommand("change_channel", log.key(), "", "ana", target, text, change, keeps_creator=True))
    log.apply(ModerateCommand("moderate", log.key(), "", "", "bia", "10.0.0.7", "mute"))
    log.apply(ModerateCommand("moderate", log.key(), "", "", "ana", "", "mute"))
    return log


def positions(log):
    return read_positions(log.tables, log.rows("places").items())


def test_old_commands_produce_the_same_state_hash_as_before():
    assert old_log().chat.digest == DIGEST


def test_reusing_an_old_channel_name_does_not_affect_memberships_from_a_legacy_log():
    log = old_log()
    before = positions(log)
    assert before.keys() == {"b", "@ana"}
    for name in ("a", "c"):
        log.apply(ChannelCommand("channel", log.key(), "", "ana", name, uses_ids=True))
    assert positions(log) == before
