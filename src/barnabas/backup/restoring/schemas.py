"""Compares what schema ids mean in the backup's registry and in the cluster's. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final, TypeAlias

from barnabas.client.schemas.framing import split
from barnabas.protocol.records.batch import RecordBatch
from barnabas.registry.records import SchemaVersion, UnreadableRecord, decode
from barnabas.registry.state import State
from barnabas.registry.subjects import DEFAULT_CONTEXT

SchemaId: TypeAlias = tuple[str, int]
"""A context, and an id in it."""

_SIDES: Final = ("-key", "-value")
_LONG: Final = 8
_FRAMING: Final = 17


def registry_of(records: Iterable[tuple[bytes | None, bytes | None]]) -> State:
    """From the records of `_schemas`."""
    state = State()
    for key, value in records:
        with suppress(UnreadableRecord):  # a registry serves no schema from it either
            if (record := decode(key, value)) is not None:
                state.replay(record)
    return state


class Comparison:
    """`conflicts` has the backup's ids that would mislead a consumer in the cluster, each with the reason."""

    def __init__(self, saved: State, here: State) -> None:
        self._saved: Final = saved
        self._versions: Final = [each for name in saved.subjects for each in saved.versions(name, deleted=True)]
        self.conflicts: Final[dict[SchemaId, str]] = {}
        for version in self._versions:
            context, id = version.subject.context, version.id
            if others := here.with_id(context, id):
                if _meaning(here, others[0]) != _meaning(saved, version):
                    self.conflicts[context, id] = f"means a schema of {others[0].subject} in this cluster's registry"
            elif id >= here.next_id(context):
                self.conflicts[context, id] = "is one that this cluster's registry will give to another schema"

    def of_subjects(self, topic: str) -> set[SchemaId]:
        """The ids of the subjects that are named after the topic."""
        names = [topic + side for side in _SIDES]
        return {(each.subject.context, each.id) for each in self._versions if each.subject.name in names}

    def of_records(self, batch: RecordBatch) -> set[SchemaId]:
        """The ids in a batch. Subjects may be named after record types, and a copied record keeps its id."""
        return {(DEFAULT_CONTEXT, id) for id, size in set(_framed(batch)) if self._is_id(id, size)}

    def _is_id(self, id: int, size: int) -> bool:
        """A 64-bit number may look like data with a schema, so it counts only with the schema of a record type."""
        versions = self._saved.with_id(DEFAULT_CONTEXT, id)
        return any(size != _LONG or not each.subject.name.endswith(_SIDES) for each in versions)

    def refusal(self, ids: Iterable[SchemaId]) -> str:
        """Why records with these ids must not be restored. Empty if they may."""
        for key in sorted(self.conflicts.keys() & set(ids)):
            return (
                f"its records would be read with wrong schemas: the backup's schema id {key[1]} "
                f"{self.conflicts[key]}. Restore it together with _schemas, into a cluster that has no schemas yet"
            )
        return ""


def _framed(batch: RecordBatch) -> Iterator[tuple[int, int]]:
    """The id of each key and value that has one, and its size. A guid means the same in every registry."""
    for _, _, keys, values, headers in () if batch.is_control else batch.columns():
        for is_key, column in ((True, keys), (False, values)):
            for data, own in zip(column, headers, strict=True):
                if data is not None and (own or data[:1] == b"\0"):
                    with suppress(ValueError):  # it has no schema
                        if isinstance(id := split(data[:_FRAMING], own, is_key=is_key)[0], int):
                            yield id, len(data)


def _meaning(state: State, version: SchemaVersion, within: tuple[SchemaVersion, ...] = ()) -> object:
    """The schema with all that it refers to. Two registries may give the same reference different contents."""
    schema, path = version.schema, (*within, version)
    used = [(it.name, state.version(version.subject.beside(it.subject), it.version)) for it in schema.sorted_references]
    parts = [(name, None if each is None or each in path else _meaning(state, each, path)) for name, each in used]
    return schema.type, schema.text, parts
