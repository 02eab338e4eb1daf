"""Finds the version of a subject that has a given schema, in whichever spelling it was registered."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from barnabas.registry.compatibility import Parsed
from barnabas.registry.contracts import as_given, has_contract_of, inherited
from barnabas.registry.errors import RegistryError, invalid_schema
from barnabas.registry.formats.library import Library
from barnabas.registry.records import LATEST, Reference, Schema, SchemaVersion
from barnabas.registry.state import State
from barnabas.registry.subjects import Subject
from barnabas.registry.traits import Traits
from barnabas.schemas.protobuf.names import is_built_in


class Wanted:
    """A schema that a client sent for a subject. Creating one raises RegistryError if the schema makes no sense."""

    def __init__(self, state: State, library: Library, subject: Subject, schema: Schema, *, normalize: bool) -> None:
        if is_blank(schema):
            raise invalid_schema("Empty schema")
        self._state, self._library, self._subject = state, library, subject
        config = state.config(subject)
        self._normalize = normalize or bool(config.get("normalize"))
        self._is_strict = config.get("validateNewSchemas") is not False
        schema = replace(schema, references=tuple(map(self._numbered, schema.references)))
        self.parsed: Parsed = library.parse(state, subject, schema, normalize=self._normalize)
        latest = next(reversed(state.versions(subject)), None)
        content = replace(self.parsed.schema, metadata=schema.metadata, rule_set=schema.rule_set)
        self.as_given: Schema = as_given(content, latest)
        """In its stored form, with the metadata and the rules that the client sent."""
        self.as_next: Schema = inherited(self.as_given, latest, config)
        """In its stored form, with the metadata and the rules that it gets as the next version."""

    def check_valid(self) -> None:
        """RegistryError if it may not be registered as a new schema."""
        for reference in self.as_given.references:
            used = self._state.version(self._subject.beside(reference.subject), reference.version)
            if used is not None and used.is_deleted:
                where = f'subject "{reference.subject}" and version {reference.version}'
                raise invalid_schema(f"No schema reference found for {where}: that version is deleted")
        traits = self.parsed.traits
        if flaw := traits.flaw or (traits.strict_flaw if self._is_strict else None):
            raise invalid_schema(f"Invalid schema of type {self.as_given.type}, details: {flaw}")

    def find(self, versions: Sequence[SchemaVersion], *forms: Schema) -> SchemaVersion | None:
        """The latest of these versions that has the schema, in the first of its forms that any has."""
        traits = self.parsed.traits
        for form in dict.fromkeys(forms):
            same = next((version for version in reversed(versions) if version.schema == form), None)
            if same is not None:
                return same
            for version, known in self._similar(versions, form):
                if known.identity == traits.identity:
                    return version
                if self._normalize and known.normal_identity == traits.normal_identity:
                    return version
        return None

    def find_incomplete(self, versions: Sequence[SchemaVersion]) -> SchemaVersion | None:
        """The version in which an earlier release or another registry stored this schema, but lost a part of it."""
        former = self.parsed.traits.former_identities
        earlier = [each for each in versions if former and not each.is_whole]
        similar = (each for form in (self.as_given, self.as_next) for each in self._similar(earlier, form))
        return next((version for version, known in similar if known.normal_identity in former), None)

    def _similar(self, versions: Sequence[SchemaVersion], form: Schema) -> Iterator[tuple[SchemaVersion, Traits]]:
        """The versions that differ from the schema at most in their text, latest first."""
        for version in reversed(versions):
            known = version.schema
            if known.type == form.type and self._has_references_of(known, form) and has_contract_of(version, form):
                try:
                    traits = self._library.parse(self._state, self._subject, known).traits
                except RegistryError:
                    continue  # another registry stored it. It cannot equal a schema that this one can parse
                yield version, traits

    def _has_references_of(self, known: Schema, wanted: Schema) -> bool:
        """A client may leave out built-in files, or send a schema that includes all that it refers to."""
        references = known.sorted_references if self._normalize else known.references
        needed = tuple(each for each in references if not is_built_in(each.name))
        return wanted.references in ((), references, needed)

    def _numbered(self, reference: Reference) -> Reference:
        if reference.version != LATEST:
            return reference
        versions = self._state.versions(self._subject.beside(reference.subject))
        return replace(reference, version=versions[-1].version) if versions else reference


def is_blank(schema: Schema) -> bool:
    return not schema.text.removeprefix("\ufeff").strip()
