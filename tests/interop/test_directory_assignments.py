"""AssignReplicasToDirs, asked of a controller of Apache Kafka and of ours by a broker that exists in name only."""

from __future__ import annotations

from typing import Any

import pytest

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from barnabas.protocol.messages.assign_replicas_to_dirs import (
    AssignReplicasToDirsRequest,
    AssignReplicasToDirsResponse,
)
from barnabas.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from barnabas.protocol.messages.broker_registration import BrokerRegistrationRequest, BrokerRegistrationResponse
from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from barnabas.testing import cluster
from tests.support.clusters.wire import Wire
from tests.support.kafka import apache_kafka
from tests.support.waiting import eventually

BROKER = 9
FIRST, SECOND, UNKNOWN = b"f" * 16, b"s" * 16, b"u" * 16
MIGRATING, UNASSIGNED, LOST = (number.to_bytes(16, "big") for number in range(3))
DIRECTORIES = {"first": FIRST, "unassigned": UNASSIGNED, "migrating": MIGRATING, "unknown": UNKNOWN, "lost": LOST}
"""Where a partition's replica is said to be; each partition has one of these."""
SESSION = {"broker.session.timeout.ms": "120000"}
"""It sends one heartbeat only."""


def register(controller: Wire, cluster_id: str) -> int:
    """The broker's epoch, once it is not fenced."""
    versions = ApiVersionsRequest(client_software_name="test", client_software_version="1")
    levels = controller.ask(versions, 4, ApiVersionsResponse).finalized_features
    registration = BrokerRegistrationRequest(
        broker_id=BROKER,
        cluster_id=cluster_id,
        incarnation_id=b"i" * 16,
        listeners=[BrokerRegistrationRequest.Listener(name="PLAINTEXT", host="localhost", port=1)],
        features=[
            BrokerRegistrationRequest.Feature(
                name=level.name, min_supported_version=0, max_supported_version=level.max_version_level
            )
            for level in levels
        ],
        log_dirs=[FIRST, SECOND],
    )
    registered = controller.ask(registration, 3, BrokerRegistrationResponse)
    assert registered.error_code == ErrorCode.NONE
    heartbeat = BrokerHeartbeatRequest(
        broker_id=BROKER, broker_epoch=registered.broker_epoch, current_metadata_offset=1 << 40
    )
    assert not controller.ask(heartbeat, 1, BrokerHeartbeatResponse).is_fenced
    return registered.broker_epoch


def create_topic(broker: Wire, name: str, *replicas: list[int]) -> bytes:
    assignment = CreateTopicsRequest.CreatableReplicaAssignment
    wanted = CreateTopicsRequest.CreatableTopic(
        name=name,
        num_partitions=-1,
        replication_factor=-1,
        assignments=[assignment(partition_index=index, broker_ids=ids) for index, ids in enumerate(replicas)],
    )
    created = broker.ask(CreateTopicsRequest(topics=[wanted], timeout_ms=10_000), 7, CreateTopicsResponse).topics[0]
    assert created.error_code == ErrorCode.NONE, created
    return created.topic_id


def assignments(broker_epoch: int, *replicas: tuple[bytes, bytes, int]) -> AssignReplicasToDirsRequest:
    """Directory, topic and partition of each."""
    request = AssignReplicasToDirsRequest
    return request(
        broker_id=BROKER,
        broker_epoch=broker_epoch,
        directories=[
            request.DirectoryData(
                id=directory,
                topics=[request.TopicData(topic_id=topic, partitions=[request.PartitionData(partition_index=index)])],
            )
            for directory, topic, index in replicas
        ],
    )


def describe(broker: Wire, name: str) -> MetadataResponse.MetadataResponseTopic:
    request = MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=name)], allow_auto_topic_creation=False)
    return broker.ask(request, 12, MetadataResponse).topics[0]


def leaders(broker: Wire, name: str) -> list[int]:
    """Of the partitions, in order, as soon as the broker knows all that the controller has decided until now."""
    create_topic(broker, "latest", [1])
    eventually(lambda: not describe(broker, "latest").error_code, "the broker knows the latest topic")
    partitions = sorted(describe(broker, name).partitions, key=lambda each: each.partition_index)
    return [each.leader_id for each in partitions]


def converse(controller_address: str, bootstrap: str) -> dict[str, Any]:
    """What is answered, and who leads then."""
    with Wire(controller_address) as controller, Wire(bootstrap.split(",")[0]) as broker:
        cluster_id = broker.ask(MetadataRequest(topics=[]), 12, MetadataResponse).cluster_id
        assert cluster_id is not None
        epoch = register(controller, cluster_id)
        shared = create_topic(broker, "shared", *[[BROKER, 1] for _ in DIRECTORIES])
        foreign = create_topic(broker, "foreign", [1])
        wanted = [(directory, shared, index) for index, directory in enumerate(DIRECTORIES.values())]
        wrong = [(FIRST, shared, 77), (FIRST, foreign, 0), (FIRST, b"?" * 16, 0)]
        answer = controller.ask(assignments(epoch, *wanted, *wrong), 0, AssignReplicasToDirsResponse)
        stale = controller.ask(assignments(epoch + 1, wanted[0]), 0, AssignReplicasToDirsResponse)
        return {
            "error": answer.error_code,
            "directories": [directory.id for directory in answer.directories],
            "partitions": [
                (topic.topic_id in (shared, foreign), partition.partition_index, partition.error_code)
                for directory in answer.directories
                for topic in directory.topics
                for partition in topic.partitions
            ],
            "stale": (stale.error_code, len(stale.directories)),
            "leaders": dict(zip(DIRECTORIES, leaders(broker, "shared"), strict=True)),
        }


@pytest.mark.costly
def test_both_answer_alike() -> None:
    if (missing := apache_kafka.missing()) is not None:
        pytest.skip(missing)
    with cluster(settings=SESSION) as ours:
        found = converse(ours.controllers[0].listener, ours.bootstrap)
    overrides = tuple(f"{name}={value}" for name, value in SESSION.items())
    with apache_kafka.apache_kafka(brokers=1, controllers=1, overrides=overrides) as theirs:
        assert converse(theirs.layout.of("controller")[0].listener, theirs.bootstrap) == found
