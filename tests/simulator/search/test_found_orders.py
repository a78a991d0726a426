"""Event orders in which the search found a bug."""

from tests.simulator.search.trial import RECOVER, replay


def failure_of(script):
    return replay([*map(str.strip, script.strip().splitlines()), RECOVER]).failure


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
    assert failure_of(script) is None


def test_repair_may_replace_several_batches_with_those_of_an_older_epoch():
    script = """
        stage 3 strict
        elect s2
        sync s2
        deliver s2 s1 prepare 1
        sync s1
        deliver s1 s2 promise 1
        propose s2 c7
        elect s1
        sync s1
        deliver s1 s3 prepare 1
        sync s3
        deliver s3 s1 promise 1
        fill s1 3
        drop
        sync s1
        sync s1
        crash s1
        damage s1 4
        release
        restart s1
        propose s1 last0
        run 1
        propose s1 last1
        run 1
    """
    assert failure_of(script) is None
