"""The reference that the checker gives to a server."""

from coreto.projects.check.programs.stand_ins import StandInReference


def test_in_flight_heartbeat_does_not_relist_a_killed_server():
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
