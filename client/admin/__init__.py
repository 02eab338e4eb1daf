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
    Subtract,
    TopicDescription,
    TransactionDescription,
    TransactionListing,
)
from barnabas.client.config_kinds import BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC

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
    "Subtract",
    "TopicDescription",
    "TransactionDescription",
    "TransactionListing",
]
