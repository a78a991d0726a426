"""Event orders in which the search found a bug."""

from tests.simulator.search.trial import RECOVER, replay


def test_join_does_not_bounce_forever_between_two_stale_redirects():
    """s5 is elected and wiped. Then s2 names s5 as the coordinator, and the new s5 names s2."""
    script = """
        stage 5 strict small
        elect s2
        sync s2
        deliver s2 s3 prepare 1
        deliver s2 s1 prepare 1
        sync s3
        sync s1
        deliver s1 s2 promise 1
        deliver s3 s2 promise 1
        elect s5
        sync s5
        deliver s5 s3 prepare 1
        deliver s5 s4 prepare 1
        sync s4
        sync s3
        deliver s4 s5 promise 1
        deliver s3 s5 promise 1
        deliver s5 s3 append 1
        crash s5
        erase s5
        restart s5
        deliver s5 s2 join 1
        crash s3 keep 0
        release
        restart s3
        propose s1 last0
        run 1
    """
    assert replay([*map(str.strip, script.strip().splitlines()), RECOVER]).failure is None
