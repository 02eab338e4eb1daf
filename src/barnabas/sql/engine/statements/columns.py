"""Types and columns as the REST API describes them."""

from __future__ import annotations

from typing import Any, Final

from barnabas.sql.catalog import Column
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType

_ROLES: Final = {"KEY": "KEY", "HEADERS": "HEADER", "HEADER": "HEADER"}


def type_json(type: SqlType) -> dict[str, Any]:
    described: dict[str, Any] = {"type": type.kind, "fields": None, "memberSchema": None}
    match type:
        case ArrayType(member) | MapType(_, member):
            described["memberSchema"] = type_json(member)
        case StructType(fields):
            described["fields"] = [column_json(field) for field in fields]
        case DecimalType(precision, scale):
            described["parameters"] = {"precision": precision, "scale": scale}
        case _:
            pass
    return described


def column_json(column: Column | Field) -> dict[str, Any]:
    described: dict[str, Any] = {"name": column.name, "schema": type_json(column.type)}
    if isinstance(column, Column) and column.role in _ROLES:
        described["type"] = _ROLES[column.role]
        if column.header is not None:
            described["headerKey"] = column.header
    return described
