"""The table of permissions: what each API needs, on the listeners of brokers and of controllers.

For example:

    Whole(ALTER)                         ALTER on the cluster, or the whole request is refused
    Whole(READ, GROUP, "group_id")       READ on the group that the field names
    Each(DELETE, GROUP, "groups_names")  DELETE on each group. The handler gets only the allowed ones.
    Topics(WRITE, "topic_data/name")     The same for topics that are named by name or by id.
    Shown(GROUP, "groups/group_id")      The response leaves out what the client may not describe.

A line must check every resource that its request can name (`coverage.py`). The controller checks forwarded requests,
with the client's principal. If a broker does more than forward a request, it needs a line too.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, Literal

from barnabas.metadata.records import ResourceType
from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.api_keys import ApiKey
from barnabas.server.authorization.groups import (
    Configs,
    add_partitions_to_txn,
    consumer_group_describe,
    consumer_group_heartbeat,
    create_delegation_token,
    describe_delegation_token,
    find_coordinator,
    group_operations,
    hold_commits,
    init_producer_id,
    offset_fetch,
    produce_in_transaction,
    streams_group_describe,
    streams_group_heartbeat,
)
from barnabas.server.authorization.needs import EVERYTHING, Each, Need, Rule, Shown, Topics, UsualTopics, Whole
from barnabas.server.authorization.share_groups import (
    dead_letter_topics,
    describe_share_group_offsets,
    share_group_describe,
)
from barnabas.server.authorization.topics import (
    DeleteTopics,
    Metadata,
    create_topics,
    describe_cluster,
    describe_topic_partitions,
    fetch,
)
from barnabas.server.requests.apis import APIS

READ, WRITE, DELETE, DESCRIBE = AclOperation.READ, AclOperation.WRITE, AclOperation.DELETE, AclOperation.DESCRIBE
ALTER, CLUSTER_ACTION = AclOperation.ALTER, AclOperation.CLUSTER_ACTION
ALTER_CONFIGS, DESCRIBE_CONFIGS = AclOperation.ALTER_CONFIGS, AclOperation.DESCRIBE_CONFIGS
TOPIC, GROUP, TRANSACTIONAL_ID = AclResource.TOPIC, AclResource.GROUP, AclResource.TRANSACTIONAL_ID

_GROUP_MEMBER: Final = Whole(READ, GROUP, "group_id")
_TRANSACTION: Final = Whole(WRITE, TRANSACTIONAL_ID, "transactional_id")
_BY_CONTROLLER: Final = Rule((EVERYTHING,), lambda request: True)
_TOPICS_BY_HANDLER: Final = Rule(("topics", "forgotten_topics_data"), lambda request: True)
"""READ on each topic. The handler asks, because a share session covers more topics than the request names."""
NODE: Final = Whole(CLUSTER_ACTION)
"""The sender is another node."""

_ON_BOTH: Final[Mapping[ApiKey, Sequence[Need]]] = {
    ApiKey.DESCRIBE_CONFIGS: [Configs(DESCRIBE_CONFIGS)],
    ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS: [Whole(DESCRIBE)],
    ApiKey.DESCRIBE_ACLS: [Whole(DESCRIBE)],
    ApiKey.DESCRIBE_DELEGATION_TOKEN: [describe_delegation_token],
}

ON_BROKERS: Final[Mapping[ApiKey, Sequence[Need]]] = {
    **_ON_BOTH,
    # Records
    ApiKey.PRODUCE: [produce_in_transaction, UsualTopics(WRITE, "topic_data/name")],
    ApiKey.FETCH: [fetch],
    ApiKey.LIST_OFFSETS: [Each(DESCRIBE, TOPIC, "topics/name")],
    ApiKey.OFFSET_FOR_LEADER_EPOCH: [Each(DESCRIBE, TOPIC, "topics/topic", unless=CLUSTER_ACTION)],
    ApiKey.DELETE_RECORDS: [Each(DELETE, TOPIC, "topics/name")],
    # The cluster
    ApiKey.METADATA: [Metadata()],
    ApiKey.DESCRIBE_CLUSTER: [describe_cluster],
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: [describe_topic_partitions],
    ApiKey.DESCRIBE_LOG_DIRS: [Whole(DESCRIBE)],
    ApiKey.ALTER_REPLICA_LOG_DIRS: [Whole(ALTER)],
    # Topics and settings
    ApiKey.CREATE_TOPICS: [_BY_CONTROLLER],  # the handler only sends it again
    ApiKey.ALTER_CONFIGS: [Configs(ALTER_CONFIGS, only=[ResourceType.BROKER])],
    ApiKey.INCREMENTAL_ALTER_CONFIGS: [Configs(ALTER_CONFIGS, only=[ResourceType.BROKER, ResourceType.BROKER_LOGGER])],
    ApiKey.LIST_CONFIG_RESOURCES: [Whole(DESCRIBE_CONFIGS)],
    # Metrics of clients
    ApiKey.GET_TELEMETRY_SUBSCRIPTIONS: [],
    ApiKey.PUSH_TELEMETRY: [],
    # Limits of clients
    ApiKey.DESCRIBE_CLIENT_QUOTAS: [Whole(DESCRIBE_CONFIGS)],
    # Groups
    ApiKey.FIND_COORDINATOR: [find_coordinator],
    ApiKey.JOIN_GROUP: [_GROUP_MEMBER],
    ApiKey.SYNC_GROUP: [_GROUP_MEMBER],
    ApiKey.HEARTBEAT: [_GROUP_MEMBER],
    ApiKey.LEAVE_GROUP: [_GROUP_MEMBER],
    ApiKey.CONSUMER_GROUP_HEARTBEAT: [_GROUP_MEMBER, consumer_group_heartbeat],
    ApiKey.CONSUMER_GROUP_DESCRIBE: [
        Each(DESCRIBE, GROUP, "group_ids"),
        group_operations,
        consumer_group_describe,
    ],
    ApiKey.STREAMS_GROUP_HEARTBEAT: [_GROUP_MEMBER, streams_group_heartbeat],
    ApiKey.STREAMS_GROUP_DESCRIBE: [Each(DESCRIBE, GROUP, "group_ids"), group_operations, streams_group_describe],
    # The handler refuses every request, so it does nothing with the topics of a description.
    ApiKey.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE: [_GROUP_MEMBER, Rule(("topology_description",), lambda _: True)],
    ApiKey.DESCRIBE_GROUPS: [Each(DESCRIBE, GROUP, "groups"), group_operations],
    ApiKey.LIST_GROUPS: [Shown(GROUP, "groups/group_id", unless=DESCRIBE)],
    ApiKey.DELETE_GROUPS: [Each(DELETE, GROUP, "groups_names")],
    ApiKey.OFFSET_COMMIT: [_GROUP_MEMBER, UsualTopics(READ, "topics/name")],
    ApiKey.OFFSET_FETCH: [offset_fetch],
    ApiKey.OFFSET_DELETE: [Whole(DELETE, GROUP, "group_id"), Each(READ, TOPIC, "topics/name", always=True)],
    ApiKey.SHARE_GROUP_HEARTBEAT: [_GROUP_MEMBER, consumer_group_heartbeat],
    ApiKey.SHARE_GROUP_DESCRIBE: [Each(DESCRIBE, GROUP, "group_ids"), group_operations, share_group_describe],
    ApiKey.DESCRIBE_SHARE_GROUP_OFFSETS: [describe_share_group_offsets],
    ApiKey.ALTER_SHARE_GROUP_OFFSETS: [_GROUP_MEMBER, Each(READ, TOPIC, "topics/topic_name", always=True)],
    ApiKey.DELETE_SHARE_GROUP_OFFSETS: [
        Whole(DELETE, GROUP, "group_id"),
        Each(READ, TOPIC, "topics/topic_name", always=True),
    ],
    # Transactions
    ApiKey.INIT_PRODUCER_ID: [init_producer_id],
    ApiKey.ADD_PARTITIONS_TO_TXN: [add_partitions_to_txn],
    ApiKey.ADD_OFFSETS_TO_TXN: [_TRANSACTION, _GROUP_MEMBER],
    ApiKey.TXN_OFFSET_COMMIT: [_TRANSACTION, _GROUP_MEMBER, Topics(READ, "topics/name")],
    ApiKey.END_TXN: [_TRANSACTION],
    ApiKey.WRITE_TXN_MARKERS: [Whole(CLUSTER_ACTION, unless=ALTER)],
    ApiKey.DESCRIBE_TRANSACTIONS: [
        Each(DESCRIBE, TRANSACTIONAL_ID, "transactional_ids"),
        Shown(TOPIC, "transaction_states/topics/topic"),
    ],
    ApiKey.LIST_TRANSACTIONS: [Shown(TRANSACTIONAL_ID, "transaction_states/transactional_id")],
    ApiKey.HOLD_COMMITS: [Whole(DESCRIBE_CONFIGS), hold_commits],
    ApiKey.DESCRIBE_PRODUCERS: [Each(READ, TOPIC, "topics/name")],
    # Records for share groups
    ApiKey.SHARE_FETCH: [_GROUP_MEMBER, _TOPICS_BY_HANDLER],
    ApiKey.SHARE_ACKNOWLEDGE: [_GROUP_MEMBER, _TOPICS_BY_HANDLER],
    # Mirror links
    ApiKey.DESCRIBE_MIRROR_LINKS: [Whole(DESCRIBE)],
    ApiKey.CHECK_MIRROR_SOURCE: [Whole(ALTER)],
    ApiKey.SYNC_MIRROR_LINK: [Whole(ALTER)],
    # Repairs
    ApiKey.READ_REPLICA: [NODE],
    ApiKey.REPORT_LOST_RECORDS: [NODE],
    ApiKey.ALTER_REPAIRS: [Whole(ALTER)],
    # From brokers to share coordinators
    ApiKey.INITIALIZE_SHARE_GROUP_STATE: [NODE],
    ApiKey.READ_SHARE_GROUP_STATE: [NODE],
    ApiKey.WRITE_SHARE_GROUP_STATE: [NODE],
    ApiKey.DELETE_SHARE_GROUP_STATE: [NODE],
    ApiKey.READ_SHARE_GROUP_STATE_SUMMARY: [NODE],
}

ON_CONTROLLERS: Final[Mapping[ApiKey, Sequence[Need]]] = {
    **_ON_BOTH,
    # Topics and settings
    ApiKey.CREATE_TOPICS: [create_topics],
    ApiKey.DELETE_TOPICS: [DeleteTopics("topics/name"), DeleteTopics("topic_names")],
    ApiKey.CREATE_PARTITIONS: [Each(ALTER, TOPIC, "topics/name")],
    ApiKey.ELECT_LEADERS: [Whole(ALTER)],
    ApiKey.ALTER_PARTITION_REASSIGNMENTS: [Whole(ALTER)],
    ApiKey.LIST_PARTITION_REASSIGNMENTS: [Whole(DESCRIBE)],
    ApiKey.ALTER_CONFIGS: [Configs(ALTER_CONFIGS), dead_letter_topics],
    ApiKey.INCREMENTAL_ALTER_CONFIGS: [Configs(ALTER_CONFIGS), dead_letter_topics],
    # The cluster
    ApiKey.DESCRIBE_CLUSTER: [Whole(ALTER), describe_cluster],
    ApiKey.DESCRIBE_QUORUM: [Whole(DESCRIBE)],
    ApiKey.ADD_RAFT_VOTER: [Whole(ALTER)],
    ApiKey.REMOVE_RAFT_VOTER: [Whole(ALTER)],
    ApiKey.UPDATE_FEATURES: [Whole(ALTER)],
    ApiKey.UNREGISTER_BROKER: [Whole(ALTER)],
    ApiKey.UNREGISTER_CONTROLLER: [Whole(ALTER)],
    # Users and their permissions
    ApiKey.ALTER_USER_SCRAM_CREDENTIALS: [Whole(ALTER)],
    ApiKey.CREATE_ACLS: [Whole(ALTER)],
    ApiKey.DELETE_ACLS: [Whole(ALTER)],
    ApiKey.CREATE_DELEGATION_TOKEN: [create_delegation_token],
    ApiKey.RENEW_DELEGATION_TOKEN: [],  # the handler checks for the owner or a renewer
    ApiKey.EXPIRE_DELEGATION_TOKEN: [],
    ApiKey.ALTER_CLIENT_QUOTAS: [Whole(ALTER_CONFIGS)],
    # Mirror links
    ApiKey.ALTER_MIRROR_LINK: [Whole(ALTER)],
    ApiKey.ALTER_MIRROR_TOPICS: [Whole(ALTER)],
    ApiKey.UPDATE_MIRROR_LINK: [NODE],
    ApiKey.ALTER_MIRROR_PARTITIONS: [NODE],
    # From other nodes
    ApiKey.ENVELOPE: [NODE],
    ApiKey.BROKER_REGISTRATION: [NODE],
    ApiKey.BROKER_HEARTBEAT: [NODE],
    ApiKey.CONTROLLER_REGISTRATION: [NODE],
    ApiKey.ALTER_PARTITION: [NODE],
    ApiKey.ASSIGN_REPLICAS_TO_DIRS: [NODE],
    ApiKey.ALLOCATE_PRODUCER_IDS: [NODE],
    ApiKey.VOTE: [NODE],
    ApiKey.BEGIN_QUORUM_EPOCH: [NODE],
    ApiKey.END_QUORUM_EPOCH: [NODE],
    ApiKey.UPDATE_RAFT_VOTER: [NODE],
    ApiKey.FETCH: [NODE],
    ApiKey.FETCH_SNAPSHOT: [NODE],
}


def needs_of(key: ApiKey, node: Literal["broker", "controller"]) -> Sequence[Need]:
    """The API's needs. KeyError if it has no line."""
    if node == "controller":
        return ON_CONTROLLERS[key]
    return [_BY_CONTROLLER] if APIS[key].broker == "forward" else ON_BROKERS[key]
