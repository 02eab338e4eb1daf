"""Brokers and controllers in the cluster's image."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TypeVar

import msgspec
from msgspec.structs import replace

from barnabas.metadata.maps import Map
from barnabas.metadata.records import (
    DIRECTORY_LOST,
    DIRECTORY_MIGRATING,
    DIRECTORY_UNASSIGNED,
    BrokerRegistrationChangeRecord,
    ControlledShutdownChange,
    Endpoint,
    FeatureRange,
    FencingChange,
    MetadataRecord,
    MetadataRecordError,
    RegisterBrokerRecord,
    RegisterControllerRecord,
    UnregisterBrokerRecord,
)

N = TypeVar("N")


def is_known(directory_id: bytes | None) -> bool:
    """Whether this names a log directory, or says that it is lost. Otherwise the broker has not reported it yet."""
    return directory_id not in (None, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED)


class BrokerRegistration(msgspec.Struct, frozen=True, kw_only=True):
    """A broker as the controller knows it; `endpoints` by listener name, `features` by feature name.

    `epoch` is the offset at which the registration was decided, so a later registration always has a greater one. A
    fenced broker leads nothing and is in an ISR only as its last member. `directories` are the ids of the log
    directories that work.
    """

    id: int
    epoch: int
    incarnation_id: bytes
    endpoints: Map[str, Endpoint]
    features: Map[str, FeatureRange]
    rack: str | None
    fenced: bool
    in_controlled_shutdown: bool
    directories: tuple[bytes, ...]
    cordoned: tuple[bytes, ...] = ()
    """The ids of the log directories that take no new replicas (KIP-1066)."""
    host_id: str | None = None
    full_directories: tuple[bytes, ...] = ()
    """The ids of the log directories that are too full for records (`full_replicas.py`)."""

    @classmethod
    def from_record(cls, record: RegisterBrokerRecord) -> BrokerRegistration:
        """The registration that this record describes."""
        return cls(
            id=record.broker_id,
            epoch=record.broker_epoch,
            incarnation_id=record.incarnation_id,
            endpoints=Map({endpoint.name: endpoint for endpoint in record.endpoints}),
            features=Map({feature.name: feature for feature in record.features}),
            rack=record.rack,
            fenced=record.fenced,
            in_controlled_shutdown=record.in_controlled_shutdown,
            directories=record.log_dirs,
            cordoned=record.cordoned_log_dirs,
            host_id=record.host_id,
            full_directories=record.full_log_dirs,
        )

    def to_record(self) -> RegisterBrokerRecord:
        """The registration as one record, for a snapshot."""
        return RegisterBrokerRecord(
            broker_id=self.id,
            broker_epoch=self.epoch,
            incarnation_id=self.incarnation_id,
            endpoints=tuple(self.endpoints[name] for name in sorted(self.endpoints)),
            features=tuple(self.features[name] for name in sorted(self.features)),
            rack=self.rack,
            fenced=self.fenced,
            in_controlled_shutdown=self.in_controlled_shutdown,
            log_dirs=self.directories,
            cordoned_log_dirs=self.cordoned,
            host_id=self.host_id,
            full_log_dirs=self.full_directories,
        )

    def merge(self, change: BrokerRegistrationChangeRecord) -> BrokerRegistration:
        """The registration after this change."""
        fenced = self.fenced if change.fenced == FencingChange.NONE else change.fenced == FencingChange.FENCE
        return replace(
            self,
            fenced=fenced,
            in_controlled_shutdown=(
                self.in_controlled_shutdown
                or change.in_controlled_shutdown == ControlledShutdownChange.IN_CONTROLLED_SHUTDOWN
            ),
            directories=self.directories if change.log_dirs is None else change.log_dirs,
            cordoned=self.cordoned if change.cordoned_log_dirs is None else change.cordoned_log_dirs,
            full_directories=self.full_directories if change.full_log_dirs is None else change.full_log_dirs,
        )

    @property
    def active(self) -> bool:
        """Whether the broker may lead and may join an ISR: neither fenced nor in controlled shutdown."""
        return not self.fenced and not self.in_controlled_shutdown

    @property
    def host(self) -> str | None:
        """Brokers without a `host_id` share a host if they advertise the same names."""
        names = {each.host.lower() for each in self.endpoints.values()} - {"localhost", "127.0.0.1", "::1"}
        return self.host_id or ",".join(sorted(names)) or None

    @property
    def is_cordoned(self) -> bool:
        """Whether no log directory takes new replicas."""
        return bool(self.cordoned) and set(self.directories) <= set(self.cordoned)

    def endpoint(self, listener_name: str) -> Endpoint | None:
        """Where the broker listens under this listener's name."""
        return self.endpoints.get(listener_name)

    def has_directory(self, directory_id: bytes | None) -> bool:
        """Whether a replica in this directory can be served, as far as is known.

        This is assumed if the directory was not reported yet, or if the broker never reported its directories.
        """
        if not is_known(directory_id) or not self.directories:
            return directory_id != DIRECTORY_LOST
        return directory_id in self.directories

    @property
    def default_directory(self) -> bytes:
        """The directory of a new replica: the only one, or `DIRECTORY_MIGRATING` if the broker must choose.

        Kafka uses `DIRECTORY_UNASSIGNED` here, which controllers of the first release mistake for a lost directory.
        """
        return self.directories[0] if len(self.directories) == 1 else DIRECTORY_MIGRATING


class ControllerRegistration(msgspec.Struct, frozen=True, kw_only=True):
    """A controller process; `endpoints` by listener name, `features` by feature name."""

    id: int
    incarnation_id: bytes
    endpoints: Map[str, Endpoint]
    features: Map[str, FeatureRange]

    @classmethod
    def from_record(cls, record: RegisterControllerRecord) -> ControllerRegistration:
        """The registration that this record describes."""
        return cls(
            id=record.controller_id,
            incarnation_id=record.incarnation_id,
            endpoints=Map({endpoint.name: endpoint for endpoint in record.endpoints}),
            features=Map({feature.name: feature for feature in record.features}),
        )

    def to_record(self) -> RegisterControllerRecord:
        """The registration as one record, for a snapshot."""
        return RegisterControllerRecord(
            controller_id=self.id,
            incarnation_id=self.incarnation_id,
            endpoints=tuple(self.endpoints[name] for name in sorted(self.endpoints)),
            features=tuple(self.features[name] for name in sorted(self.features)),
        )


class ClusterImage(msgspec.Struct, frozen=True):
    """All registered nodes, by id."""

    brokers: Map[int, BrokerRegistration] = msgspec.field(default=Map())
    controllers: Map[int, ControllerRegistration] = msgspec.field(default=Map())

    def broker(self, broker_id: int) -> BrokerRegistration | None:
        """The registration of one broker."""
        return self.brokers.get(broker_id)

    def is_active(self, broker_id: int) -> bool:
        """Whether this is a registered broker that is neither fenced nor in controlled shutdown."""
        broker = self.brokers.get(broker_id)
        return broker is not None and broker.active

    def unfenced(self) -> Iterator[BrokerRegistration]:
        """The brokers that are not fenced, in the order of their ids."""
        return (broker for _, broker in sorted(self.brokers.items()) if not broker.fenced)

    def records(self) -> Iterator[MetadataRecord]:
        """All registrations as records, in the order of ids."""
        for controller_id in sorted(self.controllers):
            yield self.controllers[controller_id].to_record()
        for broker_id in sorted(self.brokers):
            yield self.brokers[broker_id].to_record()


class ClusterDelta:
    """The changes of registrations since `image`."""

    __slots__ = ("brokers", "controllers", "image")

    def __init__(self, image: ClusterImage) -> None:
        self.image = image
        self.brokers: dict[int, BrokerRegistration | None] = {}
        """The changed brokers with their new state. None if a broker is gone."""
        self.controllers: dict[int, ControllerRegistration | None] = {}
        """Controllers that registered, as they are now. None if a controller is gone."""

    def __bool__(self) -> bool:
        return bool(self.brokers or self.controllers)

    def broker(self, broker_id: int) -> BrokerRegistration | None:
        """A broker's registration after what was replayed so far."""
        if broker_id in self.brokers:
            return self.brokers[broker_id]
        return self.image.brokers.get(broker_id)

    def lost(self) -> list[int]:
        """The brokers that were alive before, and have since been fenced, removed or restarted."""
        return [
            broker_id
            for broker_id, now in self.brokers.items()
            if (before := self.image.brokers.get(broker_id)) is not None
            and not before.fenced
            and (now is None or now.fenced or now.epoch != before.epoch)
        ]

    def replay_register(self, record: RegisterBrokerRecord) -> None:
        """A broker registered."""
        self.brokers[record.broker_id] = BrokerRegistration.from_record(record)

    def replay_unregister(self, record: UnregisterBrokerRecord) -> None:
        """A broker was taken out of the cluster."""
        self._registered(record.broker_id, record.broker_epoch, record)
        self.brokers[record.broker_id] = None

    def replay_change(self, record: BrokerRegistrationChangeRecord) -> None:
        """A registration changed in part."""
        before = self._registered(record.broker_id, record.broker_epoch, record)
        self.brokers[record.broker_id] = before.merge(record)

    def replay_controller(self, record: RegisterControllerRecord) -> None:
        """A controller registered, or was taken out of the cluster."""
        registration = None if record.is_gone else ControllerRegistration.from_record(record)
        self.controllers[record.controller_id] = registration

    def _registered(self, broker_id: int, epoch: int, record: object) -> BrokerRegistration:
        broker = self.broker(broker_id)
        if broker is None or broker.epoch != epoch:
            raise MetadataRecordError(f"no broker is registered with this id and epoch: {record}")
        return broker

    def become(self, target: ClusterImage) -> None:
        """Adds the changes that lead to these registrations."""
        self.brokers.update(_differences(self.image.brokers, target.brokers))
        self.controllers.update(_differences(self.image.controllers, target.controllers))

    def apply(self) -> ClusterImage:
        """The registrations after everything that was replayed."""
        if not self:
            return self.image
        return ClusterImage(
            _applied(self.image.brokers, self.brokers), _applied(self.image.controllers, self.controllers)
        )


def _differences(before: Map[int, N], after: Map[int, N]) -> dict[int, N | None]:
    ids = sorted({*before, *after})
    return {node_id: after.get(node_id) for node_id in ids if before.get(node_id) != after.get(node_id)}


def _applied(nodes: Map[int, N], changes: Mapping[int, N | None]) -> Map[int, N]:
    for node_id, node in changes.items():
        if node is not None:
            nodes = nodes.set(node_id, node)
        elif node_id in nodes:
            nodes = nodes.delete(node_id)
    return nodes
