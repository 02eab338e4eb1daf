"""SQL's types, and how a value of one becomes a value of another.

Values are plain Python, and `None` is NULL in every type:

| type | value |
|---|---|
| BOOLEAN, INTEGER, BIGINT, DOUBLE, STRING, BYTES | bool, int, int, float, str, bytes |
| DECIMAL(p, s) | a Decimal with exactly s digits after the point |
| TIMESTAMP, DATE, TIME | int: milliseconds since 1970 in UTC, days since 1970, milliseconds since midnight |
| ARRAY, MAP | list, dict |
| STRUCT | a dict that has every field, in the order of the type |

Nobody changes a list or a dict after it has become a value. This folder imports only `sql.errors` and
`sql.dialect`.
"""

from barnabas.sql.types.model import (
    BIGINT,
    BOOLEAN,
    BYTES,
    DATE,
    DOUBLE,
    INTEGER,
    NULL,
    PRIMITIVES,
    STRING,
    TIME,
    TIMESTAMP,
    ArrayType,
    DecimalType,
    Field,
    MapType,
    Primitive,
    SqlType,
    StructType,
    contains,
    is_compound,
    is_numeric,
)

__all__ = [
    "BIGINT",
    "BOOLEAN",
    "BYTES",
    "DATE",
    "DOUBLE",
    "INTEGER",
    "NULL",
    "PRIMITIVES",
    "STRING",
    "TIME",
    "TIMESTAMP",
    "ArrayType",
    "DecimalType",
    "Field",
    "MapType",
    "Primitive",
    "SqlType",
    "StructType",
    "contains",
    "is_compound",
    "is_numeric",
]
