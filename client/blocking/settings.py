"""The settings of the blocking clients, for type checkers. `producer` and `consumer` say what each means."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Generic, Literal, Required

from typing_extensions import TypeVar

from barnabas.client.consumer.consumer import Topics
from barnabas.client.consumer.fetcher import OffsetReset
from barnabas.client.consumer.group_membership import GroupProtocol, RebalanceCallback
from barnabas.client.deserializer import AnyDeserializer
from barnabas.client.groups.assignor import Assignor
from barnabas.client.groups.membership import AssignmentCallback, LeaderFunction, Protocols
from barnabas.client.partitioner import AnyPartitioner
from barnabas.client.producer.producer import Acks, CompressionName
from barnabas.client.security import SecuritySettings
from barnabas.client.serializer import AnySerializer
from barnabas.protocol.types import Buffer

WriteK = TypeVar("WriteK", default=Buffer | None)
WriteV = TypeVar("WriteV", default=Buffer | None)
ReadK = TypeVar("ReadK", default=bytes | None)
ReadV = TypeVar("ReadV", default=bytes | None)


class ProducerSettings(SecuritySettings, Generic[WriteK, WriteV], total=False):
    """See `barnabas.client.Producer`."""

    acks: Acks
    compression: CompressionName
    linger: float
    batch_size: int
    buffer_memory: int
    enable_idempotence: bool | None
    delivery_timeout: float
    request_timeout: float
    key_serializer: AnySerializer[WriteK] | None
    value_serializer: AnySerializer[WriteV] | None
    partitioner: AnyPartitioner
    transactional_id: str | None
    transaction_timeout: float
    client_id: str
    tracing: bool | None


class ReaderSettings(SecuritySettings, Generic[ReadK, ReadV], total=False):
    """The settings that both kinds of consumer have."""

    key_deserializer: AnyDeserializer[ReadK] | None
    value_deserializer: AnyDeserializer[ReadV] | None
    fetch_max_wait: float
    fetch_max_bytes: int
    check_crcs: bool
    request_timeout: float
    client_rack: str
    client_id: str
    tracing: bool | None


class ConsumerSettings(ReaderSettings[ReadK, ReadV], total=False):
    """See `barnabas.client.Consumer`."""

    topics: Topics | None
    group: str | None
    group_protocol: GroupProtocol
    group_instance_id: str | None
    group_remote_assignor: str | None
    partition_assignment_strategy: Iterable[str | Assignor]
    session_timeout: float
    heartbeat_interval: float
    max_poll_interval: float
    enable_auto_commit: bool
    auto_commit_interval: float
    on_assigned: RebalanceCallback | None
    on_revoked: RebalanceCallback | None
    on_lost: RebalanceCallback | None
    auto_offset_reset: OffsetReset | None
    isolation_level: Literal["read_uncommitted", "read_committed"]
    fetch_min_bytes: int
    max_partition_fetch_bytes: int
    max_buffered: int


class MembershipSettings(SecuritySettings, total=False):
    """See `barnabas.client.GroupMembership`."""

    group: Required[str]
    protocol_type: Required[str]
    protocols: Required[Protocols]
    assign: Required[LeaderFunction]
    on_assigned: AssignmentCallback | None
    on_lost: AssignmentCallback | None
    group_instance_id: str | None
    session_timeout: float
    heartbeat_interval: float
    rebalance_timeout: float
    request_timeout: float
    client_id: str
