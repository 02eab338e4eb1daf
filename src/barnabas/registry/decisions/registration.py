"""Decides whether a schema becomes a version of a subject, and which id it gets.

The same schema has the same id in all subjects of a context. A new one gets the next id of its context.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from barnabas.registry.compatibility import Earlier, incompatibilities
from barnabas.registry.contracts import SETTINGS, has_version, with_version
from barnabas.registry.decisions.decision import Decision, check_writable
from barnabas.registry.decisions.search import Wanted, is_blank
from barnabas.registry.errors import (
    MAX_VERSION,
    incompatible,
    invalid_schema,
    invalid_subject,
    not_permitted,
    store_failed,
)
from barnabas.registry.formats.library import Library
from barnabas.registry.records import AVRO, LATEST, ContextSeen, Record, Schema, SchemaGone, SchemaVersion
from barnabas.registry.state import FORWARD, IMPORT, LEVEL, READWRITE, State
from barnabas.registry.subjects import Subject


@dataclass(frozen=True, slots=True)
class Registration:
    """A schema that a client wants to register. `version` and `id` are for schemas that are imported from elsewhere."""

    schema: Schema
    version: int = 0
    """LATEST asks for a new version unless the latest one has the schema."""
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
    versions = state.versions(subject)
    sent = Wanted(state, library, subject, _with_text(wanted.schema, versions), normalize=wanted.normalize)
    schema = sent.as_given if is_import else sent.as_next
    if wanted.version in (0, LATEST):
        has_settings = any(state.config(subject).get(name) for name in SETTINGS)
        forms = [schema] if has_settings else [sent.as_given, schema]
        known = sent.find(versions[-1:] if wanted.version == LATEST else versions, *forms)
        if known is not None and wanted.id in (-1, known.id):
            return Decision(known)
    if not is_import:
        sent.check_valid()
    if not (is_import or wanted.force) and (reasons := check(state, library, subject, sent, versions)):
        raise incompatible(str(subject), reasons)
    everything = state.versions(subject, deleted=True)
    following = _within_limits(everything[-1].version + 1 if everything else 1, f"versions of {subject}")
    if wanted.version not in (0, LATEST, following) and not is_import:
        raise invalid_schema("Version is not one more than previous version")
    if not is_import and _states_version(wanted, versions):
        schema = with_version(schema, following)
    schema = _as_known(
        state, subject, schema, (*sent.parsed.traits.other_texts, *([wanted.schema.text] if is_import else []))
    )
    id = _id(state, subject, schema, wanted.id)
    new = SchemaVersion(subject, max(wanted.version, 0) or following, id, schema, is_whole=schema.type != AVRO)
    records: list[Record] = []
    if subject.context not in state.contexts:
        records.append(ContextSeen(subject.context))
    records += _replaced(state, new, everything)
    return Decision(new, [*records, new])


def check(
    state: State, library: Library, subject: Subject, sent: Wanted, versions: Sequence[SchemaVersion]
) -> list[str]:
    """The reasons why the schema is incompatible with these versions, at the subject's compatibility level."""
    config = state.config(subject)
    group = config.get("compatibilityGroup")
    earlier: list[Earlier] = [
        (each.version, partial(library.parse, state, subject, each.schema))
        for each in versions
        if group is None or each.schema.property(group) == sent.as_next.property(group)
    ]
    return incompatibilities(str(config[LEVEL]), sent.parsed, earlier)


def _with_text(schema: Schema, versions: Sequence[SchemaVersion]) -> Schema:
    """A request with only metadata or rules adds them to the latest schema."""
    if versions and is_blank(schema) and (schema.metadata or schema.rule_set):
        return replace(versions[-1].schema, metadata=schema.metadata, rule_set=schema.rule_set)
    return schema


def _states_version(wanted: Registration, versions: Sequence[SchemaVersion]) -> bool:
    """Whether the metadata of the new version gets the version's number."""
    source = versions[-1].schema if versions and not wanted.schema.metadata else wanted.schema
    return wanted.version == LATEST or has_version(source)


def _as_known(state: State, subject: Subject, schema: Schema, other_texts: Sequence[str]) -> Schema:
    """The schema with a text that has an id already, if there is one."""
    spellings = [schema, *(replace(schema, text=text) for text in other_texts)]
    return next((each for each in spellings if state.id_of(subject.context, each) is not None), schema)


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
