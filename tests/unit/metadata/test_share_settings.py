"""The settings that are in effect for a share group."""

import pytest

from barnabas.metadata.configs import ConfigsDelta, ConfigsImage
from barnabas.metadata.records import ConfigRecord, ResourceType
from barnabas.metadata.share_settings import OffsetReset, ShareGroupSettings, ShareSettings
from barnabas.runtime.settings.definitions import node_definitions

GROUP, BROKER = ResourceType.GROUP, ResourceType.BROKER


def lookup(**changed):
    return ShareSettings(lambda name: changed.get(name.replace(".", "_"), node_definitions()[name].default), 1)


def configs(*entries):
    delta = ConfigsDelta(ConfigsImage())
    for kind, resource, name, value in entries:
        delta.replay(ConfigRecord(resource_type=kind, resource_name=resource, name=name, value=value))
    return delta.apply()


def test_a_group_that_sets_nothing_follows_the_broker():
    assert lookup().of_group(configs(), "g") == ShareGroupSettings()
    assert lookup(group_share_delivery_count_limit=7).of_group(configs(), "g").delivery_count_limit == 7


@pytest.mark.parametrize(("kafka_defaults", "start"), [(False, "earliest"), (True, "latest")])
def test_where_a_new_group_starts_and_what_it_reads(kafka_defaults, start):
    settings = ShareSettings(lambda name: node_definitions()[name].default, 1, kafka_defaults=kafka_defaults)
    image = configs((GROUP, "own", "share.auto.offset.reset", "by_duration:PT1S"))
    assert settings.of_group(image, "g").offset_reset == OffsetReset(start)
    assert settings.of_group(image, "g").read_committed is not kafka_defaults
    assert settings.of_group(image, "own").offset_reset == OffsetReset("by_duration", 1000)


def test_a_group_has_its_own_values_within_the_bounds_of_the_broker():
    own = {
        "share.session.timeout.ms": "50000",
        "share.heartbeat.interval.ms": "1",
        "share.assignment.interval.ms": "0",
        "share.record.lock.duration.ms": "999999",
        "share.delivery.count.limit": " 3",
        "share.partition.max.record.locks": "100",
        "share.auto.offset.reset": "latest",
        "share.isolation.level": "read_uncommitted",
        "share.renew.acknowledge.enable": "FALSE",
        "errors.deadletterqueue.topic.name": "dlq.g",
        "errors.deadletterqueue.copy.record.enable": "True",
    }
    settings, image = lookup(), configs(*((GROUP, "g", name, value) for name, value in own.items()))
    assert settings.of_group(image, "g") == ShareGroupSettings(
        session_timeout_ms=50_000,
        heartbeat_interval_ms=5_000,
        assignment_interval_ms=0,
        record_lock_duration_ms=60_000,
        delivery_count_limit=3,
        partition_max_record_locks=100,
        offset_reset=OffsetReset("latest"),
        read_committed=False,
        renew_acknowledge_enable=False,
        dead_letter_topic="dlq.g",
        dead_letter_copies_record=True,
    )
    assert settings.of_group(image, "other") == settings.of_group(configs(), "g") == ShareGroupSettings()


def test_the_assignment_interval_may_be_altered_for_brokers():
    name = "group.share.assignment.interval.ms"
    entries = [(BROKER, "", name, "10"), (BROKER, "1", name, "20"), (GROUP, "g", "share.assignment.interval.ms", "30")]
    found = [lookup().of_group(configs(*entries[:count]), "g").assignment_interval_ms for count in range(4)]
    assert found == [1000, 10, 20, 30]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("by_duration:P1DT2H3M4.5S", OffsetReset("by_duration", 93_784_500)),
        ("by_duration:PT0S", OffsetReset("by_duration", 0)),
        (f"by_duration:P{'9' * 400}D", OffsetReset("earliest")),
    ],
    ids=["every unit", "zero", "too long to be legal"],
)
def test_durations(text, expected):
    assert lookup().of_group(configs((GROUP, "g", "share.auto.offset.reset", text)), "g").offset_reset == expected
