"""What the registry needs to know about a parsed schema, to find it and to decide whether it is valid."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, replace

from barnabas.registry.records import Schema


@dataclass(frozen=True, slots=True)
class Traits:
    """Identities are digests."""

    identity: bytes
    """Equal for all spellings of a schema that count as the same without `normalize`."""
    normal_identity: bytes
    """The same, with `normalize`."""
    former_identities: tuple[bytes, ...] = ()
    """If earlier releases or Confluent's registry lost a part of this schema, the normal identity of the rest."""
    other_texts: tuple[str, ...] = ()
    """Texts under which earlier releases stored the whole schema."""
    flaw: str | None = None
    """Why it cannot be registered as a new schema. A stored schema may have a flaw, and stays usable."""
    strict_flaw: str | None = None
    """A flaw that is accepted where `validateNewSchemas` is off."""


def digest(text: str) -> bytes:
    return hashlib.sha256(text.encode("utf-8", "surrogatepass")).digest()


def stored_form(schema: Schema, text: str, normalize: bool) -> Schema:
    """The schema with this text. `normalize` also sorts its references."""
    return replace(schema, text=text, references=schema.sorted_references if normalize else schema.references)
