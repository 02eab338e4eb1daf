"""The settings of streams groups, from a node's file to a group's own."""

from __future__ import annotations

import pytest

from barnabas.broker.coordinators.settings import check_assignment_interval, group_config
from barnabas.runtime.settings.settings import Settings, SettingsError


def test_groups_get_the_nodes_settings_unless_they_have_their_own() -> None:
    values = {"group.streams.num.standby.replicas": 1, "group.streams.rack.aware.assignment.tags": "zone, rack"}
    config = group_config(Settings.of({"node.id": 1, **values})).streams
    assert config.for_assignor == {"num.standby.replicas": "1", "rack.aware.assignment.tags": "zone,rack"}
    own = config.of_group({"streams.num.standby.replicas": "9", "streams.rack.aware.assignment.tags": ""})
    assert own.for_assignor == {"num.standby.replicas": "2"}
    assert config.of_broker({}, {"group.streams.assignment.interval.ms": "7"}).assignment_interval_ms.value == 7


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("group.streams.assignors", "com.example.Mine"),
        ("group.streams.assignment.interval.ms", "999999"),
    ],
)
def test_a_setting_that_cannot_work_is_refused(name: str, value: str) -> None:
    with pytest.raises(SettingsError, match=name):
        check_assignment_interval(Settings.of({"node.id": 1, name: value}))
