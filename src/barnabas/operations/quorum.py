"""Reads a description of the metadata quorum: each node's role, and how far it is behind the leader."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.client.admin import QuorumDescription, QuorumReplica


def by_role(found: QuorumDescription) -> Iterator[tuple[str, QuorumReplica]]:
    """Each node with its role: the leader first."""
    for replica in sorted(found.voters, key=lambda each: (each.id != found.leader_id, each.id)):
        yield "leader" if replica.id == found.leader_id else "voter", replica
    for replica in sorted(found.observers, key=lambda each: each.id):
        yield "observer", replica


def log_end(replica: QuorumReplica) -> int | None:
    """The end of its log, if the leader knows it."""
    return None if replica.log_end_offset < 0 else replica.log_end_offset


def behind(found: QuorumDescription, replica: QuorumReplica) -> int | None:
    """The number of records that the leader has and this node lacks. None if either end offset is unknown."""
    end = next((log_end(each) for each in found.voters if each.id == found.leader_id), None)
    own = log_end(replica)
    return None if end is None or own is None else max(end - own, 0)
