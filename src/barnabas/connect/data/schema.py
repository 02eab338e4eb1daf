"""The type of a key, a value or a header, as Kafka Connect describes it.

| schema | Python value |
|---|---|
| int8, int16, int32, int64 | `int` |
| float32, float64 | `float` |
| boolean, string, bytes | `bool`, `str`, `bytes` |
| array, map | `list`, `dict` |
| struct | `dict` by field name; a missing field is null |
| Kafka's Decimal, Date, Time, Timestamp | `Decimal`, `date`, `time`, `datetime` (UTC if it has no zone) |

Any other name, such as `io.debezium.time.MicroTimestamp`, leaves the value in its base type.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field, replace
from hashlib import blake2b
from types import MappingProxyType
from typing import Any, Final, Literal, get_args

from barnabas.schemas.tree import DEEPEST, MAX_PARTS

Type = Literal[
    "int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string", "bytes", "array", "map", "struct"
]
TYPES: Final[tuple[Type, ...]] = get_args(Type)

DECIMAL: Final = "org.apache.kafka.connect.data.Decimal"
DATE: Final = "org.apache.kafka.connect.data.Date"
TIME: Final = "org.apache.kafka.connect.data.Time"
TIMESTAMP: Final = "org.apache.kafka.connect.data.Timestamp"
_BASE_TYPES: Final = {DECIMAL: "bytes", DATE: "int32", TIME: "int32", TIMESTAMP: "int64"}


@dataclass(frozen=True, slots=True, repr=False)
class Schema:
    """An immutable type. Make it once and use it for many records: converters compile each schema on first use.

    ```python
    order = Schema.struct({"id": Schema("int64"), "price": Schema.decimal(2, optional=True)}, name="shop.Order")
    ```
    """

    type: Type
    _: KW_ONLY
    optional: bool = False
    default: Any = None
    name: str | None = None
    version: int | None = None
    doc: str | None = None
    parameters: Mapping[str, str] = field(default_factory=dict)
    fields: Mapping[str, Schema] = field(default_factory=dict)
    """A struct's fields, in order."""
    keys: Schema | None = None
    """A map's keys."""
    values: Schema | None = None
    """A map's values, or an array's items."""
    _fingerprint: bytes = field(init=False)
    """Schemas are compared for each record, so that must cost the same however large they are."""
    _parts: int = field(init=False)
    _depth: int = field(init=False)

    def __post_init__(self) -> None:
        if self.type not in TYPES:
            raise ValueError(f"{self.type!r} is not a type of Connect; choose from {', '.join(TYPES)}")
        if (self.values is not None) != (self.type in ("array", "map")):
            raise ValueError("arrays and maps need `values`, and no other type takes it")
        if (self.keys is not None) != (self.type == "map"):
            raise ValueError("a map needs `keys`, and no other type takes it")
        if self.fields and self.type != "struct":
            raise ValueError("only a struct has `fields`")
        if self.logical == DECIMAL and not re.fullmatch(r"-?[0-9]{1,6}", self.parameters.get("scale", "")):
            raise ValueError("a decimal needs a whole number in its parameter `scale`")
        inner = [each for each in (*self.fields.values(), self.keys, self.values) if each is not None]
        parts, depth = 1 + sum(each._parts for each in inner), 1 + max((each._depth for each in inner), default=0)
        if parts > MAX_PARTS or depth > DEEPEST:
            raise ValueError(f"a schema may have {MAX_PARTS:,} parts, nested {DEEPEST} deep")
        own = (self.type, self.optional, self.default, self.name, self.version, self.doc, dict(self.parameters))
        whole = (own, list(self.fields), [each._fingerprint for each in inner])
        object.__setattr__(self, "_fingerprint", blake2b(repr(whole).encode()).digest())
        object.__setattr__(self, "_parts", parts)
        object.__setattr__(self, "_depth", depth)
        object.__setattr__(self, "parameters", MappingProxyType(dict(self.parameters)))
        object.__setattr__(self, "fields", MappingProxyType(dict(self.fields)))

    def __hash__(self) -> int:
        return hash(self._fingerprint)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Schema) and self._fingerprint == other._fingerprint

    def __deepcopy__(self, memo: object) -> Schema:
        return self

    def __repr__(self) -> str:
        names = ("name", "version", "optional", "default", "doc", "keys", "values")
        shown = {name: value for name in names if (value := getattr(self, name)) is not None}
        if not self.optional:
            del shown["optional"]
        shown |= {name: dict(value) for name in ("parameters", "fields") if (value := getattr(self, name))}
        return f"Schema({self.type!r}{''.join(f', {name}={value!r}' for name, value in shown.items())})"

    @property
    def logical(self) -> str | None:
        """`DECIMAL`, `DATE`, `TIME` or `TIMESTAMP` if this is one of Kafka's logical types, else `None`."""
        return self.name if _BASE_TYPES.get(self.name or "") == self.type else None

    @property
    def scale(self) -> int:
        """How many digits a decimal has after the point."""
        return int(self.parameters["scale"])

    def or_default(self, value: Any) -> Any:
        """`value`, or the default in place of `None`."""
        return self.default if value is None else value

    def replace(self, **changes: Any) -> Schema:
        """A copy that differs in `changes`, for example `schema.replace(optional=True)`."""
        return replace(self, **changes)

    @staticmethod
    def struct(fields: Mapping[str, Schema], **options: Any) -> Schema:
        """A record with named fields."""
        return Schema("struct", fields=fields, **options)

    @staticmethod
    def array(items: Schema, **options: Any) -> Schema:
        """A list of items of one schema."""
        return Schema("array", values=items, **options)

    @staticmethod
    def map(keys: Schema, values: Schema, **options: Any) -> Schema:
        """A dict with one schema for its keys, and one for its values."""
        return Schema("map", keys=keys, values=values, **options)

    @staticmethod
    def decimal(scale: int, *, parameters: Mapping[str, str] | None = None, **options: Any) -> Schema:
        """A decimal number with `scale` digits after the point."""
        parameters = {"scale": str(scale), **(parameters or {})}
        return Schema("bytes", name=DECIMAL, version=1, parameters=parameters, **options)

    @staticmethod
    def date(**options: Any) -> Schema:
        """A day without a time."""
        return Schema("int32", name=DATE, version=1, **options)

    @staticmethod
    def time(**options: Any) -> Schema:
        """A time of day, in whole milliseconds."""
        return Schema("int32", name=TIME, version=1, **options)

    @staticmethod
    def timestamp(**options: Any) -> Schema:
        """An instant, in whole milliseconds."""
        return Schema("int64", name=TIMESTAMP, version=1, **options)
