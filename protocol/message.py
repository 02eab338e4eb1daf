"""The bases of the generated message classes.

A message class is a `msgspec.Struct`: its attributes are the fields of all versions of the message, and `FIELDS` holds
the facts from which `codec` knows the layout of each version. An array is a list. A message keeps the list that it
is given, so pass a copy if either of them changes later.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar

import msgspec

if TYPE_CHECKING:
    from barnabas.protocol.api_keys import ApiKey

MAX_VERSION = 0x7FFF
"""The upper end of an open-ended version range."""
_SECRETS = ("auth_bytes", "salted_password", "stored_key", "server_key", "hmac", "secret")

FieldFacts = tuple[
    str,  # attribute
    str,  # type: "int32", "[]string", "TopicData", "[]TopicData"
    tuple[int, int],  # versions that have the field, first and last
    tuple[int, int] | None,  # versions where it may be null
    tuple[int, int] | None,  # versions where it is a tagged field
    int,  # its tag, -1 for none
    Any,  # default: a constant; () is the empty array or struct
    bool,  # ignorable: left out silently in versions without it
    bool,  # may be written compactly in flexible versions
]


class Struct(msgspec.Struct, gc=False):
    """Fields in the order of the schema. Structs of the same class with equal fields are equal. Not hashable.

    A message is a tree and cannot be part of a cycle, so the garbage collector does not track it.
    """

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = ()

    def __repr__(self) -> str:
        fields = ", ".join(f"{field[0]}={_short(field[0], getattr(self, field[0]))}" for field in self.FIELDS)
        return f"{type(self).__name__}({fields})"

    def __rich_repr__(self) -> list[tuple[str, Any]]:
        # rich prefers this method to `__repr__`, for example in tracebacks. msgspec's own would show the secrets.
        return [(name, getattr(self, name)) for name in self.__struct_fields__ if name not in _SECRETS]


class Message(Struct):
    """A whole message. `VERSIONS` is the first and last valid version, (0, -1) if Kafka dropped them all."""

    NAME: ClassVar[str]
    VERSIONS: ClassVar[tuple[int, int]]
    FLEXIBLE_FROM: ClassVar[int | None]


class RequestMessage(Message):
    """The body of a request."""

    API_KEY: ClassVar[ApiKey]


class ResponseMessage(Message):
    """The body of a response."""

    API_KEY: ClassVar[ApiKey]


def _short(name: str, value: object) -> str:
    if isinstance(value, bytes | bytearray | memoryview) and (len(value) > 32 or name in _SECRETS):
        return f"<{len(value)} bytes>"
    if isinstance(value, memoryview):
        return repr(bytes(value))
    return repr(value)
