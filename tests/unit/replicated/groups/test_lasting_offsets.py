"""Without a retention time, offsets last as long as their topic, up to a number of idle groups."""

import pytest

from barnabas.broker.coordinators.settings import group_config
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.replicated.groups.config import GroupConfig
from barnabas.replicated.groups.events import OffsetsExpired, TooManyIdleGroups
from barnabas.runtime.settings.settings import Settings
from tests.support.coordinators.consumer_groups import ConsumerGroupsHarness, topic_id
from tests.support.coordinators.group_requests import commit, leave
from tests.unit.replicated.groups.test_offset_expiry import CHECK, HOUR, RETENTION, kept, live, with_member


@pytest.fixture
def h():
    harness = ConsumerGroupsHarness(
        GroupConfig(initial_rebalance_delay=0.0, retention_ms=round(RETENTION * 1000), max_idle_groups=2)
    )
    harness.topic("t", 2)
    return harness


def commits(h, group="g", partition=0, **how):
    h.ask(commit({"t": {partition: 5}}, group=group, topic_id=topic_id(1), **how), 4)


def watched(h):
    return h.machine.watched_offsets(h.machine.groups["g"], "t", h.now_ms)


@pytest.mark.parametrize(
    ("given", "limit"),
    [
        ({}, 200),
        ({"offsets.topic.num.partitions": 1}, 10_000),
        ({"offsets.retention.minutes": 10_080}, None),
        ({"barnabas.kafka.defaults": True}, None),
    ],
)
def test_offsets_last_unless_a_setting_says_otherwise(given, limit):
    assert group_config(Settings.of({"node.id": 1, **given})).max_idle_groups == limit


def test_a_group_whose_members_left_long_ago_has_its_offsets_until_the_topic_goes(h):
    with_member(h, "t")
    commits(h, member_id="c-1", generation=1)
    h.ask(leave("c-1"))
    h.advance(3 * RETENTION)
    h.reload()
    h.advance(CHECK)
    assert kept(h) == {("t", 0)}
    h.topic("t", 0)
    h.advance(CHECK)
    assert h.machine.groups == {}


def test_beyond_the_limit_the_groups_that_are_idle_longest_expire(h):
    for group in "bdac":
        commits(h, group)
        h.advance(HOUR)
    commits(h, "b", partition=1)
    h.told.clear()
    h.advance(RETENTION - HOUR - CHECK)
    assert (set(h.machine.groups), h.told) == (set("abcd"), [])
    h.advance(2 * HOUR)
    assert set(h.machine.groups) == {"b", "c"}
    assert kept(h, "b") == {("t", 0), ("t", 1)}
    warning = TooManyIdleGroups(1, 2)
    assert h.told == [warning, OffsetsExpired("d", 1), warning, OffsetsExpired("a", 1)]


def test_groups_in_use_do_not_count_as_idle(h):
    commits(h)
    with_member(h, "other")
    commits(h, "idle")
    commits(h, "idle too")
    live(h, 2 * RETENTION)
    for group in "abc":
        commits(h, group)
    live(h, CHECK)
    assert len(h.machine.offsets) == 6


def test_an_offset_with_a_time_of_its_own_still_expires(h):
    commits(h, retention_ms=1000)
    h.advance(CHECK)
    assert kept(h) == set()


@pytest.mark.parametrize("is_recreated", [False, True])
def test_the_offsets_of_a_topic_that_vanished_unseen_go_when_they_are_old(h, is_recreated):
    commits(h)
    h.image = EMPTY_IMAGE
    if is_recreated:
        h.topic("t", 2)
    assert watched(h) is None
    h.advance(RETENTION - CHECK)
    assert kept(h) == {("t", 0)}
    h.advance(2 * CHECK)
    assert h.machine.groups == {}


def test_the_lag_of_an_idle_group_is_shown_again_when_it_returns(h):
    commits(h)
    h.advance(RETENTION - 1)
    assert watched(h) == {0: 5}
    h.advance(1)
    assert watched(h) is None
    with_member(h, "t")
    assert watched(h) == {0: 5}
