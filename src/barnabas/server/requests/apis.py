"""The table of all APIs that nodes serve. Only these are announced.

To add an API, write its line here, and a module for its handler:
- `broker/handlers/NAME.py` or `controller/handlers/NAME.py` has `make_handler(parts)`, which is called with the first
  request;
- if both roles respond alike from the metadata, the module is `server/handlers/NAME.py` instead;
- if the active controller decides the request, `controller/NAME.py` has a function `handle_API`. Controllers use
  one handler for all these APIs (`decide`), and brokers use one for all APIs that they forward (`forward`).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import msgspec

from barnabas.protocol.api_keys import ApiKey


class Served(msgspec.Struct, frozen=True):
    """The nodes that serve an API, and their handlers."""

    broker: str | None = None
    """The module in `broker/handlers`."""
    controller: str | None = None
    """The module in `controller/handlers`."""
    decided_in: str | None = None
    """The module in `controller` with the function that decides."""
    forwarded: bool = False
    """Whether brokers may forward clients' requests to the active controller."""
    tells_of_brokers: bool = False
    """The response needs no replicas, but depends on the list of brokers."""
    shared: bool = False
    """Both roles use the same module, which is in `server/handlers`."""


def _shared(module: str) -> Served:
    return Served(module, module, shared=True)


def _decided(module: str) -> Served:
    return Served(None, "decide", module)


def _forwarded(module: str, broker: str = "forward") -> Served:
    return Served(broker, "decide", module, forwarded=True, tells_of_brokers=True)


APIS: Final[Mapping[ApiKey, Served]] = {
    # Records
    ApiKey.PRODUCE: Served("records.produce"),
    ApiKey.FETCH: Served("records.fetch", "quorum"),
    ApiKey.LIST_OFFSETS: Served("records.list_offsets"),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: Served("records.offset_for_leader_epoch"),
    ApiKey.DELETE_RECORDS: Served("records.delete_records"),
    # The cluster
    ApiKey.METADATA: Served("cluster.metadata", tells_of_brokers=True),
    ApiKey.DESCRIBE_CLUSTER: Served("cluster.describe_cluster", "describe_cluster", tells_of_brokers=True),
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: Served("cluster.describe_topic_partitions", tells_of_brokers=True),
    ApiKey.DESCRIBE_LOG_DIRS: Served("cluster.describe_log_dirs"),
    ApiKey.ALTER_REPLICA_LOG_DIRS: Served("cluster.alter_replica_log_dirs"),
    ApiKey.UPDATE_FEATURES: _forwarded("features"),
    ApiKey.UNREGISTER_BROKER: _forwarded("brokers.registration"),
    ApiKey.UNREGISTER_CONTROLLER: Served(
        "forward", "unregister_controller", "brokers.registration", forwarded=True, tells_of_brokers=True
    ),
    # Topics and settings
    ApiKey.CREATE_TOPICS: _forwarded("partitions.topics", "cluster.create_topics"),
    ApiKey.DELETE_TOPICS: _forwarded("partitions.topics"),
    ApiKey.CREATE_PARTITIONS: _forwarded("partitions.create_partitions"),
    ApiKey.ELECT_LEADERS: _forwarded("partitions.election"),
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: _forwarded("partitions.reassignment"),
    ApiKey.LIST_PARTITION_REASSIGNMENTS: _forwarded("partitions.reassignment"),
    ApiKey.ALTER_CONFIGS: _forwarded("configs", "configs.alter_configs"),
    ApiKey.INCREMENTAL_ALTER_CONFIGS: _forwarded("configs", "configs.alter_configs"),
    ApiKey.DESCRIBE_CONFIGS: _shared("describe_configs"),
    ApiKey.LIST_CONFIG_RESOURCES: Served("configs.list_config_resources"),
    # Metrics of clients
    ApiKey.GET_TELEMETRY_SUBSCRIPTIONS: Served("cluster.get_telemetry_subscriptions"),
    ApiKey.PUSH_TELEMETRY: Served("cluster.push_telemetry"),
    # Users and their permissions
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: _forwarded("security.users"),
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: _shared("describe_user_scram_credentials"),
    ApiKey.CREATE_DELEGATION_TOKEN: _forwarded("security.delegation_tokens"),
    ApiKey.RENEW_DELEGATION_TOKEN: _forwarded("security.delegation_tokens"),
    ApiKey.EXPIRE_DELEGATION_TOKEN: _forwarded("security.delegation_tokens"),
    ApiKey.DESCRIBE_DELEGATION_TOKEN: _shared("describe_delegation_token"),
    ApiKey.CREATE_ACLS: _forwarded("security.acls"),
    ApiKey.DELETE_ACLS: _forwarded("security.acls"),
    ApiKey.DESCRIBE_ACLS: _shared("describe_acls"),
    # Limits of clients
    ApiKey.ALTER_CLIENT_QUOTAS: _forwarded("security.quotas"),
    ApiKey.DESCRIBE_CLIENT_QUOTAS: Served("configs.describe_client_quotas"),
    # Groups
    ApiKey.FIND_COORDINATOR: Served("cluster.find_coordinator", tells_of_brokers=True),
    ApiKey.JOIN_GROUP: Served("groups.join_group"),
    ApiKey.SYNC_GROUP: Served("groups.sync_group"),
    ApiKey.HEARTBEAT: Served("groups.heartbeat"),
    ApiKey.LEAVE_GROUP: Served("groups.leave_group"),
    ApiKey.CONSUMER_GROUP_HEARTBEAT: Served("groups.consumer_group_heartbeat"),
    ApiKey.CONSUMER_GROUP_DESCRIBE: Served("groups.consumer_group_describe"),
    ApiKey.STREAMS_GROUP_HEARTBEAT: Served("groups.streams_group_heartbeat"),
    ApiKey.STREAMS_GROUP_DESCRIBE: Served("groups.streams_group_describe"),
    ApiKey.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE: Served("groups.streams_group_topology_description_update"),
    ApiKey.DESCRIBE_GROUPS: Served("groups.describe_groups"),
    ApiKey.LIST_GROUPS: Served("groups.list_groups"),
    ApiKey.DELETE_GROUPS: Served("groups.delete_groups"),
    ApiKey.OFFSET_COMMIT: Served("groups.offset_commit"),
    ApiKey.OFFSET_FETCH: Served("groups.offset_fetch"),
    ApiKey.OFFSET_DELETE: Served("groups.offset_delete"),
    ApiKey.SHARE_GROUP_HEARTBEAT: Served("share_groups.heartbeat"),
    ApiKey.SHARE_GROUP_DESCRIBE: Served("share_groups.describe"),
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: Served("share_groups.describe_offsets"),
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: Served("share_groups.alter_offsets"),
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: Served("share_groups.delete_offsets"),
    # Transactions
    ApiKey.INIT_PRODUCER_ID: Served("transactions.init_producer_id"),
    ApiKey.ADD_PARTITIONS_TO_TXN: Served("transactions.add_partitions_to_txn"),
    ApiKey.ADD_OFFSETS_TO_TXN: Served("transactions.add_offsets_to_txn"),
    ApiKey.TXN_OFFSET_COMMIT: Served("groups.txn_offset_commit"),
    ApiKey.END_TXN: Served("transactions.end_txn"),
    ApiKey.WRITE_TXN_MARKERS: Served("transactions.write_txn_markers"),
    ApiKey.DESCRIBE_TRANSACTIONS: Served("transactions.describe_transactions"),
    ApiKey.LIST_TRANSACTIONS: Served("transactions.list_transactions"),
    ApiKey.REPORT_LOST_RECORDS: Served("transactions.report_lost_records"),
    ApiKey.HOLD_COMMITS: Served("transactions.hold_commits"),
    ApiKey.DESCRIBE_PRODUCERS: Served("records.describe_producers"),
    # Records for share groups
    ApiKey.SHARE_FETCH: Served("shares.share_fetch"),
    ApiKey.SHARE_ACKNOWLEDGE: Served("shares.share_acknowledge"),
    # Mirror links, which only Barnabas has
    ApiKey.ALTER_MIRROR_LINK: _forwarded("mirroring.links"),
    ApiKey.ALTER_MIRROR_TOPICS: _forwarded("mirroring.topics"),
    ApiKey.DESCRIBE_MIRROR_LINKS: Served("mirroring.describe_links", tells_of_brokers=True),
    ApiKey.CHECK_MIRROR_SOURCE: Served("mirroring.check_source"),
    ApiKey.SYNC_MIRROR_LINK: Served("mirroring.sync_link"),
    ApiKey.READ_REPLICA: Served("records.read_replica"),
    ApiKey.ALTER_REPAIRS: Served("cluster.alter_repairs"),
    ApiKey.UPDATE_MIRROR_LINK: _decided("mirroring.updates"),
    ApiKey.ALTER_MIRROR_PARTITIONS: _decided("mirroring.partitions"),
    # From brokers to share coordinators
    ApiKey.INITIALIZE_SHARE_GROUP_STATE: Served("share_state"),
    ApiKey.READ_SHARE_GROUP_STATE: Served("share_state"),
    ApiKey.WRITE_SHARE_GROUP_STATE: Served("share_state"),
    ApiKey.DELETE_SHARE_GROUP_STATE: Served("share_state"),
    ApiKey.READ_SHARE_GROUP_STATE_SUMMARY: Served("share_state"),
    # From brokers and controllers to the active controller
    ApiKey.ENVELOPE: Served(controller="envelope"),
    ApiKey.BROKER_REGISTRATION: _decided("brokers.registration"),
    ApiKey.BROKER_HEARTBEAT: Served(None, "broker_heartbeat", "brokers.heartbeats"),
    ApiKey.CONTROLLER_REGISTRATION: _decided("brokers.registration"),
    ApiKey.ALTER_PARTITION: _decided("partitions.alter_partition"),
    ApiKey.ASSIGN_REPLICAS_TO_DIRS: _decided("brokers.directories"),
    ApiKey.ALLOCATE_PRODUCER_IDS: _decided("producer_ids"),
    # The quorum of the metadata log
    ApiKey.VOTE: Served(controller="quorum"),
    ApiKey.BEGIN_QUORUM_EPOCH: Served(controller="quorum"),
    ApiKey.END_QUORUM_EPOCH: Served(controller="quorum"),
    ApiKey.FETCH_SNAPSHOT: Served(controller="quorum"),
    ApiKey.ADD_RAFT_VOTER: Served("forward", "quorum", forwarded=True, tells_of_brokers=True),
    ApiKey.REMOVE_RAFT_VOTER: Served("forward", "quorum", forwarded=True, tells_of_brokers=True),
    ApiKey.UPDATE_RAFT_VOTER: Served(controller="quorum"),
    ApiKey.DESCRIBE_QUORUM: Served("forward", "quorum", forwarded=True, tells_of_brokers=True),
}

FORWARDED: Final = frozenset(key for key, served in APIS.items() if served.forwarded)
OWN: Final = frozenset(key for key in APIS if key >= ApiKey.ALTER_MIRROR_LINK)
"""The APIs that Apache Kafka does not have. Its tools call them UNKNOWN, so only our own client is told of them."""
TELLING_OF_BROKERS: Final = frozenset(key for key, served in APIS.items() if served.tells_of_brokers)

UNDER_POLICY: Final = frozenset(
    {
        *(ApiKey.CREATE_TOPICS, ApiKey.DELETE_TOPICS, ApiKey.CREATE_PARTITIONS, ApiKey.ALTER_PARTITION_REASSIGNMENTS),
        *(ApiKey.ALTER_CONFIGS, ApiKey.INCREMENTAL_ALTER_CONFIGS, ApiKey.CREATE_ACLS, ApiKey.UPDATE_MIRROR_LINK),
    }
)
"""The APIs that change topics or create ACLs. Only these can wait for Open Policy Agent (`controller/policy/`)."""
