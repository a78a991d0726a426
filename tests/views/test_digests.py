"""`Digests`, the state hashes that the monitor remembers."""

from coreto.views.monitor import DIGESTS_MAX, Digests


def test_first_reported_hash_of_an_entry_is_kept():
    digests = Digests()
    assert digests.first(7, 111, "s1") == (111, "s1")
    assert digests.first(7, 222, "s2") == (111, "s1")
    assert digests.first(8, 333, "s2") == (333, "s2")


def test_hash_of_a_later_entry_replaces_the_hash_of_an_old_entry():
    digests = Digests()
    digests.first(7, 111, "s1")
    digests.first(7 + DIGESTS_MAX, 222, "s2")
    assert digests.first(7 + DIGESTS_MAX, 333, "s3") == (222, "s2")


def test_hash_of_an_old_entry_is_neither_compared_nor_kept():
    """A server that is far behind does not cause a violation, and does not overwrite a newer hash."""
    digests = Digests()
    digests.first(7 + DIGESTS_MAX, 222, "s1")
    assert digests.first(7, 111, "s2") == (111, "s2")
    assert digests.first(7 + DIGESTS_MAX, 333, "s3") == (222, "s1")


def test_largest_hash_can_be_stored():
    digests = Digests()
    digests.first(1, 2**32 - 1, "s1")
    assert digests.first(1, 0, "s2") == (2**32 - 1, "s1")
