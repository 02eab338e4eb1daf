"""The lags of groups: what was committed, held against where the partitions end."""

from __future__ import annotations

from barnabas.broker.groups.lag import Position, lags_of, largest
from barnabas.protocol.lag import span_of


def at(group, partition, offset, end):
    place = ("orders", partition)
    return Position(group, place, offset), None if end is None else span_of(place, offset, 0, end)


def test_lags_of_a_topics_partitions_add_up() -> None:
    spans = [at("billing", 0, 90, 100), at("billing", 1, None, 7), at("audit", 0, 101, 100)]
    assert lags_of(spans, {}) == ({("billing", "orders"): 17, ("audit", "orders"): 0}, 0)


def test_a_sum_that_lacks_a_partition_is_counted_and_never_zero() -> None:
    assert lags_of([at("billing", 0, 90, None), at("billing", 1, 5, 7)], {}) == ({("billing", "orders"): 2}, 1)
    assert lags_of([at("billing", 0, 90, None), at("billing", 1, 7, 7)], {}) == ({}, 1)


def test_the_largest_lags_are_shown() -> None:
    lags = {(f"group-{number}", "orders"): number for number in range(100)}
    assert largest(lags, 100) == lags
    assert largest(lags, 2) == {("group-99", "orders"): 99, ("group-98", "orders"): 98}
    assert largest(lags, 0) == {}


def test_long_names_leave_room_for_fewer() -> None:
    lags = {("g" * 250, "orders"): 3, ("audit", "orders"): 2, ("billing", "orders"): 1}
    assert list(largest(lags, 3)) == [("g" * 250, "orders"), ("audit", "orders"), ("billing", "orders")]
    assert list(largest(lags, 2)) == [("audit", "orders")]
