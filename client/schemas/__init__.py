"""The client of a schema registry, and serializers that use it.

Nothing is imported until a name is used. That saves a process that needs only one of these modules up to 50 ms.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from barnabas.client.schemas.deserializer import SchemaDeserializer as SchemaDeserializer
    from barnabas.client.schemas.rest import SchemaRegistry as SchemaRegistry
    from barnabas.client.schemas.schema import Reference as Reference
    from barnabas.client.schemas.schema import Schema as Schema
    from barnabas.client.schemas.serializers import AvroSerializer as AvroSerializer
    from barnabas.client.schemas.serializers import JsonSerializer as JsonSerializer
    from barnabas.client.schemas.serializers import ProtobufSerializer as ProtobufSerializer
    from barnabas.client.schemas.typed import Digits as Digits

_HOMES: Final = {
    "AvroSerializer": "serializers",
    "Digits": "typed",
    "JsonSerializer": "serializers",
    "ProtobufSerializer": "serializers",
    "Reference": "schema",
    "Schema": "schema",
    "SchemaDeserializer": "deserializer",
    "SchemaRegistry": "rest",
}

if not TYPE_CHECKING:
    __all__ = list(_HOMES)


def __getattr__(name: str) -> object:
    home = _HOMES.get(name)
    if home is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.{home}"), name)
