"""IncrementalAlterConfigs, AlterConfigs, UpdateFeatures and AllocateProducerIds."""

from __future__ import annotations

import dataclasses
import random
from typing import Any

import msgspec
import pytest

from barnabas.controller.config import ControllerConfig
from barnabas.controller.controller import Controller
from barnabas.controller.features import handle_update_features
from barnabas.controller.producer_ids import handle_allocate_producer_ids
from barnabas.controller.settings import controller_config
from barnabas.controller.state.context import RequestContext
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import ProducerIdsImage
from barnabas.metadata.records import (
    ConfigRecord,
    FeatureLevelRecord,
    FeatureRange,
    MetadataRecord,
    ResourceType,
    TopicRecord,
)
from barnabas.metadata.topic_configs import effective_value
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.allocate_producer_ids import AllocateProducerIdsRequest
from barnabas.protocol.messages.alter_configs import AlterConfigsRequest
from barnabas.protocol.messages.controller_registration import ControllerRegistrationRequest
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.protocol.messages.update_features import UpdateFeaturesRequest
from barnabas.runtime.settings.settings import Settings
from tests.support.nodes.controller_harness import ControllerHarness

TOPIC, BROKER = int(ResourceType.TOPIC), int(ResourceType.BROKER)
SET, DELETE, APPEND, SUBTRACT = range(4)

Resource = IncrementalAlterConfigsRequest.AlterConfigsResource
Config = IncrementalAlterConfigsRequest.AlterableConfig

CONTEXT = RequestContext(version=1, now=0.0)


@pytest.fixture
def cluster() -> ControllerHarness:
    harness = ControllerHarness()
    harness.start(1, 2, 3)
    harness.create("t", [1, 2, 3])
    return harness


def alter(cluster: ControllerHarness, *changes: tuple[str, int, str | None], **fields: Any) -> tuple[int, str | None]:
    fields.setdefault("kind", TOPIC)
    fields.setdefault("name", "t")
    configs = [Config(name=name, config_operation=operation, value=value) for name, operation, value in changes]
    resource = Resource(resource_type=fields.pop("kind"), resource_name=fields.pop("name"), configs=configs)
    result = cluster.request(IncrementalAlterConfigsRequest(resources=[resource], **fields)).responses[0]
    return result.error_code, result.error_message


def replace(cluster: ControllerHarness, **configs: str | None) -> tuple[int, str | None]:
    resource = AlterConfigsRequest.AlterConfigsResource(
        resource_type=TOPIC,
        resource_name="t",
        configs=[AlterConfigsRequest.AlterableConfig(name=name, value=value) for name, value in configs.items()],
    )
    result = cluster.request(AlterConfigsRequest(resources=[resource])).responses[0]
    return result.error_code, result.error_message


def of_topic(cluster: ControllerHarness) -> dict[str, str]:
    return dict(cluster.image.configs.of_topic("t"))


def test_keys_are_set_and_deleted(cluster: ControllerHarness) -> None:
    assert alter(cluster, ("retention.ms", SET, "5"), ("retention.bytes", SET, "6")) == (0, None)
    assert of_topic(cluster) == {"retention.ms": "5", "retention.bytes": "6"}
    assert alter(cluster, ("retention.ms", DELETE, None)) == (0, None)
    assert of_topic(cluster) == {"retention.bytes": "6"}


def test_lists_are_appended_to_and_subtracted_from(cluster: ControllerHarness) -> None:
    assert alter(cluster, ("cleanup.policy", APPEND, "compact")) == (0, None)
    assert of_topic(cluster) == {"cleanup.policy": "delete,compact"}
    assert alter(cluster, ("cleanup.policy", APPEND, "compact")) == (0, None)
    assert alter(cluster, ("cleanup.policy", SUBTRACT, "delete,compact")) == (0, None)
    assert of_topic(cluster) == {"cleanup.policy": ""}
    assert alter(cluster, ("retention.ms", APPEND, "5")) == (
        ErrorCode.INVALID_CONFIG,
        "Can't APPEND to key retention.ms because its type is not LIST.",
    )


def test_deleting_a_key_that_nobody_knows_is_nothing(cluster: ControllerHarness) -> None:
    assert alter(cluster, ("nonsense", DELETE, None)) == (0, None)


def test_a_resource_changes_wholly_or_not_at_all(cluster: ControllerHarness) -> None:
    code, message = alter(cluster, ("retention.ms", SET, "5"), ("nonsense", SET, "5"))
    assert (code, message) == (ErrorCode.INVALID_CONFIG, "Unknown topic config name: nonsense")
    assert of_topic(cluster) == {}


def test_an_unchanged_value_writes_nothing_for_a_topic_and_something_for_a_broker(cluster: ControllerHarness) -> None:
    alter(cluster, ("retention.ms", SET, "5"))
    before = len(cluster.log.records)
    alter(cluster, ("retention.ms", SET, "5"))
    assert len(cluster.log.records) == before
    for _ in range(2):
        alter(cluster, ("log.cleaner.threads", SET, "2"), kind=BROKER, name="1")
    assert len(cluster.log.records) == before + 2


def test_validate_only_changes_nothing(cluster: ControllerHarness) -> None:
    assert alter(cluster, ("retention.ms", SET, "5"), validate_only=True) == (0, None)
    assert of_topic(cluster) == {}


@pytest.mark.parametrize(
    ("kind", "name", "code"),
    [
        (TOPIC, "unknown", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        (TOPIC, "", ErrorCode.INVALID_REQUEST),
        (TOPIC, "a/b", ErrorCode.INVALID_TOPIC_EXCEPTION),
        (BROKER, "9", ErrorCode.BROKER_ID_NOT_REGISTERED),
        (BROKER, "x", ErrorCode.INVALID_REQUEST),
        (BROKER, "-1", ErrorCode.INVALID_REQUEST),
        (int(ResourceType.GROUP), "", ErrorCode.INVALID_REQUEST),
        (int(ResourceType.CLIENT_METRICS), "", ErrorCode.INVALID_REQUEST),
        (99, "x", ErrorCode.UNSUPPORTED_VERSION),
    ],
)
def test_the_resource_must_exist(cluster: ControllerHarness, kind: int, name: str, code: ErrorCode) -> None:
    assert alter(cluster, ("retention.ms", DELETE, None), kind=kind, name=name)[0] == code


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ([("retention.ms", SET, None)], ErrorCode.INVALID_REQUEST),
        ([("retention.ms", SET, "1"), ("retention.ms", SET, "2")], ErrorCode.INVALID_REQUEST),
        ([("retention.ms", 9, "1")], ErrorCode.INVALID_REQUEST),
        ([("retention.ms", SET, "x")], ErrorCode.INVALID_CONFIG),
    ],
)
def test_changes_that_are_refused(
    cluster: ControllerHarness, changes: list[tuple[str, int, str | None]], code: ErrorCode
) -> None:
    assert alter(cluster, *changes)[0] == code
    assert of_topic(cluster) == {}


def test_a_resource_twice_in_a_request_fails(cluster: ControllerHarness) -> None:
    resource = Resource(resource_type=TOPIC, resource_name="t", configs=[Config(name="retention.ms", value="5")])
    response = cluster.request(IncrementalAlterConfigsRequest(resources=[resource, resource]))
    assert {result.error_code for result in response.responses} == {ErrorCode.INVALID_REQUEST}
    assert of_topic(cluster) == {}


def test_the_older_request_replaces_everything(cluster: ControllerHarness) -> None:
    alter(cluster, ("retention.ms", SET, "5"))
    assert replace(cluster, **{"retention.bytes": "6"}) == (0, None)
    assert of_topic(cluster) == {"retention.bytes": "6"}
    assert replace(cluster, **{"retention.bytes": None})[0] == ErrorCode.INVALID_REQUEST
    assert replace(cluster) == (0, None)
    assert of_topic(cluster) == {}


def test_values_of_brokers_are_checked(cluster: ControllerHarness) -> None:
    assert alter(cluster, ("log.cleaner.threads", SET, "many"), kind=BROKER, name="")[0] == ErrorCode.INVALID_CONFIG
    assert alter(cluster, ("log.retention.ms", SET, "5"), kind=BROKER, name="") == (0, None)
    result = cluster.create("u", [1]).topics[0]
    assert {config.name: config.value for config in result.configs}["retention.ms"] == "5"


def test_a_list_may_end_with_a_comma(cluster):
    assert alter(cluster, ("log.cleanup.policy", SET, "compact,"), kind=BROKER, name="")[0] == 0
    assert effective_value("cleanup.policy", {}, cluster.controller.state.broker_configs()) == ["compact"]


# -- min.insync.replicas and eligible leader replicas -----------------------------------------------------------------


def test_min_isr_is_one_for_all_brokers(cluster: ControllerHarness) -> None:
    name = "min.insync.replicas"
    assert dict(cluster.image.configs.of_all_brokers()) == {}
    assert alter(cluster, (name, SET, "2"), kind=BROKER, name="1")[1] == (
        "Broker-level min.insync.replicas cannot be altered while ELR is enabled."
    )
    assert alter(cluster, (name, SET, "2"), kind=BROKER, name="") == (0, None)
    assert alter(cluster, (name, DELETE, None), kind=BROKER, name="") == (0, None)


@pytest.mark.parametrize(("kind", "name"), [(TOPIC, "t"), (BROKER, "")])
def test_a_lower_min_isr_ends_the_eligibility_of_replicas_that_may_now_miss_records(
    cluster: ControllerHarness, kind: int, name: str
) -> None:
    alter(cluster, ("min.insync.replicas", SET, "2"), kind=kind, name=name)
    cluster.alter_isr("t", 0, 1, 2)
    cluster.alter_isr("t", 0, 1)
    assert cluster.partition().elr == (2,)
    alter(cluster, ("min.insync.replicas", SET, "1"), kind=kind, name=name)
    assert (cluster.partition().isr, cluster.partition().elr) == ((1,), ())
    cluster.check()


def test_min_isr_counts_no_more_than_there_are_replicas(cluster: ControllerHarness) -> None:
    cluster.create("two", [1, 2], min_insync_replicas="3")
    cluster.alter_isr("two", 0, 1)
    assert cluster.partition("two").elr == (2,)
    cluster.alter_isr("two", 0, 1, 2)
    assert cluster.partition("two").elr == ()


# -- features and producer ids ----------------------------------------------------------------------------------------


def test_a_new_cluster_starts_with_its_levels_once(cluster: ControllerHarness) -> None:
    assert cluster.image.features.finalized == {
        "metadata.version": 33,
        "eligible.leader.replicas.version": 1,
        "group.version": 1,
        "transaction.version": 2,
        "share.version": 2,
        "streams.version": 1,
        "barnabas.version": 2,
        "kraft.version": 1,
    }
    before = len(cluster.log.records)
    cluster.fail_over()
    assert len(cluster.log.records) == before


@pytest.mark.parametrize(
    ("feature", "level", "kind", "message"),
    [
        ("metadata.version", 34, 1, "only supports versions 30-33"),
        ("metadata.version", 29, 2, "only supports versions 30-33"),
        ("metadata.version", 30, 1, "Can't downgrade the version of this feature without"),
        ("metadata.version", 30, 2, "Refusing to perform the requested downgrade"),
        ("metadata.version", 30, 9, "does not support the given upgrade type"),
        ("metadata.version", -1, 1, "cannot be less than 0"),
        ("eligible.leader.replicas.version", 0, 1, "Can't downgrade the version of this feature without"),
        ("share.version", 3, 1, "only supports versions 0-2"),
        ("no.such.feature", 1, 1, "does not support this feature"),
        ("no.such.feature", 0, 1, "There is no such feature"),
    ],
)
def test_levels_that_are_refused(cluster: ControllerHarness, feature: str, level: int, kind: int, message: str) -> None:
    update = UpdateFeaturesRequest.FeatureUpdateKey(feature=feature, max_version_level=level, upgrade_type=kind)
    with pytest.raises(WireError) as raised:
        cluster.request(UpdateFeaturesRequest(feature_updates=[update]))
    assert raised.value.code == ErrorCode.INVALID_UPDATE_VERSION
    assert message in str(raised.value.message)


def test_an_older_cluster_is_raised_to_the_newest_level(cluster: ControllerHarness) -> None:
    """Once no node is left that only knows the level before."""
    state = cluster.controller.state
    delta = MetadataDelta(state.image)
    delta.replay(FeatureLevelRecord(name="metadata.version", feature_level=30))
    state.image = delta.apply(state.image.offset, state.image.epoch)
    update = UpdateFeaturesRequest.FeatureUpdateKey(feature="metadata.version", max_version_level=33)
    request = UpdateFeaturesRequest(feature_updates=[update])
    assert handle_update_features(state, request, CONTEXT).records == [
        FeatureLevelRecord(name="metadata.version", feature_level=33)
    ]
    broker = state.image.cluster.brokers[1]
    older = {
        **broker.features,
        "metadata.version": FeatureRange(name="metadata.version", min_supported=30, max_supported=30),
    }
    brokers = state.image.cluster.brokers.set(1, msgspec.structs.replace(broker, features=older))
    state.image = dataclasses.replace(
        state.image, cluster=msgspec.structs.replace(state.image.cluster, brokers=brokers)
    )
    with pytest.raises(WireError, match="Broker 1 only supports versions 30-30"):
        handle_update_features(state, request, CONTEXT)


@pytest.mark.parametrize(("name", "level"), [("share.version", 2), ("streams.version", 1), ("barnabas.version", 2)])
def test_new_features_wait_until_every_node_knows_them(cluster: ControllerHarness, name: str, level: int) -> None:
    state = cluster.controller.state
    delta = MetadataDelta(state.image)
    delta.replay(FeatureLevelRecord(name=name, feature_level=0))
    state.image = delta.apply(state.image.offset, state.image.epoch)
    update = UpdateFeaturesRequest.FeatureUpdateKey(feature=name, max_version_level=level)
    request = UpdateFeaturesRequest(feature_updates=[update])
    assert handle_update_features(state, request, CONTEXT).records == [
        FeatureLevelRecord(name=name, feature_level=level)
    ]
    broker = state.image.cluster.brokers[1]
    older = {each: levels for each, levels in broker.features.items() if each != name}
    brokers = state.image.cluster.brokers.set(1, msgspec.structs.replace(broker, features=older))
    state.image = dataclasses.replace(
        state.image, cluster=msgspec.structs.replace(state.image.cluster, brokers=brokers)
    )
    with pytest.raises(WireError, match="Broker 1 does not support this feature"):
        handle_update_features(state, request, CONTEXT)


def test_a_controllers_own_registration_may_be_of_the_release_before(cluster: ControllerHarness) -> None:
    new = ControllerRegistrationRequest
    older = new.Feature(name="metadata.version", min_supported_version=30, max_supported_version=30)
    listener = new.Listener(name="CONTROLLER", host="h", port=9)
    state = cluster.controller.state
    delta = MetadataDelta(state.image)
    delta.replay(FeatureLevelRecord(name="metadata.version", feature_level=30))
    state.image = delta.apply(state.image.offset, state.image.epoch)
    update = UpdateFeaturesRequest.FeatureUpdateKey(feature="metadata.version", max_version_level=33)
    cluster.request(new(controller_id=state.config.node_id, listeners=[listener], features=[older]))
    assert len(handle_update_features(state, UpdateFeaturesRequest(feature_updates=[update]), CONTEXT).records) == 1
    cluster.request(new(controller_id=state.config.node_id + 1, listeners=[listener], features=[older]))
    with pytest.raises(WireError, match="Controller 3001 only supports versions 30-30"):
        handle_update_features(state, UpdateFeaturesRequest(feature_updates=[update]), CONTEXT)


def test_a_level_that_is_final_already_is_no_change(cluster: ControllerHarness) -> None:
    before = len(cluster.log.records)
    update = UpdateFeaturesRequest.FeatureUpdateKey(feature="metadata.version", max_version_level=33)
    cluster.request(UpdateFeaturesRequest(feature_updates=[update]))
    assert len(cluster.log.records) == before


def test_no_producer_id_is_given_out_twice(cluster: ControllerHarness) -> None:
    def allocate(broker_id: int) -> tuple[int, int]:
        request = AllocateProducerIdsRequest(broker_id=broker_id, broker_epoch=cluster.epoch(broker_id))
        response = cluster.request(request)
        return response.producer_id_start, response.producer_id_len

    assert [allocate(1), allocate(2)] == [(0, 1000), (1000, 1000)]
    cluster.fail_over()
    assert allocate(1) == (2000, 1000)
    with pytest.raises(WireError) as raised:
        cluster.request(AllocateProducerIdsRequest(broker_id=1, broker_epoch=cluster.epoch(1) + 1))
    assert raised.value.code == ErrorCode.STALE_BROKER_EPOCH


def test_producer_ids_are_new_though_the_metadata_may_be_an_old_copy(cluster: ControllerHarness) -> None:
    """The quorum's epoch is the time in seconds where all controllers started anew."""
    state, request = (
        cluster.controller.state,
        AllocateProducerIdsRequest(broker_id=1, broker_epoch=cluster.epoch(1)),
    )
    state.image = dataclasses.replace(state.image, epoch=state.first_epoch + 60_000_000)
    first = handle_allocate_producer_ids(state, request, CONTEXT)
    assert first.reply.producer_id_start == 60_000_000 * 10_000
    state.image = dataclasses.replace(
        state.image, producer_ids=ProducerIdsImage(next_producer_id=(60_000_000 * 10_000) + 5000)
    )
    assert handle_allocate_producer_ids(state, request, CONTEXT).reply.producer_id_start == (60_000_000 * 10_000) + 5000


def test_a_new_cluster_starts_with_what_it_was_formatted_with() -> None:
    config = ControllerConfig(node_id=1, cluster_id="c", static_configs={"min.insync.replicas": "2"})
    controller = Controller(config, random.Random(1), lambda: bytes(16))
    formatted: list[MetadataRecord] = [
        FeatureLevelRecord(name="metadata.version", feature_level=30),
        TopicRecord(name="t", topic_id=b"t" * 16),
    ]
    assert controller.activate(0.0, formatted).records == [
        *formatted,
        FeatureLevelRecord(name="eligible.leader.replicas.version", feature_level=1),
        FeatureLevelRecord(name="group.version", feature_level=1),
        FeatureLevelRecord(name="transaction.version", feature_level=2),
        FeatureLevelRecord(name="share.version", feature_level=2),
        FeatureLevelRecord(name="streams.version", feature_level=1),
        FeatureLevelRecord(name="barnabas.version", feature_level=2),
        ConfigRecord(resource_type=ResourceType.BROKER, resource_name="", name="min.insync.replicas", value="2"),
    ]


def test_a_controller_lifts_a_cordon_but_only_a_broker_adds_one(cluster):
    def directly(operation, value):
        return alter(cluster, ("cordoned.log.dirs", operation, value), kind=BROKER, name="1")[0]

    def through_broker(value):
        cordon = Config(name="cordoned.log.dirs", config_operation=SET, value=value)
        resource = Resource(resource_type=BROKER, resource_name="1", configs=[cordon])
        request = IncrementalAlterConfigsRequest(resources=[resource])
        return cluster.request(request, is_forwarded=True).responses[0].error_code

    assert directly(SET, "/a") == ErrorCode.INVALID_CONFIG
    assert through_broker("/a,/b") == ErrorCode.NONE
    assert directly(APPEND, "/c") == ErrorCode.INVALID_CONFIG
    assert directly(SET, "/b,/a") == directly(SUBTRACT, "/a") == ErrorCode.NONE
    assert cluster.image.configs.of_broker(1)["cordoned.log.dirs"] == "/b"
    assert directly(SET, "") == directly(DELETE, None) == ErrorCode.NONE


@pytest.mark.parametrize(("owner", "name"), [("", "auto.create.topics.enable"), ("1", "log.dirs")])
def test_a_controller_refuses_a_setting_that_would_have_no_effect(owner, name):
    cluster = ControllerHarness(fixed_settings=controller_config(Settings.of({"node.id": 1}), "c").fixed_settings)
    cluster.start(1)
    refusal = alter(cluster, (name, SET, "false"), kind=BROKER, name=owner)
    assert refusal == (ErrorCode.INVALID_REQUEST, f"Only a node's file can set {name}.")
    others = (name, DELETE, None), ("log.retention.hours", SET, "5"), ("max.connections", SET, "50")
    assert alter(cluster, *others, kind=BROKER, name=owner)[0] == ErrorCode.NONE
