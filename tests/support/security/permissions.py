"""What each API needs, as Apache Kafka's documentation has it, and requests for all of them.

Requests and answers are made of their schemas: every text is "x", and every list has one item.
"""

from __future__ import annotations

from typing import Any

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages import request_class
from barnabas.protocol.records.builder import build_batch

ID = b"topic x.........."[:16]
NODE = "CLUSTER_ACTION CLUSTER"
NEEDED = {
    "broker": {
        "PRODUCE": "WRITE TRANSACTIONAL_ID, WRITE TOPIC",
        "FETCH": NODE,
        "LIST_OFFSETS": "DESCRIBE TOPIC",
        "OFFSET_FOR_LEADER_EPOCH": "DESCRIBE TOPIC or CLUSTER_ACTION CLUSTER",
        "DELETE_RECORDS": "DELETE TOPIC",
        "METADATA": "DESCRIBE TOPIC",
        "DESCRIBE_CLUSTER": "",
        "DESCRIBE_TOPIC_PARTITIONS": "DESCRIBE TOPIC",
        "DESCRIBE_LOG_DIRS": "DESCRIBE CLUSTER",
        "ALTER_REPLICA_LOG_DIRS": "ALTER CLUSTER",
        "INCREMENTAL_ALTER_CONFIGS": "ALTER_CONFIGS CLUSTER",
        "DESCRIBE_CONFIGS": "DESCRIBE_CONFIGS CLUSTER",
        "LIST_CONFIG_RESOURCES": "DESCRIBE_CONFIGS CLUSTER",
        "GET_TELEMETRY_SUBSCRIPTIONS": "",
        "PUSH_TELEMETRY": "",
        "DESCRIBE_USER_SCRAM_CREDENTIALS": "DESCRIBE CLUSTER",
        "DESCRIBE_ACLS": "DESCRIBE CLUSTER",
        "DESCRIBE_DELEGATION_TOKEN": "DESCRIBE DELEGATION_TOKEN or DESCRIBE_TOKENS USER",
        "DESCRIBE_CLIENT_QUOTAS": "DESCRIBE_CONFIGS CLUSTER",
        "FIND_COORDINATOR": "DESCRIBE GROUP",
        "JOIN_GROUP": "READ GROUP",
        "SYNC_GROUP": "READ GROUP",
        "HEARTBEAT": "READ GROUP",
        "LEAVE_GROUP": "READ GROUP",
        "CONSUMER_GROUP_HEARTBEAT": "READ GROUP, DESCRIBE TOPIC",
        "CONSUMER_GROUP_DESCRIBE": "DESCRIBE GROUP, DESCRIBE TOPIC",
        "STREAMS_GROUP_HEARTBEAT": "READ GROUP, DESCRIBE TOPIC",
        "STREAMS_GROUP_DESCRIBE": "DESCRIBE GROUP, DESCRIBE TOPIC",
        "STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE": "READ GROUP",
        "DESCRIBE_GROUPS": "DESCRIBE GROUP",
        "LIST_GROUPS": "DESCRIBE CLUSTER or DESCRIBE GROUP",
        "DELETE_GROUPS": "DELETE GROUP",
        "OFFSET_COMMIT": "READ GROUP, READ TOPIC",
        "OFFSET_FETCH": "DESCRIBE GROUP, DESCRIBE TOPIC",
        "OFFSET_DELETE": "DELETE GROUP, READ TOPIC",
        "SHARE_GROUP_HEARTBEAT": "READ GROUP, DESCRIBE TOPIC",
        "SHARE_GROUP_DESCRIBE": "DESCRIBE GROUP, DESCRIBE TOPIC",
        "DESCRIBE_SHARE_GROUP_OFFSETS": "DESCRIBE GROUP, DESCRIBE TOPIC",
        "ALTER_SHARE_GROUP_OFFSETS": "READ GROUP, READ TOPIC",
        "DELETE_SHARE_GROUP_OFFSETS": "DELETE GROUP, READ TOPIC",
        "INIT_PRODUCER_ID": "WRITE TRANSACTIONAL_ID",
        "ADD_PARTITIONS_TO_TXN": NODE,
        "ADD_OFFSETS_TO_TXN": "WRITE TRANSACTIONAL_ID, READ GROUP",
        "TXN_OFFSET_COMMIT": "WRITE TRANSACTIONAL_ID, READ GROUP, READ TOPIC",
        "END_TXN": "WRITE TRANSACTIONAL_ID",
        "WRITE_TXN_MARKERS": "CLUSTER_ACTION CLUSTER or ALTER CLUSTER",
        "DESCRIBE_TRANSACTIONS": "DESCRIBE TRANSACTIONAL_ID, DESCRIBE TOPIC",
        "LIST_TRANSACTIONS": "DESCRIBE TRANSACTIONAL_ID",
        "HOLD_COMMITS": "DESCRIBE_CONFIGS CLUSTER, READ TOPIC __transaction_state",
        "DESCRIBE_PRODUCERS": "READ TOPIC",
        "SHARE_FETCH": "READ GROUP",
        "SHARE_ACKNOWLEDGE": "READ GROUP",
        "DESCRIBE_MIRROR_LINKS": "DESCRIBE CLUSTER",
        "CHECK_MIRROR_SOURCE": "ALTER CLUSTER",
        "SYNC_MIRROR_LINK": "ALTER CLUSTER",
        "READ_REPLICA": NODE,
        "REPORT_LOST_RECORDS": NODE,
        "ALTER_REPAIRS": "ALTER CLUSTER",
        "INITIALIZE_SHARE_GROUP_STATE": NODE,
        "READ_SHARE_GROUP_STATE": NODE,
        "WRITE_SHARE_GROUP_STATE": NODE,
        "DELETE_SHARE_GROUP_STATE": NODE,
        "READ_SHARE_GROUP_STATE_SUMMARY": NODE,
    },
    "controller": {
        "CREATE_TOPICS": "CREATE CLUSTER or CREATE TOPIC",
        "DELETE_TOPICS": "DELETE CLUSTER or DELETE TOPIC",
        "CREATE_PARTITIONS": "ALTER TOPIC",
        "ELECT_LEADERS": "ALTER CLUSTER",
        "ALTER_PARTITION_REASSIGNMENTS": "ALTER CLUSTER",
        "LIST_PARTITION_REASSIGNMENTS": "DESCRIBE CLUSTER",
        "ALTER_CONFIGS": "ALTER_CONFIGS CLUSTER",
        "INCREMENTAL_ALTER_CONFIGS": "ALTER_CONFIGS CLUSTER",
        "DESCRIBE_CONFIGS": "DESCRIBE_CONFIGS CLUSTER",
        "DESCRIBE_USER_SCRAM_CREDENTIALS": "DESCRIBE CLUSTER",
        "DESCRIBE_DELEGATION_TOKEN": "DESCRIBE DELEGATION_TOKEN or DESCRIBE_TOKENS USER",
        "DESCRIBE_CLUSTER": "ALTER CLUSTER",
        "DESCRIBE_QUORUM": "DESCRIBE CLUSTER",
        "UPDATE_FEATURES": "ALTER CLUSTER",
        "UNREGISTER_BROKER": "ALTER CLUSTER",
        "UNREGISTER_CONTROLLER": "ALTER CLUSTER",
        "ADD_RAFT_VOTER": "ALTER CLUSTER",
        "REMOVE_RAFT_VOTER": "ALTER CLUSTER",
        "ALTER_USER_SCRAM_CREDENTIALS": "ALTER CLUSTER",
        "DESCRIBE_ACLS": "DESCRIBE CLUSTER",
        "CREATE_ACLS": "ALTER CLUSTER",
        "DELETE_ACLS": "ALTER CLUSTER",
        "ALTER_CLIENT_QUOTAS": "ALTER_CONFIGS CLUSTER",
        "CREATE_DELEGATION_TOKEN": "CREATE_TOKENS USER",
        "RENEW_DELEGATION_TOKEN": "",
        "EXPIRE_DELEGATION_TOKEN": "",
        "ALTER_MIRROR_LINK": "ALTER CLUSTER",
        "ALTER_MIRROR_TOPICS": "ALTER CLUSTER",
        "UPDATE_MIRROR_LINK": NODE,
        "ALTER_MIRROR_PARTITIONS": NODE,
        "ENVELOPE": NODE,
        "BROKER_REGISTRATION": NODE,
        "BROKER_HEARTBEAT": NODE,
        "CONTROLLER_REGISTRATION": NODE,
        "ALTER_PARTITION": NODE,
        "ASSIGN_REPLICAS_TO_DIRS": NODE,
        "ALLOCATE_PRODUCER_IDS": NODE,
        "VOTE": NODE,
        "BEGIN_QUORUM_EPOCH": NODE,
        "END_QUORUM_EPOCH": NODE,
        "UPDATE_RAFT_VOTER": NODE,
        "FETCH": NODE,
        "FETCH_SNAPSHOT": NODE,
    },
}


_VALUES = {
    "resource_type": 8,
    "resource_pattern_type": 3,
    "operation": 3,
    "permission_type": 3,
    "resource_type_filter": 1,
    "pattern_type_filter": 1,
    "acks": 1,
    "timeout_ms": 10_000,
    "replica_id": 1,
    "error_message": None,
    "include_topic_authorized_operations": True,
    "include_cluster_authorized_operations": True,
    "include_authorized_operations": True,
}
"""All other numbers have their defaults."""


def requirements(node: str, key: ApiKey) -> list[list[str]]:
    """The permissions that are needed together. Each has its alternatives."""
    return [each.split(" or ") for each in NEEDED[node][key.name].split(", ") if each]


def sample(key: ApiKey, version: int, topic_id: bytes = ID) -> Any:
    """A request with everything in it."""
    cls = request_class(key)
    request = filled(cls(), cls, version, topic_id)
    if key is ApiKey.DELETE_TOPICS:
        for topic in request.topics:
            topic.name = None  # only one of name and id is legal
    if key is ApiKey.ALTER_USER_SCRAM_CREDENTIALS:
        request.deletions = []  # each user may be changed once
    return request


def transactional_batch() -> bytes:
    return bytes(build_batch([(0, b"k", b"v")], producer_id=1, producer_epoch=0, base_sequence=0, transactional=True))


def filled(struct: Any, root: Any, version: int, topic_id: bytes = ID) -> Any:
    """Every field of the version has a value. Numbers keep their defaults, and error codes are 0."""
    for name, kind, (first, last), *_ in struct.FIELDS:
        if first <= version <= last:
            item = value(kind.removeprefix("[]"), name, root, version, topic_id)
            if item is not None:
                setattr(struct, name, [item] if kind.startswith("[]") else item)
    return struct


def value(kind: str, name: str, root: Any, version: int, topic_id: bytes) -> Any:
    if hasattr(root, kind):
        return filled(getattr(root, kind)(), root, version, topic_id)
    if name in _VALUES:
        return _VALUES[name]
    if kind in ("records", "nullable_records"):
        return memoryview(transactional_batch())
    return {"string": "x", "uuid": topic_id}.get(kind) or (0 if name in ("partitions", "partition_indexes") else None)
