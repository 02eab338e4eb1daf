"""The client quotas in the cluster's image.

An entity identifies the clients that a limit applies to: `(("client-id", "app"), ("user",
"alice"))` is Alice with the client id `app`. The types are sorted. A name of None is the default: the limit of all
users, client ids or addresses that have none of their own.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final, TypeAlias

import msgspec

from barnabas.metadata.maps import Map
from barnabas.metadata.records import ClientQuotaRecord, MetadataRecord

Entity: TypeAlias = tuple[tuple[str, str | None], ...]

USER: Final = "user"
CLIENT_ID: Final = "client-id"
IP: Final = "ip"

PRODUCER_BYTE_RATE: Final = "producer_byte_rate"
CONSUMER_BYTE_RATE: Final = "consumer_byte_rate"
REQUEST_PERCENTAGE: Final = "request_percentage"
CONTROLLER_MUTATION_RATE: Final = "controller_mutation_rate"
CONNECTION_CREATION_RATE: Final = "connection_creation_rate"


def entity_of(names: Mapping[str, str | None]) -> Entity:
    """The entity with these names by type."""
    return tuple(sorted(names.items(), key=lambda item: item[0]))


class QuotasImage(msgspec.Struct, frozen=True):
    """The limits of each entity, by key. Entities without limits are left out."""

    limits: Map[Entity, Map[str, float]] = msgspec.field(default=Map())

    def of(self, entity: Entity) -> Map[str, float]:
        """An entity's own limits by key."""
        return self.limits.get(entity, Map())

    def changed_by(self, record: ClientQuotaRecord) -> QuotasImage:
        """The image after one more record."""
        limits = self.of(record.entity)
        if record.value is not None:
            limits = limits.set(record.key, record.value)
        elif record.key in limits:
            limits = limits.delete(record.key)
        if limits:
            return QuotasImage(self.limits.set(record.entity, limits))
        return QuotasImage(self.limits.delete(record.entity)) if record.entity in self.limits else self

    def records(self) -> Iterator[MetadataRecord]:
        """One record per limit."""
        for entity in sorted(self.limits, key=lambda entity: [(kind, name or "") for kind, name in entity]):
            for key, value in sorted(self.limits[entity].items()):
                yield ClientQuotaRecord(entity=entity, key=key, value=value)
