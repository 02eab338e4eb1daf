"""The conversions that need no CAST: a number widens from INTEGER over BIGINT and DECIMAL to DOUBLE."""

from __future__ import annotations

from barnabas.sql.types.decimals import as_decimal_type, widest
from barnabas.sql.types.model import DOUBLE, NULL, ArrayType, Field, MapType, SqlType, StructType

WIDTH = {"INTEGER": 0, "BIGINT": 1, "DECIMAL": 2, "DOUBLE": 3}


def common_type(left: SqlType, right: SqlType) -> SqlType | None:
    """The narrowest type that both widen to, or None. Two structs widen to one with the fields of both."""
    if right in (left, NULL):
        return left
    if left == NULL:
        return right
    match left, right:
        case ArrayType(), ArrayType():
            item = common_type(left.item, right.item)
            return None if item is None else ArrayType(item)
        case MapType(), MapType():
            key, value = common_type(left.key, right.key), common_type(left.value, right.value)
            return None if key is None or value is None else MapType(key, value)
        case StructType(), StructType():
            return _common_struct(left, right)
    if left.kind not in WIDTH or right.kind not in WIDTH:
        return None
    if DOUBLE not in (left, right) and "DECIMAL" in (left.kind, right.kind):
        return widest(as_decimal_type(left), as_decimal_type(right))
    return left if WIDTH[left.kind] > WIDTH[right.kind] else right


def _common_struct(left: StructType, right: StructType) -> StructType | None:
    types = {field.name: field.type for field in left.fields}
    for field in right.fields:
        common = common_type(types.get(field.name, NULL), field.type)
        if common is None:
            return None
        types[field.name] = common
    return StructType(tuple(Field(name, type) for name, type in types.items()))


def widens_to(source: SqlType, target: SqlType) -> bool:
    return common_type(target, source) == target
