"""Tells members where to send interactive queries: which endpoint has the state of which partitions.

A member gets the list only if its "endpoint information epoch" differs from the group's. Here that number is a checksum
of the list, and not a counter. So it also changes when a member leaves, and a new coordinator arrives at the same one.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable
from hashlib import blake2b
from typing import Final

from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatResponse as Response
from barnabas.replicated.groups.streams.layout import Layout
from barnabas.replicated.groups.streams.member import StreamsMember
from barnabas.replicated.groups.streams.tasks import Task, by_subtopology
from barnabas.replicated.groups.streams.topology import Topology, inputs_of

_INT32_MAX: Final = 0x7FFFFFFF


def checksum(member: StreamsMember | None) -> int:
    """The member's part of the group's sum. It is 0 without an endpoint, and positive otherwise."""
    if member is None or member.endpoint is None:
        return 0
    facts = repr((member.endpoint, by_subtopology(member.assigned.active), by_subtopology(member.assigned.standby)))
    return int.from_bytes(blake2b(facts.encode(), digest_size=8).digest(), "big") + 1


def information_epoch(checksums: int, layout: Layout) -> int:
    """The number for the sum of the members' checksums. It is 0 if no member has an endpoint."""
    return (checksums + layout.metadata_hash) % _INT32_MAX + 1 if checksums else 0


def partitions_by_endpoint(
    members: Iterable[StreamsMember], topology: Topology, layout: Layout
) -> list[Response.EndpointToPartitions]:
    """An entry for each member that has an endpoint."""
    return [
        Response.EndpointToPartitions(
            user_endpoint=Response.Endpoint(host=member.endpoint[0], port=member.endpoint[1]),
            active_partitions=_partitions(member.assigned.active, topology, layout),
            standby_partitions=_partitions(member.assigned.standby, topology, layout),
        )
        for member in members
        if member.endpoint is not None
    ]


def _partitions(tasks: Iterable[Task], topology: Topology, layout: Layout) -> list[Response.TopicPartition]:
    found = []
    for name, indexes in by_subtopology(tasks):
        for topic in sorted(set(inputs_of(topology.subtopologies[name]))):
            count = layout.partitions.get(topic, 0)
            if partitions := indexes[: bisect_left(indexes, count)]:
                found.append(Response.TopicPartition(topic=topic, partitions=partitions))
    return found
