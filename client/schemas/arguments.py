"""The rules for the arguments of the registry's client and the serializers. See `barnabas.client.arguments`."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from barnabas.client.arguments.checked import C, Init, checked_arguments, checked_settings
from barnabas.client.arguments.nouns import texts
from barnabas.client.arguments.rules import Rule, anything, instance_of, text, wrong
from barnabas.client.arguments.table import text_or_whole
from barnabas.client.schemas.blocking import Blocking
from barnabas.client.schemas.schema import Schema


def _schema_or_text(value: Any, name: str) -> Any:
    """A dict stands for its JSON."""
    if isinstance(value, str | dict):
        return value if isinstance(value, str) else json.dumps(value)
    found: Schema = instance_of(Schema)(value, name)
    return replace(found, text=text(_schema_or_text(found.text, name), f"the text of {name}"))


def _schema(value: Any, name: str) -> Any:
    """Text alone is an Avro schema, as in the registry's API."""
    found = _schema_or_text(value, name)
    return Schema(found) if isinstance(found, str) else found


def _urls(value: Any, name: str) -> str:
    if isinstance(value, Mapping):
        raise wrong(value, name, "a URL, or a list of URLs")
    return ",".join(texts(value, name))


def _registry(value: Any, name: str) -> Any:
    if isinstance(value, Blocking):
        return value.client
    return value if hasattr(value, "look_up") else _urls(value, name)


def _token(value: Any, name: str) -> Any:
    """The error does not quote it."""
    if value is None or isinstance(value, str) or callable(value):
        return value
    raise wrong(type(value), name, "text, or a function that returns text")


def _bare_bytes(value: Any, name: str) -> Any:
    if value not in ("plain", "with_length"):
        raise wrong(value, name, '"plain" or "with_length"')
    return value


RULES: Final[Mapping[str, Rule]] = {
    "url": _urls,
    "bare_bytes": _bare_bytes,
    "bearer_auth_token": _token,
    "SchemaRegistry | str": _registry,
    "Schema": _schema,
    "Schema | str": _schema_or_text,
    "Version": text_or_whole,
    "Version | Literal['all']": text_or_whole,
    "type[T] | UnionType": anything,
    "Strategy": anything,
}


def checked_client(client: C) -> C:
    """`checked_arguments` with these rules."""
    return checked_arguments(client, RULES)


def checked_constructor(init: Init) -> Init:
    """`checked_settings` with these rules."""
    return checked_settings(init, RULES)
