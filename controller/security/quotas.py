"""AlterClientQuotas: sets and removes client quotas (KIP-546)."""

from __future__ import annotations

import ipaddress
import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from barnabas.controller.partitions.topics import check_count
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.quotas import (
    CLIENT_ID,
    CONNECTION_CREATION_RATE,
    CONSUMER_BYTE_RATE,
    CONTROLLER_MUTATION_RATE,
    IP,
    PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
    USER,
    Entity,
    entity_of,
)
from barnabas.metadata.records import ClientQuotaRecord, MetadataRecord
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.messages.alter_client_quotas import AlterClientQuotasRequest, AlterClientQuotasResponse
from barnabas.replicated.runtime import Result

_MAX_LONG: Final = float(2**63 - 1)
"""Values arrive as doubles, which round this one up."""
_MAX_OF_CLIENTS: Final = {
    PRODUCER_BYTE_RATE: _MAX_LONG,
    CONSUMER_BYTE_RATE: _MAX_LONG,
    REQUEST_PERCENTAGE: math.inf,
    CONTROLLER_MUTATION_RATE: math.inf,
}
_MAX_OF_ADDRESSES: Final = {CONNECTION_CREATION_RATE: 2**31 - 1}
"""The largest legal values by key. Keys with a finite maximum take only whole numbers."""
_FRACTION: Final = 1e-6


def handle_alter_client_quotas(
    state: ControllerState, request: AlterClientQuotasRequest, _: RequestContext
) -> Result[MetadataRecord, AlterClientQuotasResponse]:
    """Each entity's limits change completely or not at all. If an entity is named twice, its first entry counts."""
    records: list[MetadataRecord] = []
    outcomes: dict[Entity, WireError | None] = {}
    for entry in request.entries:
        entity = entity_of({part.entity_type: part.entity_name for part in entry.entity})
        if entity in outcomes:
            outcomes[entity] = WireError(ErrorCode.INVALID_REQUEST, f"Ignoring duplicate entity {_text(entity)}")
            continue
        try:
            records += _change(state, entity, entry.ops)
            outcomes[entity] = None
        except WireError as error:
            outcomes[entity] = without_frames(error)
    check_count(records)
    return Result(
        [] if request.validate_only else records,
        AlterClientQuotasResponse(entries=[_entry_result(entity, error) for entity, error in outcomes.items()]),
    )


def _change(
    state: ControllerState, entity: Entity, changes: Sequence[AlterClientQuotasRequest.OpData]
) -> list[MetadataRecord]:
    most = _largest_values(entity)
    if len({change.key for change in changes}) < len(changes):
        raise _invalid(f"A quota is named twice for {_text(entity)}")
    return [*_records(entity, changes, most, state.image.quotas.of(entity))]


def _records(
    entity: Entity,
    changes: Sequence[AlterClientQuotasRequest.OpData],
    most: Mapping[str, float],
    current: Mapping[str, float],
) -> Iterator[MetadataRecord]:
    for change in changes:
        if change.remove:
            if change.key in current:
                yield ClientQuotaRecord(entity=entity, key=change.key)
            continue
        _check_value(change.key, change.value, most)
        if current.get(change.key) != change.value:
            yield ClientQuotaRecord(entity=entity, key=change.key, value=change.value)


def _largest_values(entity: Entity) -> Mapping[str, float]:
    """The keys that an entity can have, with their largest values. WireError if there is no such entity."""
    if not entity:
        raise _invalid("Invalid empty client quota entity")
    for kind, name in entity:
        if kind not in (USER, CLIENT_ID, IP):
            raise _invalid(f"Unhandled client quota entity type: {kind}")
        if name == "":
            raise _invalid(f"Empty {kind} not supported")
    names = dict(entity)
    if IP not in names:
        return _MAX_OF_CLIENTS
    if len(names) > 1:
        raise _invalid("Invalid quota entity combination, IP entity should not be combined with User or ClientId")
    address = names[IP]
    if address is not None:
        try:
            plain = str(ipaddress.ip_address(address))
        except ValueError:
            plain = ""
        if plain != address:
            raise _invalid(f"{address} is not a valid IP" + (f"; write {plain}" if plain else ""))
    return _MAX_OF_ADDRESSES


def _check_value(key: str, value: float, most: Mapping[str, float]) -> None:
    if key not in most:
        raise _invalid(f"Invalid configuration key {key}")
    if not value > 0:
        raise _invalid(f"Quota {key} must be greater than 0")
    if value > most[key] or value == math.inf:
        raise _invalid(f"Proposed value for {key} is too large")
    if most[key] != math.inf and value % 1 > _FRACTION:
        raise _invalid(f"{key} cannot be a fractional value")


def _invalid(text: str) -> WireError:
    return WireError(ErrorCode.INVALID_REQUEST, text)


def _text(entity: Entity) -> str:
    return ", ".join(f"{kind} {'<default>' if name is None else name}" for kind, name in entity)


def _entry_result(entity: Entity, error: WireError | None) -> AlterClientQuotasResponse.EntryData:
    new = AlterClientQuotasResponse
    return new.EntryData(
        error_code=ErrorCode.NONE if error is None else error.code,
        error_message=None if error is None else error.message,
        entity=[new.EntityData(entity_type=kind, entity_name=name) for kind, name in entity],
    )
