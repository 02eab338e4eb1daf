"""The records of `__cluster_metadata`, and their encoding.

A record's value is msgpack: `[type, version, {field number: value}]`. The rules that let two minor versions share a
log:

- A field's number is its place in its class, counted from 1. New fields go to the end and have a default; no field is
  moved, removed or given another meaning.
- A field that holds its default is not written. A number that the reader does not know is skipped, so the records of a
  newer minor version are readable, as far as they are understood. `version` says which revision of the class wrote the
  record.
- An unknown type is an error, because skipping a whole record could make two images differ. The feature level
  `metadata.version` keeps a writer from using a type before all nodes know it.

Names, types and the meaning of the fields are those of Kafka's metadata records. Uuids are 16 bytes; ids and epochs
are -1 where there is none; a tuple of replicas keeps the order of preference.
"""

from __future__ import annotations

from enum import IntEnum
from itertools import count
from typing import Any, ClassVar, cast

import msgpack
import msgspec
from msgspec.structs import astuple

from barnabas.metadata.mirror_records import (
    MirrorLinkRecord,
    MirrorPartitionRecord,
    MirrorTopicRecord,
    RemoveMirrorLinkRecord,
)
from barnabas.metadata.uploads import NO_UPLOADS

NO_LEADER = -1
NO_LEADER_CHANGE = -2

DIRECTORY_MIGRATING = bytes(16)
"""The replica's broker has not yet reported which of its log directories holds the replica."""
DIRECTORY_UNASSIGNED = bytes(15) + b"\x01"
"""The replica may not be in any log directory yet. Treated like `DIRECTORY_MIGRATING`: the broker will report it."""
SOME_FAILED_DIRECTORY = bytes(15) + b"\x63"
"""An id that Kafka reserves, so no broker registers it. The controller elects no replica that is reported there."""
DIRECTORY_LOST = bytes(15) + b"\x02"
"""The replica's log directory has failed or is gone. The replica may not lead until its broker names another one."""


class MetadataRecordError(ValueError):
    """A record cannot be read: it is truncated or malformed, or of a type that this release does not know."""


class LeaderRecoveryState(IntEnum):
    """Whether a partition's leader was elected from replicas that had every committed record."""

    RECOVERED = 0
    RECOVERING = 1


class FencingChange(IntEnum):
    """The change that a `BrokerRegistrationChangeRecord` makes to a broker's fence."""

    UNFENCE = -1
    NONE = 0
    FENCE = 1


class ControlledShutdownChange(IntEnum):
    """The change that a `BrokerRegistrationChangeRecord` makes to a broker's controlled shutdown."""

    NONE = 0
    IN_CONTROLLED_SHUTDOWN = 1


class ResourceType(IntEnum):
    """The kinds of things that have a configuration, numbered as on the wire."""

    TOPIC = 2
    BROKER = 4
    BROKER_LOGGER = 8
    CLIENT_METRICS = 16
    GROUP = 32


class Endpoint(msgspec.Struct, frozen=True, kw_only=True):
    """Where a node listens, under a listener's name.

    `security_protocol`: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    """

    name: str
    host: str
    port: int
    security_protocol: int = 0


class FeatureRange(msgspec.Struct, frozen=True, kw_only=True):
    """The levels of one feature that a node supports, both ends included."""

    name: str
    min_supported: int
    max_supported: int


class RegisterBrokerRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A broker joined or rejoined the cluster. The record replaces any earlier registration of the same id."""

    TYPE: ClassVar[int] = 0
    NESTED: ClassVar[dict[str, type]] = {"endpoints": Endpoint, "features": FeatureRange}

    broker_id: int
    broker_epoch: int
    incarnation_id: bytes
    endpoints: tuple[Endpoint, ...] = ()
    features: tuple[FeatureRange, ...] = ()
    rack: str | None = None
    fenced: bool = True
    in_controlled_shutdown: bool = False
    log_dirs: tuple[bytes, ...] = ()
    cordoned_log_dirs: tuple[bytes, ...] = ()
    host_id: str | None = None
    full_log_dirs: tuple[bytes, ...] = ()


class UnregisterBrokerRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A broker was taken out of the cluster."""

    TYPE: ClassVar[int] = 1

    broker_id: int
    broker_epoch: int


class TopicRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A topic was created; its partitions follow as `PartitionRecord`s."""

    TYPE: ClassVar[int] = 2

    name: str
    topic_id: bytes


class PartitionRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The whole state of a partition.

    `directories` holds one directory id for each of `replicas`, in the same order. Kafka has no field from `emptied`
    on. `emptied` are the replicas that restarted from scratch on another disk and have not been in sync since.
    `removed` are the brokers that lost their replica in a reassignment, so that they delete its log even if they were
    down at the time. `balancer_rate` is nonzero during a reassignment that the balancer began: each broker may copy
    this many bytes per second for it. `cancelled` means that an operator cancelled the last reassignment.
    `blank` means that the partition began with one replica in sync, and that no broker has reported a record in it.
    `bucket` is the URL at which a leader has last found the partition's head, or empty if it has none.
    """

    TYPE: ClassVar[int] = 3

    partition_id: int
    topic_id: bytes
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    leader: int
    leader_epoch: int
    partition_epoch: int
    directories: tuple[bytes, ...] = ()
    removing_replicas: tuple[int, ...] = ()
    adding_replicas: tuple[int, ...] = ()
    leader_recovery_state: int = LeaderRecoveryState.RECOVERED
    elr: tuple[int, ...] = ()
    last_known_elr: tuple[int, ...] = ()
    emptied: tuple[int, ...] = ()
    removed: tuple[int, ...] = ()
    balancer_rate: int = 0
    cancelled: bool = False
    blank: bool = False
    cuts: tuple[tuple[int, int], ...] = ()
    """Where the log's end may have moved back: see `log_cuts.py`."""
    bucket: str = ""
    uploaded: tuple[int, int, int] = NO_UPLOADS
    """See `uploads.py`."""
    emptied_epoch: int = -1
    """The first leader epoch after its only replica last lost its disk. A log that ends earlier is from an old disk."""
    crashed: tuple[int, ...] = ()
    """The replicas that would be in `elr`, had they not crashed. Each committed record was written to them."""
    lossless_epochs: tuple[int, ...] = ()
    """The leader epochs of those `cuts` whose elections have passed over no committed record."""


class ConfigRecord(msgspec.Struct, frozen=True, kw_only=True):
    """One configuration key of one resource was set, or deleted where `value` is None."""

    TYPE: ClassVar[int] = 4

    resource_type: int
    resource_name: str
    name: str
    value: str | None


class PartitionChangeRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The changes of a partition. None, or `NO_LEADER_CHANGE`, or -1 in `leader_recovery_state`, means no change.

    Every change raises the partition epoch by one. Naming a leader, even the current one, raises the leader epoch by
    one.
    """

    TYPE: ClassVar[int] = 5

    partition_id: int
    topic_id: bytes
    isr: tuple[int, ...] | None = None
    leader: int = NO_LEADER_CHANGE
    replicas: tuple[int, ...] | None = None
    removing_replicas: tuple[int, ...] | None = None
    adding_replicas: tuple[int, ...] | None = None
    leader_recovery_state: int = -1
    directories: tuple[bytes, ...] | None = None
    elr: tuple[int, ...] | None = None
    last_known_elr: tuple[int, ...] | None = None
    emptied: tuple[int, ...] | None = None
    removed: tuple[int, ...] | None = None
    balancer_rate: int | None = None
    cancelled: bool | None = None
    blank: bool | None = None
    cuts: tuple[tuple[int, int], ...] | None = None
    bucket: str | None = None
    uploaded: tuple[int, int, int] | None = None
    emptied_epoch: int | None = None
    crashed: tuple[int, ...] | None = None
    """A change of `isr` empties it, unless it is given. So it cannot go stale under a controller that ignores it."""
    lossless_epochs: tuple[int, ...] | None = None


class RemoveTopicRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A topic was deleted, with its partitions and its configuration."""

    TYPE: ClassVar[int] = 9

    topic_id: bytes


class UserScramCredentialRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A user has a new password for one mechanism of SCRAM. `stored_key` and `server_key` as in RFC 5802."""

    TYPE: ClassVar[int] = 11

    name: str
    mechanism: int
    salt: bytes
    stored_key: bytes
    server_key: bytes
    iterations: int


class RemoveUserScramCredentialRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A user can no longer log in with this mechanism."""

    TYPE: ClassVar[int] = 22

    name: str
    mechanism: int


class DelegationTokenRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A delegation token was created, or its expiry time changed. Principals are written like `User:alice`."""

    TYPE: ClassVar[int] = 10

    token_id: str
    owner: str
    requester: str
    renewers: tuple[str, ...] = ()
    issue_timestamp_ms: int
    max_timestamp_ms: int
    expiry_timestamp_ms: int


class RemoveDelegationTokenRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A delegation token has expired."""

    TYPE: ClassVar[int] = 26

    token_id: str


class FeatureLevelRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A feature's finalised level; 0 disables the feature."""

    TYPE: ClassVar[int] = 12

    name: str
    feature_level: int


class ClientQuotaRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Clients got a limit of one kind, or lost it where `value` is None. `entity` says which clients, as in
    `metadata.quotas`.
    """

    TYPE: ClassVar[int] = 14

    entity: tuple[tuple[str, str | None], ...]
    key: str
    value: float | None = None


class ProducerIdsRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A block of producer ids was given to a broker; `next_producer_id` is the first id not given out yet."""

    TYPE: ClassVar[int] = 15

    broker_id: int
    broker_epoch: int
    next_producer_id: int


class BrokerRegistrationChangeRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A broker was fenced or unfenced, began its controlled shutdown, or changed log directories (None: no change)."""

    TYPE: ClassVar[int] = 17

    broker_id: int
    broker_epoch: int
    fenced: int = FencingChange.NONE
    in_controlled_shutdown: int = ControlledShutdownChange.NONE
    log_dirs: tuple[bytes, ...] | None = None
    cordoned_log_dirs: tuple[bytes, ...] | None = None
    full_log_dirs: tuple[bytes, ...] | None = None


class AccessControlEntryRecord(msgspec.Struct, frozen=True, kw_only=True):
    """There is a new ACL. The numbers are those of `protocol.acls`."""

    TYPE: ClassVar[int] = 18

    id: bytes
    resource_type: int
    resource_name: str
    pattern_type: int
    principal: str
    host: str
    operation: int
    permission_type: int


class RemoveAccessControlEntryRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The ACL with this id was deleted."""

    TYPE: ClassVar[int] = 19

    id: bytes


class NoOpRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Changes nothing in the cluster. It may identify a forwarded request that the accompanying records carry out."""

    TYPE: ClassVar[int] = 20

    request_id: bytes = b""
    api_key: int = -1
    version: int = -1
    answer: bytes = b""
    """The response, encoded at that version."""
    restored_end: int = 0
    restored_epoch: int = 0
    """See `MetadataImage`."""


class RegisterControllerRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A controller process started; it replaces any earlier registration of the same id.

    `is_gone`: the controller is unregistered. The first release skips this field, and sees a controller without
    listeners.
    """

    TYPE: ClassVar[int] = 27
    NESTED: ClassVar[dict[str, type]] = {"endpoints": Endpoint, "features": FeatureRange}

    controller_id: int
    incarnation_id: bytes
    endpoints: tuple[Endpoint, ...] = ()
    features: tuple[FeatureRange, ...] = ()
    is_gone: bool = False


class LogEpochsRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The quorum's epochs before a snapshot, and the offset at which each began. Only snapshots have this record."""

    TYPE: ClassVar[int] = 1000

    epochs: tuple[int, ...]
    start_offsets: tuple[int, ...]


MetadataRecord = (
    RegisterBrokerRecord
    | UnregisterBrokerRecord
    | TopicRecord
    | PartitionRecord
    | ConfigRecord
    | PartitionChangeRecord
    | RemoveTopicRecord
    | FeatureLevelRecord
    | ProducerIdsRecord
    | BrokerRegistrationChangeRecord
    | NoOpRecord
    | RegisterControllerRecord
    | UserScramCredentialRecord
    | RemoveUserScramCredentialRecord
    | DelegationTokenRecord
    | RemoveDelegationTokenRecord
    | AccessControlEntryRecord
    | RemoveAccessControlEntryRecord
    | LogEpochsRecord
    | ClientQuotaRecord
    | MirrorLinkRecord
    | RemoveMirrorLinkRecord
    | MirrorTopicRecord
    | MirrorPartitionRecord
)

_VERSION = 0


class _Layout:
    """The layout of one class's fields in a record: attribute, default and nested class, by field number."""

    __slots__ = ("cls", "defaults", "names", "nested", "required")

    def __init__(self, cls: Any) -> None:
        defaults = cls.__struct_defaults__  # of the last fields
        self.cls = cls
        self.names: tuple[str, ...] = cls.__struct_fields__
        self.defaults: tuple[Any, ...] = (msgspec.NODEFAULT,) * (len(self.names) - len(defaults)) + defaults
        self.nested: dict[int, _Layout] = {
            self.names.index(name) + 1: _Layout(inner) for name, inner in getattr(cls, "NESTED", {}).items()
        }
        self.required = frozenset(
            name for name, default in zip(self.names, self.defaults, strict=True) if default is msgspec.NODEFAULT
        )

    def to_map(self, value: Any) -> dict[int, Any]:
        written = {
            number: held
            for number, held, default in zip(count(1), astuple(value), self.defaults, strict=False)
            if held != default
        }
        for number, inner in self.nested.items():
            if number in written:
                written[number] = [inner.to_map(item) for item in written[number]]
        return written

    def from_map(self, written: Any) -> Any:
        if type(written) is not dict:
            raise MetadataRecordError(f"{self.cls.__name__}: fields are {type(written).__name__}, not a map")
        names, known = self.names, len(self.names)
        values = {names[number - 1]: held for number, held in written.items() if 0 < number <= known}
        for number, inner in self.nested.items():
            if number in written:
                values[names[number - 1]] = tuple(inner.from_map(item) for item in written[number])
        if not values.keys() >= self.required:
            missing = ", ".join(sorted(self.required - values.keys()))
            raise MetadataRecordError(f"{self.cls.__name__}: no value for {missing}")
        return self.cls(**values)


_LAYOUTS: dict[int, _Layout] = {
    cls.TYPE: _Layout(cls)
    for cls in (
        RegisterBrokerRecord,
        UnregisterBrokerRecord,
        TopicRecord,
        PartitionRecord,
        ConfigRecord,
        PartitionChangeRecord,
        RemoveTopicRecord,
        FeatureLevelRecord,
        ProducerIdsRecord,
        BrokerRegistrationChangeRecord,
        NoOpRecord,
        RegisterControllerRecord,
        UserScramCredentialRecord,
        RemoveUserScramCredentialRecord,
        DelegationTokenRecord,
        RemoveDelegationTokenRecord,
        AccessControlEntryRecord,
        RemoveAccessControlEntryRecord,
        LogEpochsRecord,
        ClientQuotaRecord,
        MirrorLinkRecord,
        RemoveMirrorLinkRecord,
        MirrorTopicRecord,
        MirrorPartitionRecord,
    )
}
_OWN_LEVEL_TYPES = {1: 1005, 2: 1006}
"""The record type for each level of `barnabas.version`. Older controllers ignore an unknown level, but stop at this."""
_LAYOUTS.update(dict.fromkeys(_OWN_LEVEL_TYPES.values(), _LAYOUTS[FeatureLevelRecord.TYPE]))


def encode_record(record: MetadataRecord) -> bytes:
    """The record as the value of a Kafka record in `__cluster_metadata`."""
    number = record.TYPE
    if isinstance(record, FeatureLevelRecord) and record.name == "barnabas.version":
        number = _OWN_LEVEL_TYPES.get(record.feature_level, _OWN_LEVEL_TYPES[1])
    return cast(bytes, msgpack.packb((number, _VERSION, _LAYOUTS[number].to_map(record))))


def decode_record(value: bytes | bytearray | memoryview) -> MetadataRecord:
    """The record that these bytes hold.

    Raises `MetadataRecordError`, and nothing else, for any bytes that are not a valid record.
    """
    try:
        read = msgpack.unpackb(value, use_list=False, strict_map_key=False)
    except (ValueError, msgpack.UnpackException, RecursionError, TypeError) as error:
        raise MetadataRecordError(f"a metadata record is not msgpack: {error}") from error
    if type(read) is not tuple or len(read) < 3 or type(read[0]) is not int:
        raise MetadataRecordError("a metadata record is not [type, version, fields]")
    layout = _LAYOUTS.get(read[0])
    if layout is None:
        raise MetadataRecordError(
            f"metadata record type {read[0]} is unknown to this release; the log was written by a newer one"
        )
    try:
        record: MetadataRecord = layout.from_map(read[2])
    except TypeError as error:
        raise MetadataRecordError(f"{layout.cls.__name__}: {error}") from error
    return record
