"""The records of the coordinators' topics, as Apache Kafka 4.4 writes and reads them.

A record's key is an int16 record type followed by a message. Its value is an int16 version followed by a message of
that version, or null for a tombstone. Each topic numbers its own types, so each has its own codec. The types come from
the message definitions. An unknown type is from a later release, and is skipped.

Each value is written in the version that Kafka 4.4 writes, so that its dump tool and its coordinators can read it. All
known versions are read. The oldest form of a committed offset (type 0) is read as its successor (type 1).
"""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from struct import Struct
from typing import Any, Final, TypeAlias, final

import msgspec

from barnabas.compiled import compiled
from barnabas.protocol import codec
from barnabas.protocol.errors import LocalProtocolError, MalformedMessage
from barnabas.protocol.message import Message
from barnabas.protocol.messages.offset_commit_key import OffsetCommitKey
from barnabas.protocol.messages.offset_commit_value import OffsetCommitValue
from barnabas.protocol.types import Buffer

NO_PRODUCER: Final = -1

_INT16: Final = Struct(">h")
_CUT_EPOCH: Final = Struct(">i")
"""It follows an OffsetCommitValue of version 1, which has no tagged fields. Other readers ignore such bytes."""
_PREFIX_BYTES: Final = 2
_KEY_VERSION: Final = 0
_LEGACY_OFFSET_COMMIT: Final = 0


@final
class Record(msgspec.Struct, frozen=True):
    """One change of a coordinator's state. With a value of None (a tombstone) the key's entry is deleted.

    A record with a producer id is in a transactional batch of that producer. It counts once a marker commits the
    transaction.
    """

    key: Message
    value: Message | None
    producer_id: int = NO_PRODUCER
    producer_epoch: int = NO_PRODUCER


@final
class TransactionEnd(msgspec.Struct, frozen=True):
    """A marker in the log: the producer's transaction ended here, for this partition.

    `coordinator_epoch` is the epoch of the transaction coordinator that asked for the marker. `transaction_version` is
    the protocol version that the transaction followed. It is checked, but not written to the log.
    """

    producer_id: int
    producer_epoch: int
    committed: bool
    coordinator_epoch: int = 0
    transaction_version: int = 0


CoordinatorRecord: TypeAlias = Record | TransactionEnd


@compiled
class RecordCodec:
    """Keys and values of one topic's records, as bytes. `types` gives the message names without Key and Value."""

    def __init__(self, types: Mapping[int, str]) -> None:
        self._types: Final = dict(types)
        self._prefixes: Final = {f"{name}Key": _INT16.pack(number) for number, name in types.items()}
        self._classes: dict[int, tuple[type[Message], type[Message]]] = {}

    @compiled
    def encode(self, record: Record) -> tuple[bytes, bytes | None]:
        """The key and the value of a record. LocalProtocolError if the record does not belong to this topic."""
        key, value = record.key, record.value
        prefix = self._prefixes.get(key.NAME)
        if prefix is None:
            raise LocalProtocolError(f"no record of this topic has a key of {key.NAME}")
        encoded_key = prefix + codec.encode(key, _KEY_VERSION)
        if value is None:
            return encoded_key, None
        if type(value) is OffsetCommitValue and value.expire_timestamp >= 0:
            # Only version 1 can store an offset's own retention time, which OffsetCommit v2 to v4 can ask for.
            cut_epoch = _CUT_EPOCH.pack(value.cut_epoch) if value.cut_epoch else b""
            return encoded_key, _INT16.pack(1) + codec.encode(value, 1) + cut_epoch
        version = _WRITTEN_VERSIONS.get(value.NAME, 0)
        return encoded_key, _INT16.pack(version) + codec.encode(value, version)

    def decode(
        self, key: Buffer, value: Buffer | None, producer_id: int = NO_PRODUCER, producer_epoch: int = NO_PRODUCER
    ) -> Record | None:
        """The record, or None if its type is unknown. MalformedMessage if the bytes do not match the type and
        version.
        """
        number = _prefix(key, "key")
        if number not in self._types:
            return None
        key_class, value_class = self._classes.get(number) or self._load(number)
        decoded_key: Any = codec.decode(key_class, _KEY_VERSION, key, _PREFIX_BYTES)[0]
        decoded_value: Any = None
        if value is not None:
            version = _prefix(value, "value")
            first, last = value_class.VERSIONS
            if not first <= version <= last:
                raise MalformedMessage(f"{value_class.NAME} of version {version}", 0, "version")
            decoded_value, end = codec.decode(value_class, version, value, _PREFIX_BYTES)
            if version == 1 and value_class.NAME == "OffsetCommitValue" and len(value) == end + _CUT_EPOCH.size:
                [decoded_value.cut_epoch] = _CUT_EPOCH.unpack_from(value, end)
        if key_class.NAME == "LegacyOffsetCommitKey":
            decoded_key, decoded_value = _from_legacy(decoded_key, decoded_value)
        return Record(decoded_key, decoded_value, producer_id, producer_epoch)

    def _load(self, number: int) -> tuple[type[Message], type[Message]]:
        """The classes of a type's key and value. They are imported on first use, because most types never occur."""
        name = self._types[number]
        module = "barnabas.protocol.messages." + "".join(
            f"_{letter.lower()}" if letter.isupper() else letter for letter in name
        ).lstrip("_")
        classes = (
            getattr(import_module(f"{module}_key"), f"{name}Key"),
            getattr(import_module(f"{module}_value"), f"{name}Value"),
        )
        self._classes[number] = classes
        return classes


_WRITTEN_VERSIONS: Final = {"GroupMetadataValue": 3, "OffsetCommitValue": 4, "TransactionLogValue": 1}
"""The versions in which Kafka 4.4 writes values, where that is not 0."""

OFFSETS: Final = RecordCodec(
    {
        _LEGACY_OFFSET_COMMIT: "LegacyOffsetCommit",
        1: "OffsetCommit",
        2: "GroupMetadata",
        3: "ConsumerGroupMetadata",
        4: "ConsumerGroupPartitionMetadata",
        5: "ConsumerGroupMemberMetadata",
        6: "ConsumerGroupTargetAssignmentMetadata",
        7: "ConsumerGroupTargetAssignmentMember",
        8: "ConsumerGroupCurrentMemberAssignment",
        10: "ShareGroupMemberMetadata",
        11: "ShareGroupMetadata",
        12: "ShareGroupTargetAssignmentMetadata",
        13: "ShareGroupTargetAssignmentMember",
        14: "ShareGroupCurrentMemberAssignment",
        15: "ShareGroupStatePartitionMetadata",
        16: "ConsumerGroupRegularExpression",
        17: "StreamsGroupMetadata",
        19: "StreamsGroupMemberMetadata",
        20: "StreamsGroupTargetAssignmentMetadata",
        21: "StreamsGroupTargetAssignmentMember",
        22: "StreamsGroupCurrentMemberAssignment",
        23: "StreamsGroupTopology",
    }
)
"""`__consumer_offsets`"""

TRANSACTIONS: Final = RecordCodec({0: "TransactionLog"})
"""`__transaction_state`"""

SHARE_STATES: Final = RecordCodec({0: "ShareSnapshot", 1: "ShareUpdate"})
"""`__share_group_state`"""


def _prefix(data: Buffer, what: str) -> int:
    if len(data) < _PREFIX_BYTES:
        raise MalformedMessage(f"a {what} of {len(data)} bytes", 0, what)
    number: int = _INT16.unpack_from(data)[0]
    return number


def _from_legacy(key: Any, value: Any) -> tuple[Message, Message | None]:
    new_key = OffsetCommitKey(group=key.group, topic=key.topic, partition=key.partition)
    if value is None:
        return new_key, None
    new_value = OffsetCommitValue(offset=value.offset, metadata=value.metadata, commit_timestamp=value.commit_timestamp)
    return new_key, new_value
