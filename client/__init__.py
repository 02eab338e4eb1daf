"""The client: `from barnabas.client import Producer, Consumer, Admin` on trio, and `barnabas.client.blocking`.

It depends only on `net` and `protocol`. Nodes use `network` to talk to each other, so this module imports nothing until
a name is used. That saves each node 90 ms and 4 MB.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from barnabas.client.admin.acls import Acl as Acl
    from barnabas.client.admin.acls import AclFilter as AclFilter
    from barnabas.client.admin.acls import AclOperation as AclOperation
    from barnabas.client.admin.acls import AclPattern as AclPattern
    from barnabas.client.admin.acls import AclPermission as AclPermission
    from barnabas.client.admin.acls import AclResource as AclResource
    from barnabas.client.admin.admin import Admin as Admin
    from barnabas.client.admin_types import NewTopic as NewTopic
    from barnabas.client.cluster import Cluster as Cluster
    from barnabas.client.columns import Columns as Columns
    from barnabas.client.consumer.consumer import Consumer as Consumer
    from barnabas.client.consumer.fetcher import ConsumerRecord as ConsumerRecord
    from barnabas.client.dead_letters.policy import DeadLetters as DeadLetters
    from barnabas.client.dead_letters.retry import Retry as Retry
    from barnabas.client.deserializer import UndecodableRecord as UndecodableRecord
    from barnabas.client.errors import AssignorFailed as AssignorFailed
    from barnabas.client.errors import AuthenticationFailed as AuthenticationFailed
    from barnabas.client.errors import BrokerError as BrokerError
    from barnabas.client.errors import ClientClosed as ClientClosed
    from barnabas.client.errors import ClientError as ClientError
    from barnabas.client.errors import ConfigurationError as ConfigurationError
    from barnabas.client.errors import DelaysNotEnabled as DelaysNotEnabled
    from barnabas.client.errors import LogTruncated as LogTruncated
    from barnabas.client.errors import NoBrokersAvailable as NoBrokersAvailable
    from barnabas.client.errors import NoRegistryAvailable as NoRegistryAvailable
    from barnabas.client.errors import RecordsDropped as RecordsDropped
    from barnabas.client.errors import SchemaRegistryError as SchemaRegistryError
    from barnabas.client.errors import SerializationError as SerializationError
    from barnabas.client.errors import TimedOut as TimedOut
    from barnabas.client.errors import UnreadableRecords as UnreadableRecords
    from barnabas.client.groups.assignor import Assignor as Assignor
    from barnabas.client.groups.assignor import MemberAssignment as MemberAssignment
    from barnabas.client.groups.assignor import MemberSubscription as MemberSubscription
    from barnabas.client.groups.committed import CommitFailed as CommitFailed
    from barnabas.client.groups.committed import OffsetAndMetadata as OffsetAndMetadata
    from barnabas.client.groups.membership import GroupMembership as GroupMembership
    from barnabas.client.groups.membership_types import GroupAssignment as GroupAssignment
    from barnabas.client.groups.membership_types import JoinedMember as JoinedMember
    from barnabas.client.health import ConsumerHealth as ConsumerHealth
    from barnabas.client.producer.column_receipts import ColumnsMetadata as ColumnsMetadata
    from barnabas.client.producer.producer import Producer as Producer
    from barnabas.client.producer.receipts import RecordMetadata as RecordMetadata
    from barnabas.client.producer.transactions import ProducerFenced as ProducerFenced
    from barnabas.client.producer.transactions import TransactionAborted as TransactionAborted
    from barnabas.client.queues.leases import ShareRecord as ShareRecord
    from barnabas.client.queues.outcomes import AcknowledgementFailed as AcknowledgementFailed
    from barnabas.client.queues.share_consumer import ShareConsumer as ShareConsumer
    from barnabas.client.security import SecuritySettings as SecuritySettings
    from barnabas.client.statistics import BrokerStatistics as BrokerStatistics
    from barnabas.client.statistics import ConsumerStatistics as ConsumerStatistics
    from barnabas.client.statistics import Latency as Latency
    from barnabas.client.statistics import PartitionStatistics as PartitionStatistics
    from barnabas.client.statistics import ProducerStatistics as ProducerStatistics
    from barnabas.client.statistics import Statistics as Statistics

_NAMES: Final = {
    "admin.acls": "Acl AclFilter AclOperation AclPattern AclPermission AclResource",
    "admin.admin": "Admin",
    "admin_types": "NewTopic",
    "cluster": "Cluster",
    "columns": "Columns",
    "consumer.consumer": "Consumer",
    "consumer.fetcher": "ConsumerRecord",
    "health": "ConsumerHealth",
    "dead_letters.policy": "DeadLetters",
    "dead_letters.retry": "Retry",
    "deserializer": "UndecodableRecord",
    "errors": "AssignorFailed AuthenticationFailed BrokerError ClientClosed ClientError ConfigurationError "
    "DelaysNotEnabled LogTruncated NoBrokersAvailable NoRegistryAvailable RecordsDropped "
    "SchemaRegistryError SerializationError TimedOut UnreadableRecords",
    "groups.assignor": "Assignor MemberAssignment MemberSubscription",
    "groups.committed": "CommitFailed OffsetAndMetadata",
    "groups.membership": "GroupMembership",
    "groups.membership_types": "GroupAssignment JoinedMember",
    "producer.column_receipts": "ColumnsMetadata",
    "producer.producer": "Producer",
    "producer.receipts": "RecordMetadata",
    "producer.transactions": "ProducerFenced TransactionAborted",
    "queues.leases": "ShareRecord",
    "queues.outcomes": "AcknowledgementFailed",
    "queues.share_consumer": "ShareConsumer",
    "security": "SecuritySettings",
    "statistics": "BrokerStatistics ConsumerStatistics Latency PartitionStatistics ProducerStatistics Statistics",
}
_HOMES: Final = {name: home for home, names in _NAMES.items() for name in names.split()}

if not TYPE_CHECKING:
    __all__ = sorted(_HOMES)


def __dir__() -> list[str]:
    return sorted({*globals(), *_HOMES})


def __getattr__(name: str) -> object:
    home = _HOMES.get(name)
    if home is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.{home}"), name)
