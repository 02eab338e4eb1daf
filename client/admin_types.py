"""The arguments and results of the admin client."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypeAlias

from barnabas.client.metadata import Node, PartitionView


@dataclass(frozen=True, slots=True)
class NewTopic:
    """A topic to create. With -1 the cluster chooses the number of partitions or replicas.

    `assignments`: the broker ids of each partition, preferred leader first.
    """

    name: str
    partitions: int = -1
    replication_factor: int = -1
    configs: Mapping[str, str] = field(default_factory=dict)
    assignments: Sequence[Sequence[int]] = ()


@dataclass(frozen=True, slots=True)
class CreatedTopic:
    """A topic that was created, or that would have been if it was only validated."""

    name: str
    topic_id: str
    partitions: int
    replication_factor: int


@dataclass(frozen=True, slots=True)
class TopicDescription:
    """A topic and its partitions by number."""

    name: str
    topic_id: str
    internal: bool
    partitions: Mapping[int, PartitionView]

    @property
    def replication_factor(self) -> int:
        """The largest number of replicas that a partition has."""
        return max((p.replication_factor for p in self.partitions.values()), default=0)


@dataclass(frozen=True, slots=True)
class BrokerDescription:
    """A broker; `fenced` ones are registered but do not serve."""

    node: Node
    fenced: bool
    host_id: str | None = None
    """Brokers on one host have the same. Only Barnabas tells it, to users who may describe the cluster."""


@dataclass(frozen=True, slots=True)
class ClusterDescription:
    """The cluster. `controller_id` is the broker that the cluster names to clients as its controller."""

    cluster_id: str
    controller_id: int
    brokers: Sequence[BrokerDescription]


@dataclass(frozen=True, slots=True)
class ConfigValue:
    """One setting of a resource. `value` is None if it is secret. `source` is the place where it is set."""

    name: str
    value: str | None
    source: str
    read_only: bool
    sensitive: bool
    note: str | None = field(default=None, compare=False)
    """What the broker says about the value, for example that it has no effect."""


@dataclass(frozen=True, slots=True)
class Append:
    """Adds items to a setting that is a list, if they are not in it yet: `Append("delete,compact")`."""

    values: str


@dataclass(frozen=True, slots=True)
class Subtract:
    """Removes items from a setting that is a list."""

    values: str


NewValue: TypeAlias = str | Append | Subtract | None
"""The new value of a setting. None resets it to its default."""


@dataclass(frozen=True, slots=True)
class FeatureLevels:
    """A feature of the cluster: its level (0: off), and the lowest and highest level that the broker supports."""

    level: int
    lowest: int
    highest: int


@dataclass(frozen=True, slots=True)
class PartitionReplicas:
    """A partition's replicas, by broker ids. `leader` is -1 while there is none.

    `eligible`: replicas outside the ISR that have every acknowledged record. `last_known_eligible`: the last ones
    known, if the partition has lost them all (KIP-966).
    """

    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    eligible: tuple[int, ...]
    last_known_eligible: tuple[int, ...]
    offline: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class OngoingReassignment:
    """A partition that is moving to other brokers: all its current replicas, the new ones, and those to be removed."""

    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]

    @property
    def target(self) -> tuple[int, ...]:
        """The replicas when the move is done, preferred leader first."""
        return tuple(broker for broker in self.replicas if broker not in self.removing)


@dataclass(frozen=True, slots=True)
class LogDirectoryDescription:
    """A log directory of a broker. `replicas`: the bytes of each replica in it, by (topic, partition).

    If `error` is set, the other fields are unknown. The file system's sizes are -1 if the broker does not report them.
    """

    path: str
    error: str | None
    total_bytes: int
    usable_bytes: int
    replicas: Mapping[tuple[str, int], int]
    moving_in: Mapping[tuple[str, int], tuple[int, int]] = field(default_factory=dict)
    """Replicas that are moving here from another directory: the bytes copied, and the offsets still to copy."""
    cordoned: bool = False
    """Whether new replicas are kept out."""


@dataclass(frozen=True, slots=True)
class SetAsideLog:
    """A folder in a log directory that no replica uses, and its size in bytes."""

    log_directory: str
    folder: str
    size: int


@dataclass(frozen=True, slots=True)
class Refusal:
    """A partition for which a broker keeps refusing requests. `error` is the name of the error code."""

    topic: str
    partition: int
    error: str
    reason: str


@dataclass(frozen=True, slots=True)
class ReplicaRepair:
    """A replica that is corrupt. `waits_for` is empty while its repair is under way."""

    topic: str
    partition: int
    problem: str
    waits_for: str


@dataclass(frozen=True, slots=True)
class LostRecords:
    """The offsets from `start` up to `end`, whose records were lost with their last copy."""

    topic: str
    partition: int
    start: int
    end: int
    is_exact: bool
    """If not, later records may be lost too, and new records may have their offsets."""
    time_ms: int
    """When the broker gave them up."""


@dataclass(frozen=True, slots=True)
class ClockReading:
    """How many seconds a node's clock is ahead of this machine's: at least `least`, and at most `most`."""

    least: float
    most: float


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaTiers:
    """A replica of a tiered topic. Only a leader that has read the bucket knows the remote part."""

    is_leader: bool
    start_offset: int
    """The first offset in either tier."""
    local_start_offset: int
    end_offset: int
    local_bytes: int
    remote_end_offset: int | None = None
    """The offset after the last record in the bucket."""
    remote_bytes: int | None = None
    remote_segments: int | None = None
    lag_bytes: int = 0
    """The bytes of closed segments that are not in the bucket yet."""
    lag_segments: int = 0
    lag_seconds: float = 0.0
    """How long the oldest of them has waited for its upload."""
    error: str | None = None
    """Why the last work with the bucket failed. None if it succeeded."""
    awaits_restore: bool = False
    """Whether the topic is being restored, and this replica does not go on from the restored records yet."""
    note: str | None = None
    """How the log was mended from the bucket since its broker started."""


@dataclass(frozen=True, slots=True)
class BrokerDisks:
    """The disks of a broker. Apache Kafka reports only the log directories."""

    log_directories: Sequence[LogDirectoryDescription]
    set_aside: Sequence[SetAsideLog] = ()
    clock: ClockReading | None = None
    almost_full: Sequence[str] = ()
    """The log directories that accept no records because they are low on space."""
    rooms: Mapping[str, int] | None = field(default=None, compare=False)
    """The bytes that more replicas may take in each log directory. None if the broker does not say."""
    tiers: Mapping[tuple[str, int], ReplicaTiers] = field(default_factory=dict)
    """The replicas of tiered topics, by topic and partition."""
    failing_apis: Sequence[str] = ()
    """The requests that `barnabas dev fail` or a test makes fail."""
    damaged: Sequence[str] = ()
    """For each replica that has refused a reader at a corrupt batch, the file and the byte."""
    refusals: Sequence[Refusal] = ()
    """What the broker refuses for reasons that may be its own."""
    repairs: Sequence[ReplicaRepair] = ()
    losses: Sequence[LostRecords] = ()
    """Those that nobody has acknowledged."""
    audit_errors: Sequence[str] = ()
    """Why the broker cannot write its audit log. Each begins with the name of the setting."""


@dataclass(frozen=True, slots=True)
class QuorumReplica:
    """A node that has the metadata log. Times are in ms of the leader's wall clock, or -1 if unknown."""

    id: int
    directory_id: str
    log_end_offset: int
    last_fetch_ms: int
    last_caught_up_ms: int


@dataclass(frozen=True, slots=True)
class PolicyStatus:
    """The rule of Open Policy Agent that a Barnabas controller asks. `trouble` says why OPA does not decide.

    `defaults` are the settings that the policy sees for a topic without any of its own.
    """

    url: str
    trouble: str | None
    defaults: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class QuorumDescription:
    """The metadata quorum. `listeners`: the addresses of each voter as host:port, if the cluster reports them.

    `listener_name`: the name of the listener through which the voters reach each other.
    """

    leader_id: int
    leader_epoch: int
    high_watermark: int
    voters: Sequence[QuorumReplica]
    observers: Sequence[QuorumReplica]
    listeners: Mapping[int, Sequence[str]]
    listener_name: str = "CONTROLLER"
    policy: PolicyStatus | None = None


@dataclass(frozen=True, slots=True)
class GroupListing:
    """A group in a list. `type` is "classic", "consumer" or another one; `protocol_type` is the kind of its members."""

    group: str
    type: str
    state: str
    protocol_type: str


@dataclass(frozen=True, slots=True)
class GroupMember:
    """A member of a group, and the partitions (topic, number) that it may read now."""

    member_id: str
    instance_id: str | None
    client_id: str
    host: str
    assigned: frozenset[tuple[str, int]]


@dataclass(frozen=True, slots=True)
class GroupDescription:
    """A group with its members. `epoch` is -1 for classic groups."""

    group: str
    type: str
    state: str
    assignor: str
    epoch: int
    coordinator: Node
    members: list[GroupMember]


@dataclass(frozen=True, slots=True)
class ShareOffset:
    """A share group's position in a partition. All records before `start_offset` are done, and `lag` counts those after
    it that are not. Each is None if the group has not begun there yet.
    """

    start_offset: int | None
    lag: int | None


@dataclass(frozen=True, slots=True)
class TransactionListing:
    """A transactional id in a list. `state` is for example "Ongoing" or "CompleteCommit"; `coordinator` is a broker's
    id.
    """

    transactional_id: str
    producer_id: int
    state: str
    coordinator: int


@dataclass(frozen=True, slots=True)
class TransactionDescription:
    """A transactional id and its current transaction: its start in ms (None if there is no transaction), and its
    partitions.
    """

    transactional_id: str
    producer_id: int
    epoch: int
    state: str
    coordinator: Node
    timeout_ms: int
    start_ms: int | None
    partitions: frozenset[tuple[str, int]]


@dataclass(frozen=True, slots=True)
class ProducerState:
    """A producer as a partition's leader knows it: its last batch, and the start of its open transaction, if any."""

    producer_id: int
    epoch: int
    coordinator_epoch: int = -1
    last_sequence: int = -1
    last_timestamp_ms: int = -1
    transaction_start: int | None = None


@dataclass(frozen=True, slots=True)
class HangingTransaction:
    """An open transaction in a partition that no coordinator will end. It has the transactional id if that is known."""

    partition: tuple[str, int]
    producer: ProducerState
    transactional_id: str | None


@dataclass(frozen=True, slots=True)
class QuotaEntity:
    """The clients that a quota is for: `QuotaEntity(user="orders")`.

    `user` and `client_id` may be combined, and `ip` stands alone. An empty name is the default, for all clients without
    a quota of their own.
    """

    user: str | None = None
    client_id: str | None = None
    ip: str | None = None

    def __str__(self) -> str:
        names = (("user", self.user), ("client", self.client_id), ("address", self.ip))
        return ", ".join(f"{kind} {name}" if name else f"each {kind}" for kind, name in names if name is not None)
