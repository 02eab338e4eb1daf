"""The configuration of coordinators, read from a node's settings."""

from __future__ import annotations

import pytest

from barnabas.broker.coordinators.settings import consumer_config, group_config
from barnabas.metadata.configs import ConfigsImage
from barnabas.runtime.settings.settings import Settings, SettingsError


def test_the_nodes_settings() -> None:
    settings = Settings.of({"node.id": 1, "group.consumer.max.size": 7, "group.consumer.assignors": "range"})
    config = group_config(settings).consumer
    assert (config.max_size, config.assignors) == (7, ("range",))
    assert config.session_timeout_ms.value == 45_000
    assert config.of_group({}) is config
    own = config.of_group({"consumer.session.timeout.ms": "99000", "consumer.heartbeat.interval.ms": "6000"})
    assert (own.session_timeout_ms.value, own.heartbeat_interval_ms.value) == (60_000, 6_000)


def test_the_settings_of_share_groups() -> None:
    values = {"node.id": 1, "group.share.max.size": 7, "group.share.session.timeout.ms": 50_000}
    config = group_config(Settings.of(values)).share
    assert (config.max_size, config.settings_of(ConfigsImage(), "g").session_timeout_ms) == (7, 50_000)
    assert config.has_assignor
    assert not group_config(Settings.of({**values, "group.share.assignors": "org.example.Mine"})).share.has_assignor


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"group.consumer.assignors": "range,org.example.Mine"}, "org.example.Mine is unknown"),
        ({"group.consumer.session.timeout.ms": 1}, "is not between group.consumer.min.session.timeout.ms"),
        (
            {"group.consumer.heartbeat.interval.ms": 60_000, "group.consumer.max.heartbeat.interval.ms": 60_000},
            "must be less than group.consumer.session.timeout.ms",
        ),
    ],
)
def test_settings_that_cannot_work(values: dict[str, object], message: str) -> None:
    with pytest.raises(SettingsError, match=message):
        consumer_config(Settings.of({"node.id": 1, **values}))


@pytest.mark.parametrize(
    ("policy", "upgrades", "downgrades", "mixes"),
    [
        ("bidirectional", True, True, True),
        ("upgrade", True, False, True),
        ("downgrade", False, True, True),
        ("disabled", False, False, False),
    ],
)
def test_migration_policies(policy: str, upgrades: bool, downgrades: bool, mixes: bool) -> None:
    config = consumer_config(Settings.of({"node.id": 1, "group.consumer.migration.policy": policy.upper()}))
    assert (config.upgrades, config.downgrades, config.mixes) == (upgrades, downgrades, mixes)
