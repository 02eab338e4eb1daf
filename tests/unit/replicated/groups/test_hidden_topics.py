"""Patterns match only topics that the member may see."""

from __future__ import annotations

from tests.support.coordinators.consumer_groups import ConsumerGroupsHarness, Member, settle


def test_a_pattern_does_not_find_hidden_topics() -> None:
    harness = ConsumerGroupsHarness()
    harness.topic("orders-1", 1)
    harness.topic("orders-secret", 1)
    harness.hidden.add("orders-secret")
    member = Member(harness, "a", regex="orders-.*")
    member.join()
    settle(harness, [member])
    assert member.owned == {("orders-1", 0)}
