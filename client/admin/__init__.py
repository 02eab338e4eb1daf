"""The admin client: `from barnabas.client.admin import Admin, NewTopic`.

`admin` has the public methods, and each other file the requests for one subject. It uses neither the producer nor the
consumer.
"""

from barnabas.client.admin.admin import Admin
from barnabas.client.admin_types import (
    Append,
    BrokerDescription,
    BrokerDisks,
    ClusterDescription,
    ConfigValue,
    CreatedTopic,
    FeatureLevels,
    GroupDescription,
    GroupListing,
    HangingTransaction,
    NewTopic,
    OngoingReassignment,
    PartitionReplicas,
    ProducerState,
    QuorumDescription,
    QuorumReplica,
    QuotaEntity,
    ShareOffset,
    Subtract,
    TopicDescription,
    TransactionDescription,
    TransactionListing,
)
from barnabas.client.config_kinds import BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC
from barnabas.client.errors import BrokerError as BrokerError
from barnabas.client.errors import ClientError as ClientError
from barnabas.client.offsets import ListedOffset as ListedOffset
from barnabas.client.offsets import OffsetSpec as OffsetSpec
from barnabas.protocol.acls import Acl as Acl
from barnabas.protocol.acls import AclFilter as AclFilter

__all__ = [
    "BROKER",
    "BROKER_LOGGER",
    "CLIENT_METRICS",
    "GROUP",
    "TOPIC",
    "Admin",
    "Append",
    "BrokerDescription",
    "BrokerDisks",
    "ClusterDescription",
    "ConfigValue",
    "CreatedTopic",
    "FeatureLevels",
    "GroupDescription",
    "GroupListing",
    "HangingTransaction",
    "NewTopic",
    "OngoingReassignment",
    "PartitionReplicas",
    "ProducerState",
    "QuorumDescription",
    "QuorumReplica",
    "QuotaEntity",
    "ShareOffset",
    "Subtract",
    "TopicDescription",
    "TransactionDescription",
    "TransactionListing",
]
