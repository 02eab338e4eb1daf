"""MirrorMaker's file, its names for topics, and the guards on its connectors."""

from __future__ import annotations

import re

import pytest
from docgen import DOCS

from barnabas.connect.clients.settings import ConsumerSettings
from barnabas.connect.connectors.mirror.policy import Policy
from barnabas.connect.connectors.mirror.settings import (
    MirrorCheckpointSettings,
    MirrorHeartbeatSettings,
    MirrorSourceSettings,
)
from barnabas.connect.mirror_maker.flows import MirrorMakerFile
from barnabas.connect.runtime.worker import Worker
from barnabas.runtime.settings.properties import parse_properties
from barnabas.runtime.settings.settings import SettingsError
from tests.support.connect.tasks import make_worker

PAGE = (DOCS / "connect" / "mirrormaker.md").read_text()
REFERENCE = (DOCS / "reference" / "mirrormaker.md").read_text()
FILE = {
    "clusters": "a, b",
    "a.bootstrap.servers": "127.0.0.1:1",
    "b.bootstrap.servers": "127.0.0.1:2",
    "a->b.enabled": "true",
}
IDENTITY = {"replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy"}
NO_PREFIX = dict.fromkeys(("replication.policy.separator", "source.cluster.alias", "target.cluster.alias"), "")
CONNECTOR = {
    "name": "m",
    "connector.class": "MirrorSourceConnector",
    "source.cluster.alias": "a",
    "source.cluster.bootstrap.servers": "127.0.0.1:1",
    "target.cluster.bootstrap.servers": "127.0.0.1:2",
}


def test_each_setting_reaches_those_that_have_it():
    more = {
        "topics": "all",
        "a->b.topics": "own",
        "groups": "g",
        "a.consumer.isolation.level": "read_uncommitted",
        "b.producer.linger.ms": "5",
        "b.offset.flush.interval.ms": "7",
        "listeners": "http://127.0.0.1:3",
    }
    file = MirrorMakerFile(FILE | more)
    there, back = file.flows()
    assert (str(there), str(back), file.idle) == ("a->b", "b->a", ["listeners"])
    assert (there.worker.group_id, there.worker.offset_storage_topic) == ("a-mm2", "mm2-offsets.a.internal")
    assert (there.worker.offset_flush_interval_ms, there.worker.producer) == (7, {"linger.ms": "5"})
    assert [(each.get("topics"), each.get("groups")) for each in there.connectors.values()] == [
        ("own", None),
        ("own", "g"),
        (None, None),
    ]
    config = there.connectors["MirrorSourceConnector"]
    source = MirrorSourceSettings.parse({name: config[name] for name in config if MirrorSourceSettings.has(name)})
    assert source.client("source", ConsumerSettings).isolation_level == "read_uncommitted"
    assert back.connectors["MirrorSourceConnector"]["enabled"] == "false"
    assert [str(flow) for flow in file.flows(["b"])] == ["a->b"]
    assert len(MirrorMakerFile(FILE | {"b->a.emit.heartbeats.enabled": "false"}).flows()) == 1


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"clusters": "a"}, "name at least two"),
        ({"clusters": "a,b,c"}, "c.bootstrap.servers: give"),
        ({"a->b.enabled": "false"}, "no flow is enabled"),
        ({"a->c.enabled": "true"}, "from one of `clusters`"),
        ({"a->b.topic": "t"}, "did you mean a->b.topics?"),
        ({"b.max.request.size": "1"}, "did you mean b.producer.max.request.size?"),
        ({"b.producer.acks": "2"}, "producer.acks"),
        ({"b->a.enabled": "true", **IDENTITY}, "circle without end"),
        ({"b->a.enabled": "true", **NO_PREFIX}, "circle without end"),
        ({"b->a.enabled": "true", "source.cluster.alias": "x"}, "different aliases for one cluster"),
        ({"clusters": "a,b,c", "c.bootstrap.servers": "127.0.0.1:3", "group.id": "g"}, "of their own"),
    ],
)
def test_a_mistake_in_the_file_is_named(changes, text):
    with pytest.raises(SettingsError, match=re.escape(text)):
        MirrorMakerFile(FILE | changes).flows()


@pytest.mark.parametrize(
    ("changes", "name"),
    [
        ({"source.cluster.ssl.truststore.location": "/no/such/ca.pem"}, "source.cluster.ssl.truststore.location"),
        ({"target.admin.ssl.keystore.location": "/no/such/key.pem"}, "target.admin.ssl.keystore.location"),
        ({"consumer.security.protocol": "SASL_PLAINTEXT"}, "source.cluster.sasl.jaas.config"),
        ({"source.consumer.fetch.max.bytes": "many"}, "source.consumer.fetch.max.bytes"),
        ({"source.cluster.alias": "eu.west"}, "source.cluster.alias"),
        ({"replication.policy.class": "com.example.Policy"}, "replication.policy.class"),
        ({"source.cluster.alias": ""}, "source.cluster.alias"),
        ({"replication.policy.separator": ""}, "replication.policy.separator"),
        ({"topics": "("}, "topics"),
        ({"topic.filter.class": "com.example.Filter"}, "topic.filter.class"),
    ],
)
async def test_a_connector_from_the_api_gets_no_file_or_login_of_the_worker_and_no_java_class(changes, name):
    worker = make_worker()
    assert (await worker.validate(CONNECTOR | {"producer.override.linger.ms": "1"})).errors == []
    assert (await worker.validate(CONNECTOR | changes)).errors[0].name == name


@pytest.mark.parametrize(
    ("lines", "copies"),
    [
        ({"topics.blacklist": "t", "groups.blacklist": "g", "exclude.internal.topics": "true"}, ["source.u"]),
        ({"source->target.topics.exclude": "u", "source->target.topics.blacklist": "t"}, ["source.t"]),
        ({"source.cluster.alias": "us", "target.cluster.alias": "uk"}, ["us.t", "us.u"]),
        ({"replication.policy.class": "io.strimzi.kafka.connect.mirror.IdentityReplicationPolicy"}, ["t", "u"]),
        (NO_PREFIX, ["t", "u"]),
    ],
)
async def test_files_for_older_releases_keep_their_meaning(lines, copies):
    file = {"clusters": "source, target", "bootstrap.servers": "127.0.0.1:1", "source->target.enabled": "true"}
    flows = MirrorMakerFile(file | lines).flows()
    for flow in flows:
        for config in flow.connectors.values():
            assert (await Worker(flow.worker).validate(config)).errors == []
    config = flows[0].connectors["MirrorSourceConnector"]
    source = MirrorSourceSettings.parse({name: config[name] for name in config if MirrorSourceSettings.has(name)})
    assert [source.policy.remote(topic) for topic in "tu" if topic in source.chosen_topics()] == copies


async def test_passwords_are_masked():
    masked = await make_worker().masked(CONNECTOR | {"source.cluster.sasl.jaas.config": 'x required password="p";'})
    assert masked == CONNECTOR | {"source.cluster.sasl.jaas.config": "[hidden]"}


def test_names_say_where_a_topic_has_been():
    policy, same, other = Policy("a", "b"), Policy("a", "b", keeps_names=True), Policy("a", "b", False, "_", "_")
    assert [each.remote("t") for each in (policy, same, other)] == ["a.t", "t", "a_t"]
    assert [topic for topic in ("b", "b.t", "c.b.t", "c.t", "t.b") if policy.is_cycle(topic)] == ["b.t", "c.b.t"]
    assert (same.remote("heartbeats"), same.is_cycle("b.heartbeats"), same.is_cycle("b.t")) == (
        "a.heartbeats",
        True,
        False,
    )
    own = (other.checkpoints, other.offset_syncs(in_source=True), other.offset_syncs(in_source=False))
    assert own == ("a_checkpoints_internal", "mm2-offset-syncs_b_internal", "mm2-offset-syncs_a_internal")
    assert all(map(other.is_internal, own))
    assert not policy.is_internal("orders.internal")


async def test_the_example_of_the_page_is_valid():
    properties, _ = parse_properties(re.findall(r"^```properties\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE)[0])
    for flow in MirrorMakerFile({entry.name: entry.value for entry in properties}).flows():
        for config in flow.connectors.values():
            assert (await Worker(flow.worker).validate(config)).errors == []


@pytest.mark.parametrize("settings", [MirrorSourceSettings, MirrorCheckpointSettings, MirrorHeartbeatSettings])
def test_the_page_names_every_setting(settings):
    names = [*(each.name for each in settings.definitions() if each.kind != "prefix"), *settings.without_effect]
    assert [name for name in names if f"`{name}`" not in REFERENCE] == []
