"""The table of all APIs that nodes serve. Only these are announced.

To add an API, write its line here, and a module for its handler:
- `broker/handlers/NAME.py` or `controller/handlers/NAME.py` has `make_handler(parts)`, which is called with the first
  request;
- if the active controller decides the request, `controller/NAME.py` has a function `handle_API`. Controllers use
  one handler for all these APIs (`decide`), and brokers use one for all APIs that they forward (`forward`).
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from importlib import import_module
from typing import Final, cast

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.dataclass import dataclass
from barnabas.protocol.message import RequestMessage
from barnabas.protocol.messages import request_class


@dataclass(frozen=True, slots=True)
class Served:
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
    """The answer needs no replicas, but depends on the list of brokers."""
    controller_versions: tuple[int | None, int | None] = (None, None)
    """The first and last versions that controllers serve, if they do not serve all versions."""
    extended: tuple[str, str] | None = None
    """The module in `protocol` and the class of the request, if Barnabas adds fields to those of Apache Kafka."""


def _decided(module: str, controller: str = "decide", last_version: int | None = None) -> Served:
    return Served(None, controller, module, controller_versions=(None, last_version))


def _forwarded(module: str, broker: str = "forward") -> Served:
    return Served(broker, "decide", module, forwarded=True, tells_of_brokers=True)


APIS: Final[Mapping[ApiKey, Served]] = {
    # Records
    ApiKey.PRODUCE: Served("produce"),
    ApiKey.FETCH: Served("fetch", "quorum"),
    ApiKey.LIST_OFFSETS: Served("list_offsets"),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: Served("offset_for_leader_epoch"),
    ApiKey.DELETE_RECORDS: Served("delete_records"),
    # The cluster
    ApiKey.METADATA: Served("metadata", tells_of_brokers=True),
    ApiKey.DESCRIBE_CLUSTER: Served(
        "describe_cluster", "describe_cluster", tells_of_brokers=True, controller_versions=(1, None)
    ),
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: Served("describe_topic_partitions", tells_of_brokers=True),
    ApiKey.DESCRIBE_LOG_DIRS: Served("describe_log_dirs"),
    ApiKey.ALTER_REPLICA_LOG_DIRS: Served("alter_replica_log_dirs"),
    ApiKey.UPDATE_FEATURES: _forwarded("features"),
    ApiKey.UNREGISTER_BROKER: _forwarded("brokers"),
    ApiKey.UNREGISTER_CONTROLLER: Served(
        "forward", "unregister_controller", "brokers", forwarded=True, tells_of_brokers=True
    ),
    # Topics and settings
    ApiKey.CREATE_TOPICS: _forwarded("topics", "create_topics"),
    ApiKey.DELETE_TOPICS: _forwarded("topics"),
    ApiKey.CREATE_PARTITIONS: _forwarded("partitions"),
    ApiKey.ELECT_LEADERS: _forwarded("election"),
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: _forwarded("reassignment"),
    ApiKey.LIST_PARTITION_REASSIGNMENTS: _forwarded("reassignment"),
    ApiKey.ALTER_CONFIGS: _forwarded("configs", "alter_configs"),
    ApiKey.INCREMENTAL_ALTER_CONFIGS: _forwarded("configs", "alter_configs"),
    ApiKey.DESCRIBE_CONFIGS: Served("describe_configs"),
    ApiKey.LIST_CONFIG_RESOURCES: Served("list_config_resources"),
    # Metrics of clients
    ApiKey.GET_TELEMETRY_SUBSCRIPTIONS: Served("get_telemetry_subscriptions"),
    ApiKey.PUSH_TELEMETRY: Served("push_telemetry"),
    # Users and their permissions
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: _forwarded("users"),
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: Served("describe_user_scram_credentials"),
    ApiKey.CREATE_DELEGATION_TOKEN: _forwarded("delegation_tokens"),
    ApiKey.RENEW_DELEGATION_TOKEN: _forwarded("delegation_tokens"),
    ApiKey.EXPIRE_DELEGATION_TOKEN: _forwarded("delegation_tokens"),
    ApiKey.DESCRIBE_DELEGATION_TOKEN: Served("describe_delegation_token"),
    ApiKey.CREATE_ACLS: _forwarded("acls"),
    ApiKey.DELETE_ACLS: _forwarded("acls"),
    ApiKey.DESCRIBE_ACLS: Served("describe_acls", "describe_acls"),
    # Limits of clients
    ApiKey.ALTER_CLIENT_QUOTAS: _forwarded("quotas"),
    ApiKey.DESCRIBE_CLIENT_QUOTAS: Served("describe_client_quotas"),
    # Groups
    ApiKey.FIND_COORDINATOR: Served("find_coordinator", tells_of_brokers=True),
    ApiKey.JOIN_GROUP: Served("join_group"),
    ApiKey.SYNC_GROUP: Served("sync_group"),
    ApiKey.HEARTBEAT: Served("heartbeat"),
    ApiKey.LEAVE_GROUP: Served("leave_group"),
    ApiKey.CONSUMER_GROUP_HEARTBEAT: Served("consumer_group_heartbeat"),
    ApiKey.CONSUMER_GROUP_DESCRIBE: Served("consumer_group_describe"),
    ApiKey.DESCRIBE_GROUPS: Served("describe_groups"),
    ApiKey.LIST_GROUPS: Served("list_groups"),
    ApiKey.DELETE_GROUPS: Served("delete_groups"),
    ApiKey.OFFSET_COMMIT: Served("offset_commit"),
    ApiKey.OFFSET_FETCH: Served("offset_fetch"),
    ApiKey.OFFSET_DELETE: Served("offset_delete"),
    # Transactions
    ApiKey.INIT_PRODUCER_ID: Served("init_producer_id"),
    ApiKey.ADD_PARTITIONS_TO_TXN: Served("add_partitions_to_txn"),
    ApiKey.ADD_OFFSETS_TO_TXN: Served("add_offsets_to_txn"),
    ApiKey.TXN_OFFSET_COMMIT: Served("txn_offset_commit"),
    ApiKey.END_TXN: Served("end_txn"),
    ApiKey.WRITE_TXN_MARKERS: Served("write_txn_markers"),
    ApiKey.DESCRIBE_TRANSACTIONS: Served("describe_transactions"),
    ApiKey.LIST_TRANSACTIONS: Served("list_transactions"),
    ApiKey.DESCRIBE_PRODUCERS: Served("describe_producers"),
    # From brokers and controllers to the active controller
    ApiKey.ENVELOPE: Served(controller="envelope"),
    ApiKey.BROKER_REGISTRATION: _decided("brokers"),
    ApiKey.BROKER_HEARTBEAT: Served(
        None, "broker_heartbeat", "broker_heartbeat", extended=("broker_load", "Heartbeat")
    ),
    ApiKey.CONTROLLER_REGISTRATION: _decided("brokers"),
    ApiKey.ALTER_PARTITION: _decided("isr"),
    ApiKey.ASSIGN_REPLICAS_TO_DIRS: _decided("directories"),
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
TELLING_OF_BROKERS: Final = frozenset(key for key, served in APIS.items() if served.tells_of_brokers)


@cache
def served_request_class(api_key: ApiKey) -> type[RequestMessage]:
    """The class of an API's request, with Barnabas' own fields if there are any."""
    served = APIS.get(api_key)
    if served is None or served.extended is None:
        return request_class(api_key)
    module, name = served.extended
    return cast("type[RequestMessage]", getattr(import_module(f"barnabas.protocol.{module}"), name))
