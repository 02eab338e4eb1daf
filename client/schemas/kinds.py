"""Decides whether a record may be read as a class of another name.

It may if the topic has only one kind of event. The kinds are the names in the topic's subjects, and those in the
records that were read so far. The versions of the subject `TOPIC-value` count as one kind, unless one has the class's
name.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Set
from http import HTTPStatus
from typing import Any

from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.json_branches import branches_of
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Schema, WithReferences


def kinds_in(written: WithReferences) -> set[str]:
    """The name of a schema's record, or those of the records in its union. They have no namespaces."""
    raw = _json(written.schema)
    if written.schema.type == "JSON":
        references = {name: _json(each) for name, each in written.references.items()}
        parts = branches_of(raw, raw, references) or [raw]
        return {_simple(each["title"]) for each in parts if isinstance(each, dict) and "title" in each}
    parts = raw if isinstance(raw, list) else [raw]
    referred = {_simple(each) for each in parts if isinstance(each, str) and each in written.references}
    return referred | {_simple(each["name"]) for each in parts if isinstance(each, dict) and "fields" in each}


async def is_another_kind(
    registry: SchemaRegistry, topic: str, name: str, wanted: str, seen: Set[str], key_id: int | str | None
) -> bool:
    """Whether values called `name` are not for the class `wanted`. Raises ClientError.

    `key_id`: the schema of a record's key, whose subject may look like that of a value.
    """
    kinds, versions = {name, *seen}, set()
    try:
        subjects = await registry.subjects()
        own = {each.removeprefix(f"{topic}-") for each in subjects if each.startswith(f"{topic}-")}
        listed = {_simple(each) for each in own - {"key", "value"} if "-" not in each}  # `orders-eu-value` is not ours
        if key_id is not None and listed - kinds:
            listed -= kinds_in(WithReferences(await registry.schema(key_id, subject=f"{topic}-key")))
        kinds |= listed
        for number in await registry.versions(f"{topic}-value") if "value" in own else ():
            schema = (await registry.version(f"{topic}-value", number)).schema
            versions |= (names := kinds_in(WithReferences(schema)))
            if wanted in names and name in _aliases(schema):
                return False
        if name not in versions | listed and {name, wanted} <= set(map(_simple, subjects)):
            return True  # subjects of the strategy "record" name no topic
    except SchemaRegistryError as error:
        if error.status not in (HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND):
            raise
        logging.getLogger("barnabas.client").warning("cannot tell which kinds of event %s has: %s", topic, error)
    return wanted in versions or len(kinds - versions) + bool(versions) > 1


def _aliases(schema: Schema) -> set[str]:
    raw = _json(schema)
    return set(map(_simple, raw.get("aliases", ()))) if isinstance(raw, dict) else set()


def _json(schema: Schema) -> Any:
    """None for Protobuf, which checks names itself, and for Avro with comments."""
    try:
        return json.loads(schema.text)
    except ValueError:
        return None


def _simple(name: Any) -> str:
    return str(name).rpartition(".")[2]
