"""What a restore takes from earlier points."""

import pytest

from barnabas.backup.format import Missing, Partition, Point, PointSummary, Quota, Topic
from barnabas.backup.restoring.borrowing import Filling, point_with
from barnabas.operations.errors import InvalidInput
from tests.support.written_backups import group

UNREAD = (Missing("topic", "a", "no leader"),)


def point(number, *names, cluster_id="old", **more):
    """A name may have an id after a colon."""
    log = (Partition(start=0, end=9),)
    topics = tuple(Topic(name=it.split(":")[0], id=it, replication_factor=1, partitions=log) for it in names)
    return Point(number=number, cluster_id=cluster_id, started_ms=0, finished_ms=0, topics=topics, **more)


def filled(newest, *earlier, named=()):
    filling = Filling(newest, named)
    for each in earlier:
        filling.take(each)
    return filling


def origins(filling):
    return {each.gap.name: each.number for each in filling.borrowed}


def test_a_topic_comes_from_the_newest_point_that_could_read_it():
    filling = filled(point(4, missing=UNREAD), point(3, missing=UNREAD), point(2, "a", "deleted"), point(1, "a"))
    assert (origins(filling), filling.point.missing, filling.is_open) == ({"a": 2}, (), False)
    assert [each.name for each in filling.point.topics] == ["a"]


@pytest.mark.parametrize("between", [point(2), point(2, "a", cluster_id="another")])
def test_no_topic_from_before_a_deletion_or_of_another_cluster_stands_in(between):
    filling = filled(point(3, missing=UNREAD), between, point(1, "a"))
    assert (origins(filling), filling.point.missing) == ({}, UNREAD)


def test_a_named_topic_comes_from_before_its_deletion_with_its_waiting_topic():
    filling = filled(point(3, "b"), point(2, "b"), point(1, "a", "barnabas.delayed.a", "c"), named=["a", "b"])
    assert [each.name for each in filling.point.topics] == ["a", "b", "barnabas.delayed.a"]


@pytest.mark.parametrize("gap", [Missing("group", "g", "timed out"), Missing("cluster", "groups", "offline")])
def test_a_group_gets_its_older_offsets_only_in_the_same_topics(gap):
    old = point(1, "a", "b:1", groups=(group("g", ("a", 0, 3), ("b", 0, 4)),))
    filling = filled(point(3, "a", "b:2", missing=(gap,)), point(2, missing=(gap,)), old)
    assert (filling.point.groups, origins(filling)) == ((group("g", ("a", 0, 3)),), {gap.name: 1})


def test_quotas_that_a_run_could_not_read_come_from_the_point_before():
    quotas = (Quota(user="anna"),)
    assert filled(point(2, missing=(Missing("cluster", "quotas", ""),)), point(1, quotas=quotas)).point.quotas == quotas


def history(*ids):
    summaries = (PointSummary(number=n, cluster_id="old", started_ms=0, finished_ms=0) for n in range(1, 9))
    return [(summary, {} if id is None else {"a": id}) for summary, id in zip(summaries, ids, strict=False)]


def test_a_name_with_several_topics_is_chosen_only_by_a_time_at_which_it_had_one():
    points = history("x", "x", None, "y", None)
    assert point_with(["a"], points, 3, is_timed=True).number == 2
    assert point_with(["a"], points, 4, is_timed=True).number == 4
    for is_timed in (False, True):
        with pytest.raises(InvalidInput, match=r"--point 2 .* --point 4 "):
            point_with(["a"], points, 5, is_timed=is_timed)


def test_the_new_ids_of_a_restored_cluster_need_no_choice():
    rebuilt = PointSummary(number=2, cluster_id="new", started_ms=0, finished_ms=0)
    assert point_with(["a"], [*history("x"), (rebuilt, {"a": "y"})], 2, is_timed=False) == rebuilt


def test_a_point_that_could_not_read_a_named_topic_is_not_taken_for_its_deletion():
    assert point_with(["a"], history("x", ""), 2, is_timed=False).number == 2
