"""Maintenance.Hash: the hash of a member's whole database."""


def test_hash_changes_with_the_data_and_not_with_a_restart(fresh):
    fresh.api.Put(key=b"k", value=b"1")
    before = fresh.api.Hash().hash
    assert fresh.restart().api.Hash().hash == before
    fresh.api.Put(key=b"k", value=b"2")
    assert fresh.api.Hash().hash != before
