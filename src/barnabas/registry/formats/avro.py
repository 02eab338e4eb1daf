"""Schemas of type AVRO. The registry accepts what Java's library accepts, and stores the text that it would write."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, Final

from barnabas.registry.formats.avro_reading import differences
from barnabas.registry.records import Schema
from barnabas.registry.traits import Traits, digest, stored_form
from barnabas.schemas.avro.parser import parse_avro, without_comments
from barnabas.schemas.avro.text import avro_text, essence
from barnabas.schemas.avro.types import AvroField, AvroType, named_types

_READ_DIFFERENTLY: Final = re.compile(r'"__|"namespace"\s*+:\s*+[^"n]')


class AvroSchema:
    """See `barnabas.registry.compatibility.Parsed`."""

    def __init__(self, schema: Schema, traits: Traits, type: AvroType) -> None:
        self.schema: Final = schema
        self.traits: Final = traits
        self._type: Final = type

    def in_format(self, name: str) -> str:
        """`resolved` includes the types of its references."""
        return avro_text(self._type) if name == "resolved" else self.schema.text

    def cannot_read(self, written: AvroSchema, names: tuple[str, str]) -> list[str]:
        return differences(self._type, written._type, names)


def parse(schema: Schema, references: Mapping[str, str], normalize: bool) -> AvroSchema:
    """See `barnabas.registry.formats.library.Parse`."""
    type, imported, flaws, strict_flaws = parse_avro(schema.text, references.values())
    normal = _identity(type, normalize=True)
    traits = Traits(
        normal if normalize else _identity(type, normalize=False),
        normal,
        _former_identities(schema.text, references) if _READ_DIFFERENTLY.search(schema.text) else (),
        other_texts=(avro_text(type, imported, sorts=True),) if normalize else (),
        flaw=next(iter(flaws), None),
        strict_flaw=next(iter(strict_flaws), None),
    )
    return AvroSchema(stored_form(schema, avro_text(type, imported, normalize=normalize), normalize), traits, type)


def _identity(root: AvroType, *, normalize: bool) -> bytes:
    """It does not matter whether a type is defined in the schema or in a reference."""
    named = sorted({essence(each, normalize=normalize) for each in named_types(root)})
    return digest("".join([root.name or essence(root, normalize=normalize), *named]))


def _former_identities(text: str, references: Mapping[str, str]) -> tuple[bytes, ...]:
    """Earlier releases dropped attributes whose names begin with two underscores, and misread some namespaces."""
    raw = json.loads(without_comments(text.removeprefix("\ufeff")), object_hook=_with_former_namespace)
    try:
        root = parse_avro(json.dumps(raw), references.values()).type
    except ValueError:
        return ()  # they refused it
    waiting = [root, *named_types(root)]
    while waiting:
        type = waiting.pop()
        owners: list[AvroType | AvroField] = [type, *type.fields]
        for owner in owners:
            owner.properties = {name: each for name, each in owner.properties.items() if not name.startswith("__")}
        parts = (*type.branches, *(field.type for field in type.fields), type.inner)
        waiting += [part for part in parts if part is not None and not part.name]
    return (_identity(root, normalize=True),)


def _with_former_namespace(raw: dict[str, Any]) -> dict[str, Any]:
    """A namespace such as 7 counted as text. Java's library ignores it."""
    is_named = raw.get("type") in ("record", "error", "enum", "fixed")
    own = raw.get("namespace")
    return {**raw, "namespace": str(own or "")} if is_named and own is not None else raw
