"""AlterClientQuotas: each entity's quotas are all changed or none."""

from __future__ import annotations

from math import inf, nan

import pytest

from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_client_quotas import AlterClientQuotasRequest as Request
from barnabas.protocol.messages.create_partitions import CreatePartitionsRequest
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from tests.support.nodes.controller_harness import ControllerHarness

Names = dict[str, str | None]
ALICE: Names = {"user": "alice"}


@pytest.fixture
def cluster() -> ControllerHarness:
    return ControllerHarness()


def entry(names: Names, **limits: float | None) -> Request.EntryData:
    return Request.EntryData(
        entity=[Request.EntityData(entity_type=kind, entity_name=name) for kind, name in names.items()],
        ops=[Request.OpData(key=key, value=value or 0.0, remove=value is None) for key, value in limits.items()],
    )


def alter(cluster: ControllerHarness, *entries: Request.EntryData, validate_only: bool = False) -> list[int]:
    response = cluster.request(Request(entries=entries, validate_only=validate_only))
    return [each.error_code for each in response.entries]


def test_quotas_come_and_go(cluster: ControllerHarness) -> None:
    both: Names = {"user": None, "client-id": "app"}
    given = entry(ALICE, producer_byte_rate=10.0, request_percentage=0.5), entry(both, consumer_byte_rate=1.0)
    assert alter(cluster, *given, validate_only=True) == [0, 0]
    assert not cluster.image.quotas.limits
    assert alter(cluster, *given) == [0, 0]
    found = {entity: dict(limits) for entity, limits in cluster.image.quotas.limits.items()}
    assert found == {
        (("user", "alice"),): {"producer_byte_rate": 10.0, "request_percentage": 0.5},
        (("client-id", "app"), ("user", None)): {"consumer_byte_rate": 1.0},
    }

    delta = MetadataDelta(EMPTY_IMAGE)
    for record in cluster.image.records():
        delta.replay(record)
    assert delta.apply(1, 1).quotas == cluster.image.quotas

    count = len(cluster.log.records)
    assert alter(cluster, *given, entry({"user": "bob"}, producer_byte_rate=None)) == [0, 0, 0]
    assert len(cluster.log.records) == count, "nothing has changed"
    gone = entry(ALICE, producer_byte_rate=None, request_percentage=None), entry(both, consumer_byte_rate=None)
    assert alter(cluster, *gone) == [0, 0]
    assert not cluster.image.quotas.limits


@pytest.mark.parametrize(
    ("names", "limits"),
    [
        ({}, {"producer_byte_rate": 1.0}),
        ({"user": ""}, {"producer_byte_rate": 1.0}),
        ({"group": "g"}, {"producer_byte_rate": 1.0}),
        ({"ip": "10.0.0.1", "user": "alice"}, {"connection_creation_rate": 1.0}),
        ({"ip": "not an address"}, {"connection_creation_rate": 1.0}),
        ({"ip": "::1"}, {"producer_byte_rate": 1.0}),
        (ALICE, {"connection_creation_rate": 1.0}),
        (ALICE, {"producer_byte_rate": 0.0}),
        (ALICE, {"producer_byte_rate": 1.5}),
        (ALICE, {"producer_byte_rate": 1e30}),
        (ALICE, {"request_percentage": inf}),
        (ALICE, {"request_percentage": nan}),
        (ALICE, {"request_percentage": 1.0, "consumer_byte_rate": -1.0}),
    ],
)
def test_what_makes_no_sense_is_refused(cluster: ControllerHarness, names: Names, limits: dict[str, float]) -> None:
    assert alter(cluster, entry(names, **limits), entry({"ip": None}, connection_creation_rate=1.0)) == [
        ErrorCode.INVALID_REQUEST,
        0,
    ]
    assert list(cluster.image.quotas.limits) == [(("ip", None),)]


def test_of_two_changes_the_first_counts(cluster: ControllerHarness) -> None:
    once, again = entry(ALICE, producer_byte_rate=1.0), entry(ALICE, producer_byte_rate=2.0)
    assert alter(cluster, once, again) == [ErrorCode.INVALID_REQUEST]
    assert dict(cluster.image.quotas.of((("user", "alice"),))) == {"producer_byte_rate": 1.0}
    twice = entry({"user": "bob"}, producer_byte_rate=1.0)
    twice.ops *= 2
    assert alter(cluster, twice) == [ErrorCode.INVALID_REQUEST]


def limited_cluster() -> ControllerHarness:
    """The client may create two partitions a second, and 22 at once."""
    cluster = ControllerHarness()
    cluster.register(1)
    cluster.heartbeat(1)
    assert alter(cluster, entry({"user": "u"}, controller_mutation_rate=2.0)) == [0]
    return cluster


def create(cluster: ControllerHarness, *counts: int, version: int = 7) -> list[int]:
    topics = [
        CreateTopicsRequest.CreatableTopic(name=f"{cluster.now:g}-{place}", num_partitions=count, replication_factor=1)
        for place, count in enumerate(counts)
    ]
    return [topic.error_code for topic in cluster.request(CreateTopicsRequest(topics=topics), version).topics]


def test_who_creates_too_many_partitions_must_pause() -> None:
    cluster = limited_cluster()
    assert create(cluster, 20, 10, 1) == [0, 0, ErrorCode.THROTTLING_QUOTA_EXCEEDED]
    assert cluster.mutations.pause == 4
    cluster.now += 3.5
    more = CreatePartitionsRequest.CreatePartitionsTopic(name="100-0", count=21, assignments=None)
    assert cluster.request(CreatePartitionsRequest(topics=[more])).results[0].error_code == (
        ErrorCode.THROTTLING_QUOTA_EXCEEDED
    )
    gone = DeleteTopicsRequest.DeleteTopicState(name="100-0")
    [refused] = cluster.request(DeleteTopicsRequest(topics=[gone])).responses
    assert refused.error_code == ErrorCode.THROTTLING_QUOTA_EXCEEDED
    cluster.now += 0.5
    [deleted] = cluster.request(DeleteTopicsRequest(topics=[gone])).responses
    assert deleted.error_code == 0
    assert create(cluster, 1) == [ErrorCode.THROTTLING_QUOTA_EXCEEDED]


def test_clients_that_do_not_know_the_error_only_pause() -> None:
    cluster = limited_cluster()
    assert create(cluster, 22, 10, version=5) == [0, 0]
    assert cluster.mutations.pause == 5


def test_the_largest_long_is_a_legal_rate(cluster: ControllerHarness) -> None:
    """Java's programs write it for no limit."""
    largest = float(2**63 - 1)
    assert alter(cluster, entry(ALICE, producer_byte_rate=largest, consumer_byte_rate=largest)) == [0]
