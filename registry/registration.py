"""Decides whether a schema becomes a version of a subject, and which id it gets.

The same schema has the same id in all subjects of a context. A new one gets the next id of its context.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from barnabas.protocol.dataclass import dataclass
from barnabas.registry.compatibility import Earlier, incompatibilities
from barnabas.registry.decision import Decision, check_writable
from barnabas.registry.errors import (
    MAX_VERSION,
    incompatible,
    invalid_schema,
    invalid_subject,
    not_permitted,
    store_failed,
)
from barnabas.registry.formats.library import Library
from barnabas.registry.records import ContextSeen, Record, Schema, SchemaGone, SchemaVersion
from barnabas.registry.state import FORWARD, IMPORT, LEVEL, READWRITE, State
from barnabas.registry.subjects import Subject


@dataclass(frozen=True, slots=True)
class Registration:
    """A schema that a client wants to register. `version` and `id` are for schemas that are imported from elsewhere."""

    schema: Schema
    version: int = 0
    id: int = -1
    normalize: bool = False
    force: bool = False
    """Whether to skip the compatibility check."""


def register(state: State, library: Library, subject: Subject, wanted: Registration) -> Decision[SchemaVersion]:
    """The version that the schema has in this subject. RegistryError if it may not have one."""
    if not subject.is_valid:
        raise invalid_subject(str(subject))
    is_import = state.mode(subject) in (IMPORT, FORWARD)
    _check_mode(state, subject, wanted, is_import)
    schema = canonical(state, library, subject, wanted.schema, normalize=wanted.normalize)
    known = find(state, library, subject, schema) if wanted.version == 0 else None
    if known is not None and wanted.id in (-1, known.id):
        return Decision(known)
    if not (is_import or wanted.force) and (reasons := check(state, library, subject, schema, state.versions(subject))):
        raise incompatible(str(subject), reasons)
    id = _id(state, subject, schema, wanted.id)
    everything = state.versions(subject, deleted=True)
    following = _within_limits(everything[-1].version + 1 if everything else 1, f"versions of {subject}")
    if wanted.version not in (0, following) and not is_import:
        raise invalid_schema("Version is not one more than previous version")
    new = SchemaVersion(subject, wanted.version or following, id, schema)
    records: list[Record] = []
    if subject.context not in state.contexts:
        records.append(ContextSeen(subject.context))
    records += _replaced(state, new, everything)
    return Decision(new, [*records, new])


def canonical(state: State, library: Library, subject: Subject, schema: Schema, *, normalize: bool) -> Schema:
    """The schema in the form in which it is stored. RegistryError if it is invalid."""
    if not schema.text.removeprefix("\ufeff").strip():
        raise invalid_schema("Empty schema")
    normalize = normalize or bool(state.config(subject).get("normalize"))
    return library.parse(state, subject, schema, normalize=normalize).schema


def find(
    state: State, library: Library, subject: Subject, schema: Schema, *, deleted: bool = False
) -> SchemaVersion | None:
    """The latest version of the subject that has this schema, which is in its stored form."""
    versions = state.versions(subject, deleted=deleted)[::-1]
    same = next((version for version in versions if version.schema == schema), None)
    if same is not None:
        return same
    # Other registries, and earlier releases of this one, may have stored the same schema in another form.
    others = (version for version in versions if replace(version.schema, text=schema.text) == schema)
    return next((each for each in others if library.parse(state, subject, each.schema).schema == schema), None)


def check(
    state: State, library: Library, subject: Subject, schema: Schema, versions: Sequence[SchemaVersion]
) -> list[str]:
    """The reasons why the schema is incompatible with these versions, at the subject's compatibility level."""
    new = library.parse(state, subject, schema)
    config = state.config(subject)
    group = config.get("compatibilityGroup")
    earlier: list[Earlier] = [
        (each.version, partial(library.parse, state, subject, each.schema))
        for each in versions
        if group is None or each.schema.property(group) == schema.property(group)
    ]
    return incompatibilities(str(config[LEVEL]), new, earlier)


def _check_mode(state: State, subject: Subject, wanted: Registration, is_import: bool) -> None:
    check_writable(state, subject)
    where = f"Subject {subject} in context {subject.scope} is not in"
    if wanted.id >= 0 and not is_import:
        raise not_permitted(f"{where} import mode")
    if wanted.id < 0 and state.mode(subject) != READWRITE:
        raise not_permitted(f"{where} read-write mode")


def _id(state: State, subject: Subject, schema: Schema, wanted: int) -> int:
    if wanted < 0:
        known = state.id_of(subject.context, schema)
        return known if known is not None else _within_limits(state.next_id(subject.context), "schema ids")
    if any(each.schema != schema for each in state.with_id(subject.context, wanted)):
        text = f"Overwrite new schema with id {wanted} in context {subject.scope} is not permitted."
        raise not_permitted(text)
    return wanted


def _replaced(state: State, new: SchemaVersion, versions: Sequence[SchemaVersion]) -> list[Record]:
    """Deleted versions with the same schema make room for the new one, unless others refer to them."""
    return [
        SchemaGone(old.subject, old.version)
        for old in versions
        if old.is_deleted and old.id == new.id and old.version < new.version
        if not state.referrers(old.subject, old.version, deleted=True)
    ]


def _within_limits(number: int, what: str) -> int:
    """RegistryError if clients could not use this number any more."""
    if number > MAX_VERSION:
        raise store_failed(f"there are no {what} left")
    return number
