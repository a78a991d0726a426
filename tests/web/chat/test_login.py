"""A login puts a user without a channel into the home channel, and asks no more than it needs for that."""

from unittest.mock import MagicMock

import pytest

from coreto.client.conversations import PlacesState, PlaceState
from coreto.web.chat.requests import LoginRequest, log_in


def overview(*places, partial=False):
    rows = tuple(PlaceState(place, joined=True, read=0, seq=0, unread=0, mentions=0) for place in places)
    return PlacesState(index=7, read=0, places=rows, partial=partial)


@pytest.mark.parametrize(
    ("first_reply", "whole_list", "joins"),
    [
        (overview("@bia", "sala", partial=True), None, False),
        (overview("@bia"), None, True),
        (overview("@bia", partial=True), overview("@bia", "sala"), False),
        (overview("@bia", partial=True), overview("@bia", "@caio"), True),
    ],
)
def test_login_lists_all_conversations_only_if_the_first_reply_may_hide_a_channel(first_reply, whole_list, joins):
    tab = MagicMock()
    tab.chat.first_places.return_value = first_reply
    tab.chat.places.return_value = whole_list or first_reply
    log_in(tab, LoginRequest(lang="en", user="ana"))
    assert tab.chat.places.called == (whole_list is not None)
    assert tab.chat.mark_place.called == joins
