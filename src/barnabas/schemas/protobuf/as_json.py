"""Converts Protobuf's messages to JSON.

An `Any` often holds a message that its schema does not import. It becomes `{"@type": "...", "value": "BASE64"}`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.wrappers_pb2 import BytesValue


def to_json(message: Any) -> Any:
    """A value that `json.dumps` can write. It may change the message."""
    pool = message.DESCRIPTOR.file.pool
    try:
        return MessageToDict(message, preserving_proto_field_name=True, descriptor_pool=pool)
    except TypeError:  # the library's error for an Any of an unknown type
        types: Any = _Types(pool)
        _wrap_unknown(message, types)
        return MessageToDict(message, preserving_proto_field_name=True, descriptor_pool=types)


class _Types:
    """Stands in for a pool, and takes every unknown type for plain bytes."""

    def __init__(self, pool: Any) -> None:
        self._pool: Final = pool

    def known(self, name: str) -> Any | None:
        try:
            return self._pool.FindMessageTypeByName(name)
        except KeyError:
            return None

    def FindMessageTypeByName(self, name: str) -> Any:
        return self.known(name) or BytesValue.DESCRIPTOR


def _wrap_unknown(message: Any, types: _Types) -> None:
    if message.DESCRIPTOR.full_name != "google.protobuf.Any":
        for each in _inside(message):
            _wrap_unknown(each, types)
    elif (known := types.known(message.type_url.rpartition("/")[2])) is None:
        message.value = BytesValue(value=message.value).SerializeToString()
    else:
        content = GetMessageClass(known).FromString(message.value)
        _wrap_unknown(content, types)
        message.value = content.SerializeToString()


def _inside(message: Message) -> Iterator[Message]:
    for field, value in message.ListFields():
        if field.message_type is not None:
            items = [value] if isinstance(value, Message) else value.values() if isinstance(value, Mapping) else value
            yield from (each for each in items if isinstance(each, Message))
