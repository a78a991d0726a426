"""The reference that the checker gives to a server."""

from coreto.tools.check.programs.stand_ins import StandInReference


def test_heartbeat_that_was_on_its_way_does_not_list_a_killed_server_again():
    reference = StandInReference(None, [], None)

    def listed_after(service):
        reference._serve(service, {"user": "s1"})
        return [row["name"] for row in reference._serve("list", {})["list"]]

    assert listed_after("rank") == ["s1"]
    reference.mark_dead("s1")
    assert listed_after("heartbeat") == []
    assert listed_after("heartbeat") == ["s1"]
    reference.mark_dead("s1")
    assert listed_after("rank") == ["s1"]
