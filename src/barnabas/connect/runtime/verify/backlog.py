"""Reads how far a sink's commits are behind its topics."""

from __future__ import annotations

from collections.abc import Collection

from barnabas.client.admin.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import required_offsets


async def backlog(admin: Admin, group: str, topics: Collection[str]) -> dict[str, dict[int, range]]:
    """By topic and partition, the offsets that the group has not committed. A missing topic has none."""
    described = await admin.describe_topics(sorted(topics))
    partitions = [
        (name, at) for name, it in described.items() if not isinstance(it, BrokerError) for at in it.partitions
    ]
    ends = required_offsets(await admin.list_offsets(dict.fromkeys(partitions, "latest")))
    starts = required_offsets(await admin.list_offsets(dict.fromkeys(partitions, "earliest")))
    committed = await admin.group_offsets(group)
    found: dict[str, dict[int, range]] = {}
    for partition, end in ends.items():
        # Only a commit with a `Progress` moves past a transaction's marker.
        reached = at.offset + (not at.metadata) if (at := committed.get(partition)) else 0
        found.setdefault(partition[0], {})[partition[1]] = range(max(starts[partition], reached), end)
    return found
