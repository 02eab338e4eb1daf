"""The `simple` assignor of share groups.

By default every member reads every partition of its topics, so that no record waits while a member is idle. A leader
looks at all of a member's partitions for each fetch, so a very large group gets fewer readers for each partition.

With `min_readers` 2, three members of seven partitions read 5, 5 and 4 of them. Seven members of three partitions make
three readers for each, so two members read two partitions.

Topics with the same subscribers are shared out together. Among them, every partition has the same number of members:
the smallest with which no member is idle, but at least `min_readers`. A second reader takes a dead member's records at
once, while a new assignment would wait for heartbeats. The members' numbers of partitions differ by at most one. Within
these rules members keep the partitions that they have.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Mapping, Sequence
from typing import Final

from barnabas.metadata.share_settings import EVERY_MEMBER
from barnabas.protocol.types import TopicIdPartition
from barnabas.replicated.groups.assignors.spec import Assignment, MemberSpec, Partitions, partitions_of
from barnabas.replicated.groups.share.group import topic_id_partitions

_MAX_SEATS: Final = 10_000
"""Partitions times their readers, up to which the default adds readers. It always allows two."""


def assign(members: Mapping[str, MemberSpec], assignable: Partitions, min_readers: int) -> Assignment:
    """The new target of each member."""
    by_subscribers: dict[tuple[str, ...], dict[bytes, frozenset[int]]] = {}
    member_ids = sorted(members)
    for topic in sorted(assignable):
        if subscribers := tuple(each for each in member_ids if topic in members[each].topics):
            by_subscribers.setdefault(subscribers, {})[topic] = assignable[topic]
    result: dict[str, list[TopicIdPartition]] = {member_id: [] for member_id in members}
    for subscribers, partitions in by_subscribers.items():
        before = {each: _among(members[each].target, partitions) for each in subscribers}
        # A larger share is best given to a member of a crowded partition, which can take a seat in another one.
        readers = Counter(
            topic_partition for topic_partitions in before.values() for topic_partition in topic_partitions
        )
        kept = {each: sum(readers[topic_partition] for topic_partition in before[each]) for each in subscribers}
        wanted = min_readers
        if min_readers == EVERY_MEMBER:
            wanted = max(2, _MAX_SEATS // sum(map(len, partitions.values())))
        order = sorted(subscribers, key=lambda each: (-len(before[each]), -kept[each], len(result[each])))
        for member_id, topic_partitions in (
            _Sharing(order, topic_id_partitions(partitions), wanted).share_out(before).items()
        ):
            result[member_id] += topic_partitions
    return {member_id: partitions_of(topic_partitions) for member_id, topic_partitions in result.items()}


def _among(target: Partitions, partitions: Partitions) -> list[TopicIdPartition]:
    return topic_id_partitions(
        {topic: indexes & partitions[topic] for topic, indexes in target.items() if topic in partitions}
    )


class _Sharing:
    """Shares out partitions among members that may all read them. The first members get the larger shares."""

    def __init__(self, members: Sequence[str], topic_partitions: Sequence[TopicIdPartition], min_readers: int) -> None:
        readers = max(-(-len(members) // len(topic_partitions)), min(min_readers, len(members)))
        share, larger = divmod(readers * len(topic_partitions), len(members))
        self._quota = {member: share + (rank < larger) for rank, member in enumerate(members)}
        self._held: dict[str, set[TopicIdPartition]] = {member: set() for member in members}
        self._seats = Counter(dict.fromkeys(topic_partitions, readers))
        """How many more members each partition takes."""

    def share_out(self, before: Mapping[str, Sequence[TopicIdPartition]]) -> Mapping[str, set[TopicIdPartition]]:
        # Every member keeps one partition before any keeps a second, so that few members lose all that they had.
        for most in (1, len(self._seats)):
            for member, held in self._held.items():
                for topic_partition in before[member]:
                    if (
                        len(held) < min(most, self._quota[member])
                        and self._seats[topic_partition]
                        and topic_partition not in held
                    ):
                        held.add(topic_partition)
                        self._seats[topic_partition] -= 1
        hungry = deque(member for member, held in self._held.items() if len(held) < self._quota[member])
        for topic_partition in self._seats.elements():
            member = next((each for each in hungry if topic_partition not in self._held[each]), hungry[0])
            hungry.remove(member)
            self._seat(member, topic_partition)
            if len(self._held[member]) < self._quota[member]:
                hungry.append(member)
        return self._held

    def _seat(self, member: str, topic_partition: TopicIdPartition) -> None:
        """If the member reads this partition already, another member takes the seat and gives it one of its own."""
        held = self._held[member]
        if topic_partition not in held:
            held.add(topic_partition)
            return
        other = next(each for each in self._held.values() if topic_partition not in each and each - held)
        given = min(other - held)
        other.remove(given)
        other.add(topic_partition)
        held.add(given)
