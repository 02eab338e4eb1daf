"""The trio client: `from barnabas.client import Producer, Consumer, Admin`. It depends only on `net` and `protocol`.

Nodes also use `connection` and `connection_core` to talk to each other, so this module imports nothing until a name is
used. The pure cores are `metadata`, `partitioner`, `batcher` with `record_writer`, `fetching` with `record_reader`, and
`sasl`. Their shells are `cluster`, `sender`, `producer`, `fetch_task`, `consumer` and `admin`. May be imported by
`server`, `controller`, `broker`, `registry`, `cli` and `testing`.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from barnabas.client.acls_admin import Acl as Acl
    from barnabas.client.acls_admin import AclFilter as AclFilter
    from barnabas.client.acls_admin import AclOperation as AclOperation
    from barnabas.client.acls_admin import AclPattern as AclPattern
    from barnabas.client.acls_admin import AclPermission as AclPermission
    from barnabas.client.acls_admin import AclResource as AclResource
    from barnabas.client.admin import Admin as Admin
    from barnabas.client.admin import NewTopic as NewTopic
    from barnabas.client.cluster import Cluster as Cluster
    from barnabas.client.consumer import Consumer as Consumer
    from barnabas.client.deserializer import UndecodableRecord as UndecodableRecord
    from barnabas.client.errors import AuthenticationFailed as AuthenticationFailed
    from barnabas.client.errors import BrokerError as BrokerError
    from barnabas.client.errors import ClientClosed as ClientClosed
    from barnabas.client.errors import ClientError as ClientError
    from barnabas.client.errors import ConfigurationError as ConfigurationError
    from barnabas.client.errors import LogTruncated as LogTruncated
    from barnabas.client.errors import NoBrokersAvailable as NoBrokersAvailable
    from barnabas.client.errors import NoRegistryAvailable as NoRegistryAvailable
    from barnabas.client.errors import SchemaRegistryError as SchemaRegistryError
    from barnabas.client.errors import SerializationError as SerializationError
    from barnabas.client.errors import TimedOut as TimedOut
    from barnabas.client.errors import UnreadableRecords as UnreadableRecords
    from barnabas.client.fetching import ConsumerRecord as ConsumerRecord
    from barnabas.client.groups.committed import CommitFailed as CommitFailed
    from barnabas.client.groups.committed import OffsetAndMetadata as OffsetAndMetadata
    from barnabas.client.producer import Producer as Producer
    from barnabas.client.receipts import RecordMetadata as RecordMetadata
    from barnabas.client.transactions import ProducerFenced as ProducerFenced
    from barnabas.client.transactions import TransactionAborted as TransactionAborted

_HOMES: Final = {
    "Acl": "acls_admin",
    "AclFilter": "acls_admin",
    "AclOperation": "acls_admin",
    "AclPattern": "acls_admin",
    "AclPermission": "acls_admin",
    "AclResource": "acls_admin",
    "Admin": "admin",
    "AuthenticationFailed": "errors",
    "BrokerError": "errors",
    "ClientClosed": "errors",
    "ClientError": "errors",
    "Cluster": "cluster",
    "CommitFailed": "groups.committed",
    "ConfigurationError": "errors",
    "Consumer": "consumer",
    "ConsumerRecord": "fetching",
    "LogTruncated": "errors",
    "NewTopic": "admin",
    "NoBrokersAvailable": "errors",
    "NoRegistryAvailable": "errors",
    "OffsetAndMetadata": "groups.committed",
    "Producer": "producer",
    "ProducerFenced": "transactions",
    "RecordMetadata": "receipts",
    "SchemaRegistryError": "errors",
    "SerializationError": "errors",
    "TimedOut": "errors",
    "TransactionAborted": "transactions",
    "UndecodableRecord": "deserializer",
    "UnreadableRecords": "errors",
}

if not TYPE_CHECKING:
    __all__ = list(_HOMES)


def __dir__() -> list[str]:
    return sorted({*globals(), *_HOMES})


def __getattr__(name: str) -> object:
    home = _HOMES.get(name)
    if home is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.{home}"), name)
