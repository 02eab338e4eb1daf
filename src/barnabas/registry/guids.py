"""The id that a schema has in every registry: a hash of its content, in the form of a UUID."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final
from uuid import UUID

from barnabas.registry.contracts import is_metadata, is_rule_set
from barnabas.registry.records import Schema

_MAX_KEPT: Final = 10_000


@lru_cache(_MAX_KEPT)
def guid(schema: Schema) -> str:
    digest = hashlib.md5(schema.text.encode("utf-8", "replace"), usedforsecurity=False)
    for reference in schema.references:
        digest.update(f"{reference.name}{reference.subject}".encode("utf-8", "replace"))
        digest.update((reference.version & 0xFFFFFFFF).to_bytes(4, "big"))
    for text, is_valid, parts in ((schema.metadata, is_metadata, _metadata), (schema.rule_set, is_rule_set, _rule_set)):
        if text:
            digest.update(b"\1")
            found = json.loads(text)
            for part in parts(found) if is_valid(found) else [text]:
                digest.update(part.encode("utf-8", "replace"))
    return str(UUID(bytes=digest.digest()))


def _metadata(found: dict[str, Any]) -> Iterator[str]:
    for tag, values in sorted((found.get("tags") or {}).items()):
        yield tag
        yield from map(str, sorted(values))
    yield from _pairs(found.get("properties"))
    yield from map(str, sorted(found.get("sensitive") or ()))


def _rule_set(found: dict[str, Any]) -> Iterator[str]:
    for kind in ("migrationRules", "domainRules", "encodingRules"):
        for rule in found.get(kind) or ():
            yield from (
                str(rule[name]) for name in ("name", "doc", "kind", "mode", "type") if rule.get(name) is not None
            )
            yield from map(str, sorted(rule.get("tags") or ()))
            yield from _pairs(rule.get("params"))
            yield from (str(rule[name]) for name in ("expr", "onSuccess", "onFailure") if rule.get(name) is not None)
            if rule.get("disabled"):
                yield "\1"
    if found.get("enableAt") is not None:
        yield str(found["enableAt"])


def _pairs(found: dict[str, Any] | None) -> Iterator[str]:
    for name, value in sorted((found or {}).items()):
        yield name
        yield str(value)
