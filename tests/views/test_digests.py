"""`Digests`, the state hashes that the monitor remembers."""

from coreto.views.monitor import DIGESTS_MAX, Digests


def test_first_reported_hash_of_an_entry_is_kept():
    digests = Digests()
    assert digests.first(7, 111, "s1") == (111, "s1")
    assert digests.first(7, 222, "s2") == (111, "s1")
    assert digests.first(8, 333, "s2") == (333, "s2")


def test_entry_hash_buffer_evicts_old_entries_for_newer_ones():
    digests = Digests()
    digests.first(7, 111, "s1")
    digests.first(7 + DIGESTS_MAX, 222, "s2")
    assert digests.first(7 + DIGESTS_MAX, 333, "s3") == (222, "s2")


def test_entry_hash_buffer_ignores_reports_for_already_evicted_entries():
    """A server that is far behind does not cause a violation, and does not overwrite a newer hash."""
    digests = Digests()
    digests.first(7 + DIGESTS_MAX, 222, "s1")
    assert digests.first(7, 111, "s2") == (111, "s2")
    assert digests.first(7 + DIGESTS_MAX, 333, "s3") == (222, "s1")


def test_entry_hash_buffer_can_store_the_largest_32_bit_hash():
    digests = Digests()
    digests.first(1, 2**32 - 1, "s1")
    assert digests.first(1, 0, "s2") == (2**32 - 1, "s1")
