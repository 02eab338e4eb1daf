"""The lags of groups: what was committed, held against where the partitions end."""

from __future__ import annotations

from barnabas.broker.groups.lag import lags_of, largest


def test_lags_of_a_topics_partitions_add_up() -> None:
    committed = [("billing", "orders", 0, 90), ("billing", "orders", 1, 5), ("audit", "orders", 0, 100)]
    ends = {("orders", 0): 100, ("orders", 1): 7}
    assert lags_of(committed, ends) == {("billing", "orders"): 12, ("audit", "orders"): 0}


def test_a_partition_without_a_known_end_does_not_count() -> None:
    assert lags_of([("billing", "orders", 0, 90), ("billing", "orders", 1, 5)], {("orders", 1): 7}) == {
        ("billing", "orders"): 2
    }
    assert lags_of([("billing", "gone", 0, 90)], {}) == {}


def test_a_commit_that_is_newer_than_the_end_is_no_lag() -> None:
    assert lags_of([("billing", "orders", 0, 101)], {("orders", 0): 100}) == {("billing", "orders"): 0}


def test_the_largest_lags_are_shown() -> None:
    lags = {(f"group-{number}", "orders"): number for number in range(100)}
    assert largest(lags, 100) == lags
    assert largest(lags, 2) == {("group-99", "orders"): 99, ("group-98", "orders"): 98}
    assert largest(lags, 0) == {}


def test_long_names_leave_room_for_fewer() -> None:
    lags = {("g" * 250, "orders"): 3, ("audit", "orders"): 2, ("billing", "orders"): 1}
    assert list(largest(lags, 3)) == [("g" * 250, "orders"), ("audit", "orders"), ("billing", "orders")]
    assert list(largest(lags, 2)) == [("audit", "orders")]
