"""Describing and checking the configuration of topics and of the broker."""

from __future__ import annotations

from typing import Any, cast

import pytest

from barnabas.broker.config import replica_config
from barnabas.broker.dynamic_config import ConfigView, parse_log_config
from barnabas.broker.handlers.configs.alter_configs import AlterConfigsHandler
from barnabas.broker.handlers.configs.list_config_resources import ListConfigResourcesHandler
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.records import ConfigRecord, TopicRecord
from barnabas.metadata.topic_configs import BrokerConfigs, listed_configs, topic_configs
from barnabas.protocol import codec
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_configs import AlterConfigsRequest
from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.protocol.messages.list_config_resources import ListConfigResourcesRequest
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.settings import Settings
from barnabas.server.configs.node_configs import dynamic_broker_configs
from barnabas.server.handlers.describe_configs import DescribeConfigsHandler
from barnabas.storage.config import LogConfig
from tests.support.logs import capture_logs

TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
OWN, EVERY_BROKER, STATIC, DEFAULT, TOPIC_SOURCE = 2, 3, 4, 5, 1


class Node:
    def __init__(self, *records: ConfigRecord, **settings: object) -> None:
        self.cache = MetadataCache()
        delta = MetadataDelta(self.cache.image)
        delta.replay(TopicRecord(name="t", topic_id=b"t" * 16))
        for record in records:
            delta.replay(record)
        self.cache.publish(delta.apply(1, 1), delta)
        named = {name.replace("_", "."): value for name, value in settings.items()}
        self.view = ConfigView(Settings.of({"node.id": 7, **named}), 7, lambda: self.cache.image)
        self.handler = DescribeConfigsHandler(lambda: self.cache.image, self.view)

    def result(self, kind: int, name: str, *keys: str) -> DescribeConfigsResponse.DescribeConfigsResult:
        asked = DescribeConfigsRequest.DescribeConfigsResource(
            resource_type=kind, resource_name=name, configuration_keys=keys or None
        )
        answer = DescribeConfigsResponse(results=[self.handler.describe(asked, synonyms=True)])
        return codec.decode(DescribeConfigsResponse, 4, codec.encode(answer, 4))[0].results[0]

    def entry(self, kind: int, name: str, key: str) -> DescribeConfigsResponse.DescribeConfigsResourceResult:
        (entry,) = self.result(kind, name, key).configs
        return entry


def setting(kind: int, resource: str, name: str, value: str) -> ConfigRecord:
    return ConfigRecord(resource_type=kind, resource_name=resource, name=name, value=value)


def synonyms(entry: DescribeConfigsResponse.DescribeConfigsResourceResult) -> list[tuple[str, str | None, int]]:
    return [(synonym.name, synonym.value, synonym.source) for synonym in entry.synonyms]


def test_every_key_of_a_topic_with_its_default() -> None:
    result = Node().result(TOPIC, "t")
    listed = listed_configs({}, BrokerConfigs({}, {}, {}))
    assert [entry.name for entry in result.configs] == [config.name for config in listed]
    assert {entry.config_source for entry in result.configs} == {DEFAULT}
    assert not any(entry.read_only or entry.is_sensitive for entry in result.configs)


def test_a_key_that_apache_kafka_does_not_have_is_listed_if_it_is_set() -> None:
    name = "confluent.value.schema.validation"
    result = Node(setting(TOPIC, "t", name, "true")).result(TOPIC, "t")
    assert [entry.value for entry in result.configs if entry.name.startswith("confluent.")] == ["true"]


def test_a_topics_value_comes_before_all_others() -> None:
    node = Node(
        setting(TOPIC, "t", "max.message.bytes", "1"),
        setting(BROKER, "7", "message.max.bytes", "2"),
        setting(BROKER, "", "message.max.bytes", "3"),
        setting(BROKER, "8", "message.max.bytes", "5"),
        message_max_bytes=4,
    )
    entry = node.entry(TOPIC, "t", "max.message.bytes")
    assert (entry.value, entry.config_source, entry.config_type) == ("1", TOPIC_SOURCE, 3)
    assert synonyms(entry) == [
        ("max.message.bytes", "1", TOPIC_SOURCE),
        ("message.max.bytes", "2", OWN),
        ("message.max.bytes", "3", EVERY_BROKER),
        ("message.max.bytes", "4", STATIC),
        ("message.max.bytes", "1048588", DEFAULT),
    ]
    assert node.view.log_config("t").max_message_bytes == 1
    assert node.view.log_config("other").max_message_bytes == 2


def test_retention_in_hours_is_in_effect_though_no_synonym_tells() -> None:
    entry = Node(log_retention_hours=2).entry(TOPIC, "t", "retention.ms")
    assert (entry.value, entry.config_source, synonyms(entry)) == ("7200000", DEFAULT, [])


def test_negative_hours_are_for_ever() -> None:
    assert Node(log_retention_hours=-1).view.log_config("t").retention_ms == -1


def test_defaults_follow_the_brokers_configuration() -> None:
    node = Node()
    assert node.view.log_config("t").retention_ms == 604_800_000
    delta = MetadataDelta(node.cache.image)
    delta.replay(setting(BROKER, "", "log.retention.ms", "5"))
    node.cache.publish(delta.apply(2, 1), delta)
    assert node.view.log_config("t").retention_ms == 5


def test_a_topics_values_are_shown_as_they_are_understood() -> None:
    node = Node(
        setting(TOPIC, "t", "retention.ms", " 5 "),
        setting(TOPIC, "t", "cleanup.policy", " compact , delete"),
        setting(TOPIC, "t", "preallocate", "TRUE"),
    )
    assert node.entry(TOPIC, "t", "retention.ms").value == "5"
    assert node.entry(TOPIC, "t", "preallocate").value == "true"
    assert synonyms(node.entry(TOPIC, "t", "cleanup.policy"))[0] == ("cleanup.policy", "compact,delete", TOPIC_SOURCE)


def test_unknown_and_illegal_topics() -> None:
    assert Node().result(TOPIC, "none").error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert Node().result(TOPIC, "a/b").error_code == ErrorCode.INVALID_TOPIC_EXCEPTION


def test_a_broker_shows_every_setting_and_no_secret() -> None:
    node = Node(ssl_key_password="s3cret", num_partitions=6)
    result = node.result(BROKER, "7")
    entries = {entry.name: entry for entry in result.configs}
    only_if_set = {"super.users", "allow.everyone.if.no.acl.found", "producer.id.expiration.check.interval.ms"}
    assert node_definitions().keys() - entries.keys() == only_if_set
    assert "super.users" in {entry.name for entry in Node(super_users="User:x").result(BROKER, "7").configs}
    assert entries["num.partitions"].value == "6"
    assert entries["num.partitions"].config_source == STATIC
    assert entries["num.partitions"].read_only
    assert not entries["log.retention.ms"].read_only
    secret = entries["ssl.key.password"]
    assert (secret.value, secret.is_sensitive, synonyms(secret)) == (
        None,
        True,
        [("ssl.key.password", None, STATIC)],
    )


def test_the_brokers_id_has_two_names() -> None:
    entry = Node().entry(BROKER, "7", "broker.id")
    assert synonyms(entry) == [("broker.id", "7", STATIC), ("broker.id", "-1", DEFAULT)]


def test_the_default_of_all_brokers_shows_what_was_set() -> None:
    node = Node(setting(BROKER, "", "log.retention.ms", "5"))
    result = node.result(BROKER, "")
    assert [(entry.name, entry.value, entry.config_source) for entry in result.configs] == [
        ("log.retention.ms", "5", EVERY_BROKER)
    ]


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        (BROKER, "8"),
        (BROKER, "x"),
        (BROKER, " 7"),
        (BROKER, "7_"),
        (LOGGER, ""),
        (LOGGER, "8"),
        (CLIENT_METRICS, ""),
        (32, ""),
        (3, ""),
    ],
)
def test_what_cannot_be_described(kind: int, name: str) -> None:
    assert Node().result(kind, name).error_code == ErrorCode.INVALID_REQUEST


def test_a_subscription_to_client_metrics() -> None:
    node = Node(setting(CLIENT_METRICS, "m", "metrics", "a, b"))
    entries = {entry.name: entry for entry in node.result(CLIENT_METRICS, "m").configs}
    assert {name: entry.value for name, entry in entries.items()} == {
        "interval.ms": "300000",
        "match": "",
        "metrics": "a,b",
    }
    assert synonyms(entries["metrics"]) == [("metrics", "a,b", 7)]
    assert (synonyms(entries["match"]), entries["match"].config_source) == ([], DEFAULT)
    assert {entry.config_source for entry in node.result(CLIENT_METRICS, "other").configs} == {DEFAULT}


def test_loggers() -> None:
    entries = {entry.name: entry for entry in Node().result(LOGGER, "7").configs}
    assert (entries["root"].value, entries["root"].config_source) == ("INFO", 6)
    assert "barnabas.broker.handlers.configs.alter_loggers" in entries


def alter(kind: int, name: str, *configs: tuple[str, int, str | None]) -> IncrementalAlterConfigsRequest:
    return IncrementalAlterConfigsRequest(
        resources=[
            IncrementalAlterConfigsRequest.AlterConfigsResource(
                resource_type=kind,
                resource_name=name,
                configs=[
                    IncrementalAlterConfigsRequest.AlterableConfig(name=key, config_operation=operation, value=value)
                    for key, operation, value in configs
                ],
            )
        ]
    )


def checked(body: Any) -> dict[tuple[int, str], ErrorCode]:
    handler = AlterConfigsHandler(cast("Any", None), Node().view)
    return {key: error.code for key, error in handler.check(body).items()}


@pytest.mark.parametrize(
    ("kind", "name", "config", "error"),
    [
        (BROKER, "8", ("log.retention.ms", 0, "1"), ErrorCode.INVALID_REQUEST),
        (BROKER, "x", ("log.retention.ms", 0, "1"), ErrorCode.INVALID_REQUEST),
        (BROKER, "7", ("log.retention.ms", 0, "0"), ErrorCode.INVALID_REQUEST),
        (BROKER, "7", ("node.id", 0, "1"), ErrorCode.INVALID_REQUEST),
        (BROKER, "", ("log.retention.ms", 0, "no"), ErrorCode.INVALID_REQUEST),
        (BROKER, "", ("log.retention.ms", 2, "1"), ErrorCode.INVALID_CONFIG),
        (BROKER, "", ("unknown.key", 2, "1"), ErrorCode.INVALID_CONFIG),
        (99, "", ("k", 0, "v"), ErrorCode.INVALID_REQUEST),
        (TOPIC, "t", ("retention.ms", 0, None), ErrorCode.INVALID_REQUEST),
        (TOPIC, "t", ("retention.ms", 9, "1"), ErrorCode.INVALID_REQUEST),
    ],
)
def test_what_the_broker_refuses(kind: int, name: str, config: tuple[str, int, str | None], error: ErrorCode) -> None:
    assert checked(alter(kind, name, config)) == {(kind, name): error}


@pytest.mark.parametrize(
    ("kind", "name", "config"),
    [
        (BROKER, "7", ("log.retention.ms", 0, "1")),
        (BROKER, "", ("log.cleanup.policy", 3, "delete")),
        (BROKER, "", ("unknown.key", 0, "1")),
        (BROKER, "", ("log.retention.ms", 1, None)),
        (TOPIC, "t", ("whatever", 1, None)),
    ],
)
def test_what_the_controller_shall_decide(kind: int, name: str, config: tuple[str, int, str | None]) -> None:
    assert checked(alter(kind, name, config)) == {}


def test_a_key_or_a_resource_twice() -> None:
    twice = alter(TOPIC, "t", ("retention.ms", 0, "1"), ("retention.ms", 0, "2"))
    assert checked(twice) == {(TOPIC, "t"): ErrorCode.INVALID_REQUEST}
    resource = AlterConfigsRequest.AlterConfigsResource(resource_type=TOPIC, resource_name="t")
    assert checked(AlterConfigsRequest(resources=[resource, resource])) == {(TOPIC, "t"): ErrorCode.INVALID_REQUEST}


def test_what_requests_may_change_is_what_topics_take_from_brokers() -> None:
    assert "log.retention.ms" in dynamic_broker_configs()
    assert "log.retention.hours" not in dynamic_broker_configs()
    assert dynamic_broker_configs() <= node_definitions().keys()


def test_logs_have_the_defaults_of_topics() -> None:
    defaults = {name: config.default for name, config in topic_configs().items()}
    assert parse_log_config({**defaults, "cleanup.policy": ""}) == LogConfig(cleanup_policy=[])
    assert parse_log_config(defaults).delete


def test_logs_heed_what_the_topic_sets_over_what_brokers_set() -> None:
    node = Node(
        setting(TOPIC, "t", "cleanup.policy", "compact, delete"),
        setting(TOPIC, "t", "message.timestamp.type", "LogAppendTime"),
        setting(TOPIC, "t", "preallocate", "true"),
        log_segment_bytes=5_000_000,
    )
    config = node.view.log_config("t")
    assert (config.compact, config.delete, config.log_append_time) == (True, True, True)
    assert config.segment_bytes == node.view.log_config("other").segment_bytes == 5_000_000


def test_a_node_knows_which_of_the_defaults_of_topics_have_no_effect() -> None:
    settings = Settings.of({"log.segment.bytes": 5_000_000, "log.preallocate": True, "min.insync.replicas": 2})
    ConfigView(settings, 7, lambda: MetadataCache().image)
    assert [given.name for given in settings.unread()] == ["log.preallocate"]


def test_records_are_looked_at_as_the_node_is_told() -> None:
    settings = {"node.id": 7, "barnabas.record.validation": "full"}
    assert replica_config(Settings.of(settings)).full_record_validation
    assert not replica_config(Settings.of(settings | {"barnabas.record.validation": "batch"})).full_record_validation
    assert replica_config(Settings.of({"node.id": 7})).full_record_validation


# -- groups -----------------------------------------------------------------------------------------------------------


def test_a_group_follows_the_brokers_settings_where_it_sets_nothing() -> None:
    node = Node(setting(GROUP, "g", "consumer.session.timeout.ms", "50000"), group_consumer_heartbeat_interval_ms=6000)
    own = node.entry(GROUP, "g", "consumer.session.timeout.ms")
    assert (own.value, own.config_source, own.read_only) == ("50000", 8, False)
    assert synonyms(own) == [
        ("consumer.session.timeout.ms", "50000", 8),
        ("group.consumer.session.timeout.ms", "45000", DEFAULT),
    ]
    followed = node.entry(GROUP, "g", "consumer.heartbeat.interval.ms")
    assert (followed.value, followed.config_source) == ("6000", STATIC)
    alone = node.entry(GROUP, "other", "share.auto.offset.reset")
    assert (alone.value, synonyms(alone)) == ("earliest", [("share.auto.offset.reset", "earliest", DEFAULT)])
    assert Node(barnabas_kafka_defaults=True).entry(GROUP, "other", "share.auto.offset.reset").value == "latest"


def test_what_has_a_configuration_is_listed_by_type() -> None:
    node = Node(setting(GROUP, "g", "consumer.session.timeout.ms", "50000"))
    handler = ListConfigResourcesHandler(node.cache)

    def listed(*types: int, version: int = 1) -> list[tuple[int, str]] | int:
        response = handler.respond(ListConfigResourcesRequest(resource_types=list(types)), version)
        return response.error_code or [(each.resource_type, each.resource_name) for each in response.config_resources]

    assert listed(GROUP) == [(GROUP, "g")]
    assert listed(TOPIC, GROUP) == [(GROUP, "g"), (TOPIC, "t")]
    assert listed()[0] == (GROUP, "g")
    assert listed(version=0) == []
    assert listed(GROUP, version=0) == ErrorCode.UNSUPPORTED_VERSION
    assert listed(3) == ErrorCode.UNSUPPORTED_VERSION


@pytest.mark.parametrize(("owner", "source"), [("7", OWN), ("", EVERY_BROKER)])
def test_an_unknown_name_is_shown_without_its_value_and_with_a_warning(owner: str, source: int) -> None:
    node = Node(setting(BROKER, owner, "my.own", "s3cret"))
    for resource in {"7", owner}:
        entry = node.entry(BROKER, resource, "my.own")
        assert (entry.value, entry.is_sensitive, synonyms(entry)) == (None, True, [("my.own", None, source)])
        assert entry.documentation == "Has no effect: Barnabas has no such setting."


def test_a_broker_logs_the_unknown_names_that_are_set_for_it() -> None:
    node = Node(setting(BROKER, "7", "removed", "1"))
    delta = MetadataDelta(node.cache.image)
    known = ("log.retention.ms", "leader.replication.throttled.rate", "listener.name.a.max.connections")
    for owner, name in (("7", "my.own"), ("", "for.all"), ("8", "of.another"), *(("7", name) for name in known)):
        delta.replay(setting(BROKER, owner, name, "12345"))
    delta.replay(ConfigRecord(resource_type=BROKER, resource_name="7", name="removed", value=None))
    with capture_logs() as events:
        node.view.log_unknown(delta.configs)
    assert [(event["log_level"], event["settings"]) for event in events] == [("warning", ["for.all", "my.own"])]
    assert "12345" not in str(events)


def test_a_broker_shows_a_listeners_limit_for_all_brokers_once() -> None:
    name = "listener.name.a.max.connections"
    for more in ([], [setting(BROKER, "7", name, "5")]):
        entry = Node(setting(BROKER, "", name, "5"), *more).entry(BROKER, "7", name)
        assert (entry.value, entry.documentation) == ("5", None)


def test_a_listeners_setting_has_the_general_one_as_a_synonym() -> None:
    name, jaas = "listener.name.a.ssl.keystore.type", "listener.name.a.plain.sasl.jaas.config"
    node = Node(
        setting(BROKER, "7", name, "PEM"), **{"ssl.keystore.type": "PKCS12", jaas: "x", "sasl.jaas.config": "y"}
    )
    assert synonyms(node.entry(BROKER, "7", name)) == [
        (name, "PEM", OWN),
        ("ssl.keystore.type", "PKCS12", STATIC),
        ("ssl.keystore.type", "JKS", DEFAULT),
    ]
    assert synonyms(node.entry(BROKER, "7", jaas)) == [(jaas, None, STATIC), ("sasl.jaas.config", None, STATIC)]
