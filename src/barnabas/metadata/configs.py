"""Dynamic configuration in the cluster's image: the values set by requests, for each resource, as text.

`by_resource` has only values that nodes can use. If the metadata log has an unusable value, the last good one stays
there, and the unusable one goes into `unusable`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import IntEnum

import msgspec

from barnabas.metadata.maps import Map
from barnabas.metadata.records import ConfigRecord, MetadataRecord, ResourceType
from barnabas.metadata.unusable_configs import reason_unusable, stand_in

ResourceKey = tuple[int, str]
"""A `ResourceType` and a resource's name; the name is '' for the default of all brokers."""

CLUSTER_DEFAULT: ResourceKey = (ResourceType.BROKER, "")
CORDONED = "cordoned.log.dirs"

_NOTHING: Map[str, str] = Map()


class AlterOperation(IntEnum):
    """The operations of IncrementalAlterConfigs."""

    SET = 0
    DELETE = 1
    APPEND = 2
    SUBTRACT = 3


class ConfigsImage(msgspec.Struct, frozen=True):
    """The configuration of every resource that has any."""

    by_resource: Map[ResourceKey, Map[str, str]] = msgspec.field(default=Map())
    unusable: Map[ResourceKey, Map[str, str]] = msgspec.field(default=Map())

    def of(self, resource_type: int, name: str) -> Map[str, str]:
        """The values in effect that were set for this resource itself, without defaults."""
        return self.by_resource.get((resource_type, name), _NOTHING)

    def unusable_of(self, resource_type: int, name: str) -> Map[str, str]:
        """The last values that were set for this resource, but cannot be used."""
        return self.unusable.get((resource_type, name), _NOTHING)

    def of_topic(self, name: str) -> Map[str, str]:
        """The settings of one topic, without defaults."""
        return self.of(ResourceType.TOPIC, name)

    def of_broker(self, broker_id: int) -> Map[str, str]:
        """The settings of one broker, without defaults."""
        return self.of(ResourceType.BROKER, str(broker_id))

    def of_all_brokers(self) -> Map[str, str]:
        """The defaults that were set for all brokers."""
        return self.by_resource.get(CLUSTER_DEFAULT, _NOTHING)

    def names(self, resource_type: int) -> Iterator[str]:
        """The resources of this type that have a configuration."""
        return (name for kind, name in self.by_resource if kind == resource_type)

    def records(self) -> Iterator[MetadataRecord]:
        """Every key that was set, as a record, in a fixed order; the last good value comes before an unusable one."""
        for resource in sorted({*self.by_resource, *self.unusable}):
            for values in (self.of(*resource), self.unusable_of(*resource)):
                for name in sorted(values):
                    yield ConfigRecord(
                        resource_type=resource[0], resource_name=resource[1], name=name, value=values[name]
                    )


class ConfigsDelta:
    """The changes of configuration since `image`."""

    __slots__ = ("changed", "image", "unusable")

    def __init__(self, image: ConfigsImage) -> None:
        self.image = image
        self.changed: dict[ResourceKey, dict[str, str | None]] = {}
        """The changed keys by resource, with their new values. None if a key is no longer set."""
        self.unusable: dict[ResourceKey, dict[str, str | None]] = {}
        """The keys that got an unusable value. None if such a value is gone."""

    def __bool__(self) -> bool:
        return bool(self.changed or self.unusable)

    def replay(self, record: ConfigRecord) -> None:
        """A key was set or deleted. A value that cannot be used changes nothing but `unusable`."""
        resource, name, value = (record.resource_type, record.resource_name), record.name, record.value
        if value is None or reason_unusable(record.resource_type, name, value) is None:
            self.changed.setdefault(resource, {})[name] = value
            if name in _with_changes(self.image.unusable_of(*resource), self.unusable.get(resource, {})):
                self.unusable.setdefault(resource, {})[name] = None
            return
        self.unusable.setdefault(resource, {})[name] = value
        careful = stand_in(record.resource_type, name)
        if careful is not None and name not in _with_changes(self.image.of(*resource), self.changed.get(resource, {})):
            self.changed.setdefault(resource, {})[name] = careful

    def replay_remove_topic(self, name: str) -> None:
        """A topic was deleted: remove all its keys."""
        resource = (int(ResourceType.TOPIC), name)
        for changes, before in ((self.changed, self.image.by_resource), (self.unusable, self.image.unusable)):
            gone = set(before.get(resource, _NOTHING)) | set(changes.get(resource, ()))
            if gone:
                changes[resource] = dict.fromkeys(sorted(gone))

    def become(self, target: ConfigsImage) -> None:
        """Adds the changes that lead to this configuration."""
        for changes, before, after in (
            (self.changed, self.image.by_resource, target.by_resource),
            (self.unusable, self.image.unusable, target.unusable),
        ):
            for resource in sorted({*before, *after}):
                old, new = before.get(resource, _NOTHING), after.get(resource, _NOTHING)
                if old != new:
                    names = sorted({*old, *new})
                    changes[resource] = {name: new.get(name) for name in names if old.get(name) != new.get(name)}

    def apply(self) -> ConfigsImage:
        """The configuration after everything that was replayed."""
        if not self:
            return self.image
        return ConfigsImage(
            _applied(self.image.by_resource, self.changed), _applied(self.image.unusable, self.unusable)
        )


def _applied(
    by_resource: Map[ResourceKey, Map[str, str]], changed: Mapping[ResourceKey, Mapping[str, str | None]]
) -> Map[ResourceKey, Map[str, str]]:
    for resource, changes in changed.items():
        kept = Map(_with_changes(by_resource.get(resource, _NOTHING), changes))
        if kept:
            by_resource = by_resource.set(resource, kept)
        elif resource in by_resource:
            by_resource = by_resource.delete(resource)
    return by_resource


def _with_changes(values: Mapping[str, str], changes: Mapping[str, str | None]) -> dict[str, str]:
    return {name: value for name, value in {**values, **changes}.items() if value is not None}


def changed_list(present: str, operation: int, value: str) -> str:
    """A list setting after APPEND or SUBTRACT."""
    values = [item for item in present.split(",") if item]
    for item in value.split(","):
        if operation == AlterOperation.SUBTRACT:
            values = [kept for kept in values if kept != item]
        elif item not in values:
            values.append(item)
    return ",".join(values)
