"""The simple assignor of share groups."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.metadata.share_settings import EVERY_MEMBER
from barnabas.replicated.groups.assignors.spec import MemberSpec
from barnabas.replicated.groups.share.assignor import assign
from barnabas.replicated.groups.share.group import topic_id_partitions

T, U = b"t", b"u"


def assigned(subscriptions, counts, before=None, min_readers=1):
    specs = {
        each: MemberSpec(frozenset(topics), (before or {}).get(each, {})) for each, topics in subscriptions.items()
    }
    return assign(specs, {topic: frozenset(range(count)) for topic, count in counts.items()}, min_readers)


def alike(members):
    return {f"m{number}": [T, U] for number in members}


ROUNDS = st.lists(
    st.tuples(st.sets(st.integers(0, 14), min_size=1), st.integers(1, 9), st.integers(1, 3)), min_size=1, max_size=4
)


@given(ROUNDS, st.integers(1, 4))
def test_partitions_and_members_are_balanced_whatever_came_before(rounds, min_readers):
    target = {}
    for members, of_t, of_u in rounds:
        target = assigned(alike(members), {T: of_t, U: of_u}, target, min_readers)
        readers = Counter(place for partitions in target.values() for place in topic_id_partitions(partitions))
        everything = topic_id_partitions({T: range(of_t), U: range(of_u)})
        each = max(-(-len(members) // len(everything)), min(min_readers, len(members)))
        assert readers == dict.fromkeys(everything, each)
        shares = [len(topic_id_partitions(partitions)) for partitions in target.values()]
        assert 1 <= min(shares) >= max(shares) - 1
        assert assigned(alike(members), {T: of_t, U: of_u}, target, min_readers) == target


@pytest.mark.parametrize(("members", "partitions", "readers"), [(200, 50, 200), (200, 1000, 10), (3, 6000, 2)])
def test_the_default_gives_a_very_large_group_fewer_readers(members, partitions, readers):
    target = assigned(alike(range(members)), {T: partitions}, min_readers=EVERY_MEMBER)
    assert Counter(index for each in target.values() for index in each[T]) == dict.fromkeys(range(partitions), readers)


def test_a_new_member_takes_partitions_and_nothing_else_moves():
    before = assigned(alike(range(3)), {T: 8, U: 4})
    after = assigned(alike(range(4)), {T: 8, U: 4}, before)
    assert all({*topic_id_partitions(after[member])} < {*topic_id_partitions(before[member])} for member in before)


def test_the_others_keep_their_partitions_when_one_of_many_readers_leaves():
    before = assigned(alike(range(9)), {T: 3})
    after = assigned(alike(range(1, 9)), {T: 3}, before)
    assert all(before[member][T] <= after[member][T] for member in after)


def test_members_get_only_their_own_topics():
    target = assigned({"a": [T], "b": [T, U], "c": [U], "d": [b"gone"]}, {T: 2, U: 1, b"unread": 1})
    assert target == {"a": {T: {0}}, "b": {T: {1}, U: {0}}, "c": {U: {0}}, "d": {}}
