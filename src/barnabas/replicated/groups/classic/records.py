"""The records that classic groups write."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from barnabas.protocol.messages.group_metadata_key import GroupMetadataKey
from barnabas.protocol.messages.group_metadata_value import GroupMetadataValue
from barnabas.replicated.groups.classic.group import ClassicGroup
from barnabas.replicated.groups.classic.member import ClassicMember
from barnabas.replicated.records import Record


def group_record(
    group: ClassicGroup,
    members: Iterable[ClassicMember],
    assignments: Mapping[str, bytes],
    leader: str | None,
    now_ms: int,
) -> Record:
    """The current generation with these members and their assignments. A member without one gets an empty
    assignment.
    """
    return _record(
        group.id,
        GroupMetadataValue(
            protocol_type=group.protocol_type,
            generation=group.generation,
            protocol=group.protocol,
            leader=leader,
            current_state_timestamp=now_ms,
            members=[
                GroupMetadataValue.MemberMetadata(
                    member_id=member.id,
                    group_instance_id=member.instance_id,
                    client_id=member.client_id,
                    client_host=member.client_host,
                    rebalance_timeout=member.rebalance_timeout_ms,
                    session_timeout=member.session_timeout_ms,
                    subscription=member.metadata(group.protocol) or b"",
                    assignment=assignments.get(member.id, b""),
                )
                for member in members
            ],
        ),
    )


def empty_group_record(group: ClassicGroup, now_ms: int) -> Record:
    """The next generation of the group has no members."""
    value = GroupMetadataValue(
        protocol_type=group.protocol_type,
        generation=group.generation + 1,
        protocol=None,
        leader=None,
        current_state_timestamp=now_ms,
    )
    return _record(group.id, value)


def _record(group_id: str, value: GroupMetadataValue) -> Record:
    return Record(GroupMetadataKey(group=group_id), value)
