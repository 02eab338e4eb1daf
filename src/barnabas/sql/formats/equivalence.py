"""Whether a schema that another program has made from some columns can stand in for ours.

The two may differ in names, annotations and the form of maps. So sample rows decide, instead of the schemas' texts.
"""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from itertools import count
from typing import Any, Final

from barnabas.client.schemas.schema import WithReferences
from barnabas.sql.dialect import STANDARD
from barnabas.sql.formats.schema_language import Language
from barnabas.sql.types import ArrayType, MapType, SqlType, StructType

_DEMANDING: Final[dict[str, object]] = {
    "BOOLEAN": True,
    "BIGINT": -(2**63),
    "DOUBLE": 0.1,
    "DECIMAL": Decimal(0),
    "STRING": "any text",
    "BYTES": b"",
}
"""Values that a narrower field would refuse or change, such as a float, an enum or a fixed."""


def is_equivalent(language: Language, theirs: WithReferences, ours: WithReferences, type: SqlType) -> bool:
    try:
        if language.type_of(theirs, None) != language.type_of(ours, None):
            return False
        return list(_read_back(language, theirs, type)) == list(_read_back(language, ours, type))
    except ValueError:
        return False


def _read_back(language: Language, written: WithReferences, type: SqlType) -> Iterator[Any]:
    """None stands for a sample that the schema refuses."""
    write, read = language.writer(written, type, None), language.reader(written, type, STANDARD)
    for depth in count(1):
        if (sample := _sample(type, depth)) == _sample(type, depth - 1):
            return
        try:
            yield read(write(sample))
        except ValueError:
            yield None


def _sample(type: SqlType, depth: int) -> Any:
    """All its parts at this depth are NULL."""
    if depth == 0:
        return None
    match type:
        case ArrayType(item):
            return [_sample(item, depth - 1)]
        case MapType(_, value):
            return {"key": _sample(value, depth - 1)}
        case StructType(fields):
            return {field.name: _sample(field.type, depth - 1) for field in fields}
        case _:
            return _DEMANDING.get(type.kind, 1)
